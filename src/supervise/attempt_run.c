/* Sets an attempt up before its state machine runs, and records its result afterwards. */
#include "supervise/attempt.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>

#include "base/cleanup.h"
#include "base/killpoint.h"
#include "base/log.h"
#include "core/job/output/lost_results.h"
#include "host/jobdir/git_file.h"
#include "supervise/container/directory.h"
#include "supervise/container/podman_apptainer.h"
#include "supervise/exit_status.h"
#include "supervise/gpu_memory_limits.h"
#include "supervise/loop.h"
#include "supervise/output_file.h"
#include "supervise/prolog_epilog.h"
#include "supervise/snapshot/frozen_job.h"
#include "supervise/start_check.h"

#define WRITE_RETRY_S 1

static int spawn_tasks(struct attempt *a, struct err *e)
{
    for (unsigned i = 0; i < attempt_own_tasks(a->spec); i++) {
        struct task_setup p = { .spec = a->spec,
                                .task = i,
                                .session = &a->session,
                                .cgroup = &a->tree.cgroup,
                                .together = attempt_own_tasks(a->spec) > 1,
                                .confirmed = start_check_applies(a->spec),
                                .dir = a->dir };
        struct attempt_task *t = &a->tasks[i];
        int r = task_spawn(&p, &t->process, e);
        a->later = r == -EAGAIN && a->spec->may_wait;
        if (r < 0)
            return r;
        t->running = true;
        a->running++;
        a->started.tasks[i].process =
            (struct jobdir_process){ .pid = t->process.pid,
                                     .start_ticks = jobdir_start_ticks(t->process.pid) };
    }
    for (size_t i = attempt_own_tasks(a->spec); i < a->spec->task_count; i++)
        a->started.tasks[i].process = a->started.tasks[0].process; /* only the script is running */
    return start_check_tasks(a, e);
}

static void fill_started(struct attempt *a)
{
    struct now now = clock_now();
    struct jobdir_started *s = &a->started;
    (void)snprintf(s->boot_id, sizeof s->boot_id, "%s", clock_boot_id()); /* 36 characters */
    s->boot_us = now.boot_us;
    s->wall_us = now.wall_us;
    s->supervisor =
        (struct jobdir_process){ .pid = getpid(), .start_ticks = jobdir_start_ticks(getpid()) };
    s->tasks = mem_new(a->spec->task_count * sizeof *s->tasks);
    s->task_count = a->spec->task_count;
    s->takes_pause = true;
}

static int listen_early(struct attempt *a, struct err *e)
{
    const struct jobdir_spec *s = a->spec;
    if (!s->job.attached && s->job.srun_tasks && s->attach_socket) {
        attempt_open_attach_socket(a);
        return 0;
    }
    if (!s->job.attached)
        return 0;
    if (!s->attach_socket)
        return err_set(e, -EINVAL, "an attached job needs an attach socket, and none is given");
    int r = attach_listen(&a->attach, s->attach_socket, s->uid, s->gid, s->job.pty, e);
    a->attach.resumable = r == 0 && s->job.pty && s->job.keep_on_hangup;
    return r;
}

static int run_prolog(struct attempt *a, struct err *e)
{
    struct hook h = { .name = "prolog", .program = a->spec->prolog, .dir = a->dir };
    if (!h.program)
        return 0;
    int r = hook_run(&h, a->spec, e);
    if (r == -ECANCELED)
        a->stop = jobdir_read_stop(a->dir, NULL);
    else if (r < 0)
        text_fit(a->prolog, sizeof a->prolog, e->text);
    return r;
}

/* Runs after all processes have exited and before `exit` is written. */
static void run_epilog(const struct attempt *a, struct jobdir_exit *x)
{
    struct err e = ERR_INIT;
    struct hook h = { .name = "epilog", .program = a->spec->epilog, .dir = -1 };
    memcpy(x->prolog, a->prolog, sizeof x->prolog);
    if (!h.program || hook_run(&h, a->spec, &e) == 0)
        return;
    text_fit(x->epilog, sizeof x->epilog, e.text);
    log_line(LOG_ERROR, "%s", e.text);
}

/* Requires cgroups: otherwise the PAM helper would look like a leftover process of the job. */
static int open_session(struct attempt *a, struct err *e)
{
    if (a->spec->pam && a->tree.cgroup.kind == CGROUP_NONE)
        return err_set(e, -ENOTSUP, "no PAM session without cgroups: %s",
                       a->started.tracking_reason);
    a->execs.session = &a->session;
    int r = session_open(&a->session, a->spec, a->dir, e);
    if (r == -ECANCELED)
        a->stop = jobdir_read_stop(a->dir, NULL);
    a->later = r == -EAGAIN;
    return r;
}

static int prepare_containers(struct attempt *a, struct err *e)
{
    int r = container_dir_create(a->spec, a->dir, e);
    a->later = r == -EAGAIN && a->spec->may_wait;
    return r;
}

/* An administrator needs the path to find the mount. It comes last, as a long text is cut. */
static int name_hung_directory(const struct job_spec *job, struct err *e)
{
    auto_free char *cause = text_dup(e->text);
    return err_set(e, -ETIMEDOUT, "%s (it runs in %s)", cause, job->cwd);
}

static int begin(struct attempt *a, struct jobdir_spec *s, struct err *e)
{
    int r = listen_early(a, e);
    if (r == 0)
        r = run_prolog(a, e);
    if (r < 0)
        return r;
    fill_started(a);
    gpu_memory_limits_clear_old(s);
    r = tree_open(s, &a->tree, &a->started, e);
    KILLPOINT(SUPERVISE_TREE);
    if (r == 0)
        a->gpus_limited = gpu_memory_limits_set(s, &a->tree.cgroup, &a->started);
    if (r == 0)
        r = open_session(a, e);
    if (r == 0)
        r = start_check_outside_snapshot(&s->job, e);
    if (r == 0)
        r = start_check_directory(a, e);
    if (r == 0)
        r = frozen_job_start(a, e);
    if (r == 0) /* Git works during the rest of the start. */
        git_record_open(&a->git, s, a->dir);
    if (r == 0)
        r = start_check_claim_outputs(a, s, e);
    bool has_claimed = r == 0;
    if (r == 0)
        r = prepare_containers(a, e);
    if (r == 0)
        r = spawn_tasks(a, e);
    if (r == -ETIMEDOUT && a->later)
        return name_hung_directory(&s->job, e);
    if (r < 0 && a->later && has_claimed)
        output_unclaim(s);
    if (r < 0)
        return r;
    if (s->first_line)
        output_note_add(s, s->first_line);
    a->started.output_start = output_find_start(s);
    docker_watch_open(&a->docker, s, a->running);
    auto_json json_t *git = git_record_await(&a->git);
    KILLPOINT(SUPERVISE_HELD);
    /* An attached job needs no sync: it waits for its client, which a reboot would end. */
    bool durable = !s->job.attached;
    r = git ? jobdir_write_started_with_git(a->dir, &a->started, git, durable, e)
            : jobdir_write_started(a->dir, &a->started, durable, e);
    KILLPOINT(SUPERVISE_STARTED);
    if (r == 0)
        note_pipes_open(s, a->note_pipes);
    if (r == 0 && !s->job.attached)
        attempt_release(a);
    return r;
}

static void fill_exit(struct attempt *a, struct jobdir_exit *x)
{
    struct now now = clock_now();
    x->tasks = mem_new(a->spec->task_count * sizeof *x->tasks);
    x->task_count = a->spec->task_count;
    for (unsigned i = 0; i < a->spec->task_count; i++) {
        struct attempt_task *t = &a->tasks[i];
        (void)tree_usage(&a->tree, i, &t->exit); /* again, to include processes that outlived it */
        t->exit.task = (int)i;
        if (a->failure_kind == EXIT_NOT_STARTED || a->failure_kind == EXIT_CANCELLED)
            t->exit.kind = a->failure_kind;
        else if (i >= attempt_own_tasks(a->spec)) /* srun reported the status of its steps */
            t->exit.kind = EXIT_CODE;
        x->tasks[i] = t->exit;
    }
    exit_status_of_job(x->tasks, x->task_count, a->first_failed, a->stop, &x->job);
    if (a->spec->job.resumable && x->job.kind == EXIT_CANCELLED && a->ending.killed_us)
        x->job.value = SIGKILL; /* see moved_was_killed */
    if (a->failure_kind != EXIT_NONE) {
        x->job.kind = a->failure_kind;
        x->job.value = 0;
        text_fit(x->job.text, sizeof x->job.text, a->failure);
    }
    x->stops = take_ptr(a->stops);
    x->stop_count = a->stop_count;
    x->later = a->later;
    x->gpu_oom = a->spec->job.request.kind != REQUEST_NOTHING &&
                 output_shows_gpu_oom(a->spec, a->started.output_start, &x->job);
    x->job.ended_boot_us = now.boot_us;
    x->job.ended_wall_us = now.wall_us;
}

/* Retries forever: a full disk may recover, and this file is the only record of the result. */
static int write_exit(struct attempt *a, const struct jobdir_exit *x, bool ran, struct err *e)
{
    bool first = !ran || a->spec->job.attached; /* otherwise `started` synced the directory */
    for (bool logged = false;; logged = true) {
        int r = jobdir_write_exit(a->dir, x, first, e);
        if (r == 0 || !ran || r == -ENOENT)
            return r;
        if (!logged)
            log_line(LOG_ERROR, "%s; trying again every %d s", e->text, WRITE_RETRY_S);
        /* may be interrupted */
        (void)nanosleep(&(struct timespec){ .tv_sec = WRITE_RETRY_S }, NULL);
    }
}

static void record_log(struct attempt *a, const struct job_exit *x)
{
    int r = output_record_result(a->spec, a->started.output_start, x, a->dir);
    if (r == 0)
        return;
    auto_free char *text = text_fmt("the job's log could not be written completely: %s; its other "
                                    "files there may be incomplete too",
                                    strerror(-r));
    log_line(LOG_WARN, "%s", text);
    attempt_put_note(a, (struct job_note){ .text = text, .topic = NOTE_TOPIC_LOG_ERROR });
}

static int finish(struct attempt *a, bool ran, struct err *e)
{
    struct jobdir_exit x = {};
    git_record_close(&a->git);
    fill_exit(a, &x);
    if (ran)
        record_log(a, &x.job);
    frozen_job_finish(a);
    KILLPOINT(SUPERVISE_OVER);
    if (ran)
        container_remove(a->spec, &a->tree);
    if (a->gpus_limited)
        a->tree.kept = gpu_memory_limits_clear(a->spec, &a->tree.cgroup) < 0;
    session_close(&a->session);
    if (ran)
        attach_save_output(&a->attach, a->spec->job_id);
    run_epilog(a, &x);
    if (a->later) /* the next try reuses the cgroup's name */
        tree_close(&a->tree);
    int r = write_exit(a, &x, ran, e);
    KILLPOINT(SUPERVISE_EXIT);
    job_execs_done(&a->execs);
    if (a->attach.path)
        attach_end(&a->attach, &x.job);
    jobdir_exit_done(&x);
    tree_close(&a->tree); /* last, so that the next job does not wait for it */
    return r;
}

/* Handles a failure before `started`: kills and reaps the held tasks. */
static void abandon(struct attempt *a, const struct err *e)
{
    a->later |= start_check_may_be_repaired(a->spec) && !a->stop && !a->prolog[0];
    attempt_abort_held_tasks(a, a->stop == JOBDIR_STOP_NONE ? EXIT_NOT_STARTED : EXIT_CANCELLED,
                             e->text);
    tree_signal(&a->tree, SIGKILL);
    while (a->running > 0 && wait4(-1, NULL, 0, NULL) > 0)
        a->running--;
    for (unsigned i = 0; i < a->spec->task_count; i++)
        a->tasks[i].running = false;
}

int attempt_run(int dir, struct jobdir_spec *spec, struct err *e)
{
    struct attempt a = { .dir = dir,
                         .spec = spec,
                         .tree = TREE_INIT,
                         .session = SESSION_INIT,
                         .attach = ATTACH_INIT,
                         .git = GIT_RECORD_INIT,
                         .docker = DOCKER_WATCH_INIT,
                         .pause = PAUSE_INIT,
                         .limit_us = spec->job.limit_us,
                         .ending = { .kill_grace_us = spec->kill_grace_us },
                         .first_failed = -1 };
    a.shell_guard.workers = &a.workers;
    a.tasks = mem_new(spec->task_count * sizeof *a.tasks);
    for (size_t i = 0; i < spec->task_count; i++)
        a.tasks[i].process = (struct task_process)TASK_PROCESS_INIT;
    struct err why = ERR_INIT;
    AUTO(loop) struct loop l = LOOP_INIT;
    int r = loop_open(&l, dir, &why);
    if (r == 0)
        r = begin(&a, spec, &why);
    if (r == 0) {
        loop_run(&l, &a);
        note_pipes_done(a.note_pipes);
    } else {
        log_line(LOG_ERROR, "%s", why.text);
        abandon(&a, &why);
    }
    r = finish(&a, r == 0, e);
    docker_watch_done(&a.docker);
    jobdir_started_done(&a.started);
    for (size_t i = 0; i < a.spec->task_count; i++)
        worker_guard_done(&a.tasks[i].stop.workers);
    free(a.tasks);
    json_decref(a.notes);
    shell_guard_done(&a.shell_guard);
    worker_guard_done(&a.workers);
    return r;
}
