#include "supervise/exec_in_job.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/environment.h"
#include "base/log.h"
#include "base/macros.h"
#include "base/strv.h"
#include "supervise/exit_status.h"
#include "supervise/signals/forwarders.h"

static struct job_exec *find_free_slot(struct job_execs *v)
{
    for (size_t i = 0; i < v->count; i++)
        if (v->all[i].process.pid == 0)
            return &v->all[i];
    if (v->count == JOB_EXECS_MAX)
        return NULL;
    ARRAY_ROOM(v->all, v->alloc, v->count + 1);
    return &v->all[v->count++];
}

static unsigned steps_in(const struct job_execs *v, unsigned task, bool only_holders)
{
    unsigned n = 0;
    for (size_t i = 0; i < v->count; i++) {
        const struct job_exec *w = &v->all[i];
        if (w->process.pid && w->step && w->task == task)
            n += !only_holders || !w->overlap;
    }
    return n;
}

/* Chooses the task with the fewest steps, searching from the preferred one. */
static unsigned choose_task(const struct job_execs *v, const struct attach_exec_request *request,
                            unsigned tasks)
{
    unsigned best = request->task;
    for (unsigned i = 1; i < tasks; i++) {
        unsigned task = (request->task + i) % tasks;
        if (steps_in(v, task, request->exclusive) < steps_in(v, best, request->exclusive))
            best = task;
    }
    return best;
}

static bool is_alive(pid_t pid)
{
    return kill(pid, 0) == 0 || errno == EPERM;
}

static uint32_t count_items(const char *words)
{
    uint32_t n = words && *words ? 1 : 0;
    for (const char *p = words; p && *p; p++)
        n += *p == ',';
    return n;
}

/* A job with several tasks has a slice in each, and divides those instead. -EAGAIN, -EINVAL. */
static int allocate_step(struct job_execs *v, const struct jobdir_spec *spec,
                         const struct attach_exec_request *request, struct err *e)
{
    if (request->exact_task || spec->task_count != 1)
        return 0;
    char *const *env = spec->tasks[0].env;
    const char *cpus = environment_find(env, ATTACH_JOB_CPUS);
    struct step_resources want = { .cpus = request->cpus, .gpus = request->gpus.all };
    struct step_resources job = {
        .cpus = cpus ? (uint32_t)strtoul(cpus, NULL, 10) : 0,
        .gpus = count_items(environment_find(env, "NVIDIA_VISIBLE_DEVICES")),
    };
    if (!request->gpus.count && want.gpus > job.gpus) /* the script's own list may be too long */
        want.gpus = job.gpus;
    return steps_allocate(&v->steps, request->pid, &want, &job, !request->exclusive, e);
}

/*
 * Returns why the process must wait for a slice, or NULL. Steps start one at a time, since two
 * partly started ones could deadlock.
 */
static const char *why_not_yet(struct job_execs *v, const struct jobdir_spec *spec,
                               struct attach_exec_request *request)
{
    unsigned tasks = (unsigned)spec->task_count;
    if (tasks == 1 || request->exact_task) /* a parent step may be waiting for its nested one */
        return NULL;
    if (v->beginning && v->beginning != request->pid && is_alive(v->beginning))
        return "another step of this job is starting right now";
    request->task = choose_task(v, request, tasks);
    if (request->exclusive && steps_in(v, request->task, true) > 0) {
        v->beginning = request->step_continues ? request->pid : 0;
        return "every slice of this job already has a running step";
    }
    v->beginning = request->step_continues ? request->pid : 0;
    return NULL;
}

/* Steps that are nested or only partly started could wait for each other. */
static bool may_wait_for_slot(const struct attach_exec_request *request)
{
    return request->step && request->exclusive && !request->exact_task && !request->step_continues;
}

/* Replaces TERM with the client's, since the command uses the client's terminal. */
static char **with_term(char *const *env, const char *term)
{
    char **all = strv_copy(env);
    if (term) {
        environment_remove_prefix(all, "TERM=");
        environment_add(&all, "TERM", term);
    }
    return all;
}

/*
 * Narrows the job's GPU lists to the step's GPUs. Each pair is the job's and the step's variable.
 */
static void add_gpus(char *const *env, const struct job_step *own, const struct attach_gpus *c,
                     char ***ret)
{
    static const char *const names[][2] = { { "CUDA_VISIBLE_DEVICES", "CUDA_VISIBLE_DEVICES" },
                                            { "NVIDIA_VISIBLE_DEVICES", "NVIDIA_VISIBLE_DEVICES" },
                                            { "DIVVY_SLICES", "DIVVY_SLICES" },
                                            { "SLURM_JOB_GPUS", "SLURM_STEP_GPUS" } };
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        const char *all = environment_find(env, names[i][0]);
        auto_free char *some = all ? steps_select_gpus(all, own, c) : NULL;
        if (some)
            environment_add(ret, names[i][1], some);
    }
}

/* The step's device variables and ID. srun sets the other SLURM_ variables itself. */
static char **step_env(const struct jobdir_spec *spec, const struct attach_exec_request *request,
                       const struct job_step *own)
{
    char **all = NULL;
    char *const *env = spec->tasks[request->task].env;
    const char *gpus = environment_find(env, "SLURM_JOB_GPUS");
    /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): an accepted step has a record */
    auto_free char *number = text_fmt("%" PRIu32, own->number);
    for (size_t i = 0; spec->task_count > 1 && env && env[i]; i++)
        if (!text_starts(env[i], "SLURM_") && !text_starts(env[i], "PATH="))
            strv_add(&all, env[i]);
    const char *visible = environment_find(request->env, "CUDA_VISIBLE_DEVICES");
    bool has_none = visible && !visible[0];
    if (own->gpu_count && request->gpus.count && !request->exact_task)
        add_gpus(env, own, &request->gpus, &all);
    else if (gpus && !has_none && !request->exact_task)
        environment_add(&all, "SLURM_STEP_GPUS", gpus);
    environment_add(&all, "SLURM_STEP_ID", number);
    environment_add(&all, "SLURM_STEPID", number);
    return all;
}

static struct jobdir_task *tasks_of_step(const struct jobdir_spec *spec,
                                         const struct attach_exec_request *request,
                                         const struct job_step *own)
{
    struct jobdir_task *tasks = mem_new(spec->task_count * sizeof *tasks);
    memcpy(tasks, spec->tasks, spec->task_count * sizeof *tasks);
    tasks[request->task].env = step_env(spec, request, own);
    return tasks;
}

/* Spawns the command with a shallow copy of the job's spec. */
static int start(struct job_exec *w, const struct jobdir_spec *spec, const struct session *session,
                 const struct cgroup *cgroup, const struct attach_exec_request *request,
                 const struct job_step *own_step, struct err *e)
{
    struct jobdir_spec own = *spec;
    struct task_setup p = {
        .spec = &own, .task = request->task, .session = session, .cgroup = cgroup, .inside = true
    };
    int streams[3];
    own.job.argv = request->argv;
    own.job.env = request->step ? strv_copy(request->env) : with_term(spec->job.env, request->term);
    if (request->step) {
        own.job.cwd = request->cwd;
        own.tasks = tasks_of_step(spec, request, own_step);
    }
    own.job.script = NULL;
    own.job.pty = w->attach.pty;
    own.job.attached = true; /* task_release passes the streams */
    int r = task_spawn(&p, &w->process, e);
    strv_free(own.job.env);
    if (request->step) {
        strv_free(own.tasks[request->task].env);
        free(own.tasks);
    }
    if (r < 0)
        return r;
    attach_streams(&w->attach, streams);
    r = task_release(&w->process, streams, w->attach.pty, e);
    attach_close_task_streams(&w->attach);
    return r;
}

void job_execs_start(struct job_execs *v, const struct jobdir_spec *spec,
                     const struct cgroup *cgroup, struct attach *from)
{
    struct err e = ERR_INIT;
    struct attach_exec_request request;
    struct attach attach;
    struct job_step *own = NULL;
    const char *later = NULL;
    int r = 0;
    if (attach_take_exec_request(from, spec->gid, (unsigned)spec->task_count, &attach, &request) <
        0)
        return;
    if (request.step)
        r = allocate_step(v, spec, &request, &e);
    if (request.step)
        later = r == -EAGAIN ? e.text : r < 0 ? NULL : why_not_yet(v, spec, &request);
    struct job_exec *w = later || r < 0 ? NULL : find_free_slot(v);
    if (!w && !later && r == 0 && may_wait_for_slot(&request))
        later = "the job runs as many processes of steps as it can";
    if (request.step && w)
        own = steps_of(&v->steps, request.pid);
    if (r < 0 && !later) {
        attach_refuse(&attach, e.text);
    } else if (later) {
        attach_refuse_retryable(&attach, later);
    } else if (!w) {
        attach_refuse(&attach, "too many clients are attached to this job already");
    } else {
        *w = (struct job_exec){ .attach = attach,
                                .process = TASK_PROCESS_INIT,
                                .step = request.step,
                                .overlap = request.overlap,
                                .task = request.task,
                                .number = own ? own->number : 0,
                                .srun = request.step ? request.pid : 0 };
        if (start(w, spec, v->session, cgroup, &request, own, &e) < 0) {
            log_line(LOG_WARN, "a command could not be run inside the job: %s", e.text);
            attach_refuse(&w->attach, e.text);
            task_drop(&w->process);
            w->process.pid = 0; /* a spawned child exits by itself */
        } else {
            if (own)
                own->processes++;
            (void)attach_welcome(&w->attach); /* a disconnect is noticed later */
        }
    }
    attach_exec_request_done(&request);
}

size_t job_execs_fds(const struct job_execs *v, struct pollfd ret[JOB_EXECS_FDS])
{
    for (size_t i = 0; i < v->count; i++) {
        if (v->all[i].process.pid)
            attach_fds(&v->all[i].attach, &ret[i * ATTACH_FDS]);
        for (size_t k = 0; !v->all[i].process.pid && k < ATTACH_FDS; k++)
            ret[i * ATTACH_FDS + k] = (struct pollfd){ .fd = -1 };
    }
    return v->count * ATTACH_FDS;
}

void job_execs_ready(struct job_execs *v, const struct pollfd *fds)
{
    for (size_t i = 0; i < v->count; i++) {
        struct job_exec *w = &v->all[i];
        if (!w->process.pid)
            continue;
        enum attach_event ev = attach_ready(&w->attach, &fds[i * ATTACH_FDS]);
        if (ev == ATTACH_SIGNAL_REQUESTED)
            forwarders_signal_group(w->process.pid, w->attach.signal);
        else if (ev == ATTACH_LOST)
            forwarders_signal_group(w->process.pid, SIGHUP); /* the job's end kills survivors */
    }
}

bool job_execs_reaped(struct job_execs *v, pid_t pid, int status)
{
    for (size_t i = 0; i < v->count; i++) {
        struct job_exec *w = &v->all[i];
        struct job_exit x = { .kind = EXIT_NONE };
        if (w->process.pid != pid)
            continue;
        if (!task_report(&w->process, &x))
            exit_status_of_task(status, 0, JOBDIR_STOP_NONE, &x);
        attach_end(&w->attach, &x);
        if (w->step)
            steps_process_exited(&v->steps, w->srun);
        w->process.pid = 0;
        return true;
    }
    return false;
}

void job_execs_signal_steps(const struct job_execs *v, int sig)
{
    for (size_t i = 0; i < v->count; i++)
        if (v->all[i].process.pid && v->all[i].step)
            forwarders_signal_group(v->all[i].process.pid, sig);
}

void job_execs_end(const struct job_execs *v)
{
    for (size_t i = 0; i < v->count; i++)
        if (v->all[i].process.pid && !v->all[i].step)
            forwarders_signal_group(v->all[i].process.pid, SIGKILL);
}

void job_execs_done(struct job_execs *v)
{
    for (size_t i = 0; i < v->count; i++)
        if (v->all[i].process.pid) {
            attach_done(&v->all[i].attach);
            task_drop(&v->all[i].process);
        }
    steps_done(&v->steps);
    free(v->all);
    v->all = NULL;
    v->count = v->alloc = 0;
}
