#include "supervise/task_spawn.h"

#include <fcntl.h>
#include <inttypes.h>
#include <linux/sched.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "base/cleanup.h"
#include "base/environment.h"
#include "base/file.h"
#include "base/macros.h"
#include "base/net/unix_socket.h"
#include "base/strv.h"
#include "core/job/job_umask.h"
#include "supervise/batch_script_source.h"
#include "supervise/task_child.h"
#include "supervise/container/podman_apptainer.h"
#include "supervise/container/directory.h"
#include "supervise/container/docker.h"
#include "supervise/container/replica.h"

/* Like fork, but the child starts in the cgroup. Fails with -ENOSYS or similar on old kernels. */
static pid_t fork_into(int cgroup)
{
    struct clone_args args = { .flags = CLONE_INTO_CGROUP,
                               .exit_signal = SIGCHLD,
                               .cgroup = (unsigned)cgroup };
    long pid = syscall(SYS_clone3, &args, sizeof args);
    return pid < 0 ? -errno : (pid_t)pid;
}

static pid_t fork_plain(void)
{
    pid_t pid = fork();
    return pid < 0 ? -errno : pid;
}

static int memory_file(const char *name, const char *text, mode_t mode, int *ret_fd, struct err *e)
{
    int fd = memfd_create(name, MFD_ALLOW_SEALING);
    if (fd < 0)
        return err_sys(e, "cannot make a file in memory");
    int r = file_write_all(fd, text, strlen(text), e);
    if (r == 0 && fchmod(fd, mode) < 0)
        r = err_sys(e, "cannot set the mode of a file in memory");
    if (r < 0) {
        (void)close(fd); /* nothing to flush */
        return r;
    }
    *ret_fd = fd;
    return 0;
}

/* Puts the script's text in a memfd, so that it can be executed, and gives it the script's name. */
static int script_file(const struct task_setup *p, int *ret_fd, struct err *e)
{
    const struct job_spec *job = &p->spec->job;
    if (!job->script || job_container_is_docker(&job->container))
        return 0;
    auto_free char *text = job->container.image
                               ? text_dup(job->script)
                               : script_copy_text(job, p->spec->tasks[p->task].env);
    int r = memory_file("divvy-script", text, 0555, ret_fd, e);
    if (r == 0 && p->spec->container_dir)
        r = container_dir_link_script(p->spec, p->task,
                                      job->container.image ? CONTAINER_SCRIPT_FD : *ret_fd, e);
    return r < 0 ? err_wrap(e, r, "the script") : 0;
}

static bool names(const char *entry, const char *other)
{
    size_t len = strcspn(other, "=");
    return strncmp(entry, other, len) == 0 && entry[len] == '=';
}

static void put(char **env, size_t *count, char *take_entry)
{
    for (size_t i = 0; i < *count; i++)
        if (names(env[i], take_entry)) {
            free(env[i]);
            env[i] = take_entry;
            return;
        }
    env[(*count)++] = take_entry;
}

/*
 * Returns true if the variable refers to a /run/user directory that is gone or is another user's.
 */
static bool is_stale(const struct jobdir_spec *s, const char *variable)
{
    static const char *const names[] = { "XDG_RUNTIME_DIR=",
                                         "DBUS_SESSION_BUS_ADDRESS=unix:path=" };
    static const char dirs[] = "/run/user/";
    struct stat st;
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (!text_starts(variable, names[i]))
            continue;
        const char *dir = variable + strlen(names[i]);
        if (!text_starts(dir, dirs))
            return false;
        size_t len = strlen(dirs) + strcspn(dir + strlen(dirs), "/,;");
        auto_free char *own = text_fmt("%.*s", (int)len, dir);
        return lstat(own, &st) < 0 || st.st_uid != s->uid;
    }
    return false;
}

/* A submission from cron or a container may lack USER, which scripts often use in paths. */
static size_t add_defaults(const struct jobdir_spec *s, char **env)
{
    size_t count = 0;
    env[count++] = text_dup("PYTHONUNBUFFERED=1"); /* so that output files are up to date */
    if (s->user) {
        env[count++] = text_fmt("USER=%s", s->user);
        env[count++] = text_fmt("LOGNAME=%s", s->user);
    }
    return count;
}

static bool is_default(char *const *env, size_t count, const char *variable)
{
    for (size_t i = 0; i < count; i++)
        if (names(variable, env[i]))
            return true;
    return false;
}

char **task_environment(const struct jobdir_spec *s, unsigned task)
{
    /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): a spec has at least one task */
    char *const *own = s->tasks[task].env;
    char **env = mem_new((strv_count(s->job.env) + strv_count(own) + 8) * sizeof *env);
    size_t defaults = add_defaults(s, env), count = defaults;
    for (size_t i = 0; s->job.env && s->job.env[i]; i++)
        if (is_default(env, defaults, s->job.env[i]))
            put(env, &count, text_dup(s->job.env[i]));
        else if (!is_stale(s, s->job.env[i]) && !text_starts(s->job.env[i], JOB_UMASK_PREFIX))
            env[count++] = text_dup(s->job.env[i]); /* keep the user's order */
    for (size_t i = 0; own && own[i]; i++)
        put(env, &count, text_dup(own[i]));
    const char *path = environment_find(env, "PATH");
    if (s->wrapper && path)
        put(env, &count, text_fmt("PATH=%s/bin:%s", s->container_dir, path));
    put(env, &count, text_fmt("DIVVY_ATTEMPT=%" PRIu64 ".%" PRIu32, s->job_id, s->attempt));
    put(env, &count, text_fmt("DIVVY_ROOT=%s", s->root));
    if (s->tmux_dir) {
        put(env, &count, text_fmt("TMUX_TMPDIR=%s", s->tmux_dir));
        put(env, &count, text_fmt("SCREENDIR=%s", s->tmux_dir));
        environment_remove_prefix(env, "TMUX="); /* these lead to the submitter's session */
        environment_remove_prefix(env, "TMUX_PANE=");
        environment_remove_prefix(env, "STY=");
    }
    return env;
}

static int open_channels(int go[2], int error_pipe[2], struct err *e)
{
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, go) < 0)
        return err_sys(e, "cannot make a socket pair");
    if (pipe2(error_pipe, O_CLOEXEC | O_NONBLOCK) < 0) {
        int r = err_sys(e, "cannot make a pipe");
        (void)close(go[0]); /* nothing was sent */
        (void)close(go[1]);
        go[0] = go[1] = -1;
        return r;
    }
    return 0;
}

struct plan {
    const struct task_setup *p;
    int into; /* cgroup directory for CLONE_INTO_CGROUP, or -1 */
    int script;
    int go[2], error_pipe[2];
    char **env;
    char **runtime_argv; /* argv of the container runtime; NULL: none */
    bool client;         /* that is the docker client, run as root outside the job */
    char **reach;        /* mount sources that the user must be able to access */
    char **cache_argv;   /* see struct child */
    char **secrets;      /* borrowed; see struct child */
};

static_assert(CHILD_PROCS_MAX >= CGROUP_HIERARCHIES, "a child keeps one descriptor of each");

static bool reports_ready(const struct task_setup *p)
{
    return p->together || p->confirmed;
}

static pid_t start_child(const struct plan *plan, bool into, struct err *e)
{
    int procs[CGROUP_HIERARCHIES];
    int count = 0;
    if (plan->p->cgroup->kind != CGROUP_NONE && !plan->client)
        count = cgroup_procs_fds(plan->p->cgroup, plan->p->task, !into, procs, e);
    if (count < 0)
        return count;
    pid_t pid = into ? fork_into(plan->into) : fork_plain();
    if (pid == 0) {
        struct child child = { .spec = plan->p->spec,
                               .task = plan->p->task,
                               .session = plan->p->session,
                               .env = plan->env,
                               .script = plan->script,
                               .runtime_argv = plan->runtime_argv,
                               .reports_ready = reports_ready(plan->p),
                               .is_task = plan->p->confirmed,
                               .client = plan->client,
                               .reach = plan->reach,
                               .cache_argv = plan->cache_argv,
                               .secrets = plan->secrets,
                               .go = plan->go[1],
                               .error_pipe = plan->error_pipe[1],
                               .procs = procs,
                               .procs_count = count };
        child_run(&child);
    }
    for (int i = 0; i < count; i++)
        (void)close(procs[i]); /* the child has its own copies */
    if (pid < 0)
        err_set(e, (int)pid, "cannot make a process: %s", strerror(-(int)pid));
    return pid;
}

/* Waits for one byte from the child. Returns 0 if it exited first. */
static char receive_byte(int go)
{
    char byte;
    ssize_t n;
    do
        n = recv(go, &byte, 1, 0);
    while (n < 0 && errno == EINTR);
    if (n != 1)
        return 0;
    return byte;
}

static int try_spawn(struct plan *plan, bool into, struct task_process *ret, struct err *e)
{
    int r = open_channels(plan->go, plan->error_pipe, e);
    if (r < 0)
        return r;
    pid_t pid = start_child(plan, into, e);
    (void)close(plan->go[1]); /* the child's ends */
    (void)close(plan->error_pipe[1]);
    if (pid > 0 && receive_byte(plan->go[0])) {
        *ret = (struct task_process){ .pid = pid,
                                      .go = plan->go[0],
                                      .error_pipe = plan->error_pipe[0],
                                      .in_setup = reports_ready(plan->p) };
        return 0;
    }
    (void)close(plan->go[0]); /* there is no child */
    (void)close(plan->error_pipe[0]);
    if (pid < 0)
        return (int)pid;
    (void)waitpid(pid, NULL, 0);
    return err_set(e, -ESRCH, "the task's process was killed before it did anything");
}

/*
 * Tries CLONE_INTO_CGROUP, then a plain fork. Old kernels lack the former, and since Linux 6.16 the
 * child is killed if the supervisor's own cgroup was ever the target of cgroup.kill.
 */
static int spawn(struct plan *plan, struct task_process *ret, struct err *e)
{
    if (plan->into >= 0 && try_spawn(plan, true, ret, NULL) == 0)
        return 0;
    return try_spawn(plan, false, ret, e);
}

/* Writes the script for dockerd to mount. Only root can modify the job directory. */
static int docker_script(const struct task_setup *p, struct docker_host *d, struct err *e)
{
    const char *script = p->spec->job.script;
    auto_free char *link = text_fmt("/proc/self/fd/%d", p->dir);
    auto_free char *dir = NULL;
    if (!script)
        return 0;
    auto_free char *path = file_under("script", container_dir_script_name(&p->spec->job));
    /* The script's own name may leave no room for the suffix of a temporary file. */
    int r = file_replace(p->dir, "script.new", script, strlen(script), 0555, e);
    if (r < 0)
        return r;
    (void)mkdirat(p->dir, "script", 0755); /* an earlier task may have created it */
    if (renameat(p->dir, "script.new", p->dir, path) < 0)
        return err_sys(e, "cannot write the script to the job folder");
    dir = realpath(link, NULL);
    if (!dir)
        return err_sys(e, "cannot find the job folder");
    d->script = text_fmt("%s/script", dir);
    return 0;
}

/* Passes the job's variables in a file, so that none is in the docker client's own environment. */
static int prepare_docker_env(struct plan *plan, int *ret_fd, struct err *e)
{
    const struct task_setup *p = plan->p;
    AUTO(text) struct text text = TEXT_INIT;
    int r = docker_env_file(p->spec, p->task, plan->env, &text, e);
    if (r == 0)
        r = memory_file("divvy-env", text.buf ? text.buf : "", 0400, ret_fd, e);
    strv_free(plan->env);
    plan->env = docker_environment(p->spec);
    return r;
}

static int prepare_docker(struct plan *plan, int *ret_fd, struct err *e)
{
    const struct task_setup *p = plan->p;
    auto_free char *program = NULL;
    AUTO(docker_host) struct docker_host d = {};
    plan->client = true;
    int r = docker_find_client(p->spec, &program, e);
    if (r == 0 && p->inside) {
        plan->runtime_argv = docker_exec_argv(p->spec, p->task, program);
    } else if (r == 0) {
        r = docker_probe(p->spec, p->cgroup, p->task, &d, e);
        if (r == 0)
            r = docker_script(p, &d, e);
        if (r == 0)
            r = docker_run_argv(p->spec, p->task, &d, program, &plan->runtime_argv, e);
        if (r == 0)
            plan->cache_argv = docker_cache_argv(p->spec, p->task, &d, program);
        plan->reach = take_ptr(d.reach);
    }
    return r < 0 ? r : prepare_docker_env(plan, ret_fd, e);
}

/* Builds the argv and environment of the container runtime, if the job has an image. */
static int prepare_runtime(struct plan *plan, struct err *e)
{
    const struct task_setup *p = plan->p;
    AUTO(container_host) struct container_host found = {};
    const struct container_host *h = p->runtime;
    int r = 0;
    if (!p->spec->job.container.image && !h)
        return 0;
    if (h) {
        plan->runtime_argv = strv_copy(p->spec->job.argv);
    } else {
        h = &found;
        r = container_find_runtime(&p->spec->job.container, &found, e);
        if (r == 0 && p->inside)
            plan->runtime_argv = container_exec_argv(p->spec, p->task, h);
        else if (r == 0)
            r = container_run_argv(p->spec, p->task, h, &plan->runtime_argv, e);
    }
    if (r == 0 && plan->runtime_argv)
        plan->env = container_environment(plan->env, p->spec, p->task, h);
    return r;
}

static int spawn_payload(const struct task_setup *p, char **secrets, struct task_process *ret,
                         struct err *e)
{
    auto_close int into = -1;
    auto_close int script = -1;
    int r = script_file(p, &script, e);
    if (r < 0)
        return r;
    if (p->cgroup->kind != CGROUP_NONE && !job_container_is_docker(&p->spec->job.container) &&
        cgroup_task_fd(p->cgroup, p->task, &into, NULL) < 0)
        into = -1;
    struct plan plan = { .p = p,
                         .into = into,
                         .script = script,
                         .env = task_environment(p->spec, p->task),
                         .secrets = secrets };
    if (p->session)
        session_add_env(p->session, &plan.env);
    if (job_container_is_docker(&p->spec->job.container)) {
        r = prepare_docker(&plan, &script, e);
        plan.script = script;
    } else {
        r = prepare_runtime(&plan, e);
    }
    if (r == 0)
        r = spawn(&plan, ret, e);
    strv_free(plan.env);
    strv_free(plan.runtime_argv);
    strv_free(plan.reach);
    strv_free(plan.cache_argv);
    return r;
}

int task_spawn(const struct task_setup *p, struct task_process *ret, struct err *e)
{
    const struct job_spec *job = &p->spec->job;
    if (!job->replica || !job->container.image || p->inside || p->runtime)
        return spawn_payload(p, NULL, ret, e);
    AUTO(container_host) struct container_host h = {};
    AUTO(container_replica) struct container_replica replica = {};
    struct task_setup adapted = *p;
    adapted.spec = &replica.spec;
    int r = container_find_runtime(&job->container, &h, e);
    if (r == 0)
        r = container_replica_adapt(p->spec, h.runtime, &replica, e);
    return r < 0 ? r : spawn_payload(&adapted, replica.secrets, ret, e);
}

#define STOP_CHECK_MS 200

/* Waits for the end of the child's setup. Returns true if it has reported CHILD_LATER. */
static bool poll_setup(struct task_process *c, int wait_ms)
{
    struct pollfd p = { .fd = c->go, .events = POLLIN };
    if (!c->in_setup || poll(&p, 1, wait_ms) <= 0)
        return false;
    c->in_setup = false;
    char byte = receive_byte(c->go);
    c->lacks_script = byte == CHILD_NO_SCRIPT;
    return byte == CHILD_LATER;
}

void task_await(struct task_process *c)
{
    (void)poll_setup(c, (int)(TASK_SETUP_US / 1000)); /* a failure is in its error report */
}

int task_await_file_system(int fd, int dir, int64_t until_us, struct err *e)
{
    struct pollfd p = { .fd = fd, .events = POLLIN };
    while (poll(&p, 1, STOP_CHECK_MS) <= 0) {
        if (jobdir_read_stop(dir, NULL) != JOBDIR_STOP_NONE)
            return err_set(e, -ECANCELED, "stopped before it started");
        if (clock_now().boot_us >= until_us)
            return err_set(e, -ETIMEDOUT,
                           "the file system of its working directory or output does not respond");
    }
    return 0;
}

int task_confirm(struct task_process *c, bool may_wait, int dir, int64_t until_us, struct err *e)
{
    struct job_exit x = { .kind = EXIT_NONE };
    int r = c->in_setup ? task_await_file_system(c->go, dir, until_us, e) : 0;
    if (r < 0 || !poll_setup(c, 0) || !may_wait)
        return r;
    (void)task_report(c, &x); /* the child wrote it before CHILD_LATER */
    return err_set(e, -EAGAIN, "%s", x.text);
}

int task_release(struct task_process *c, const int streams[3], bool terminal, struct err *e)
{
    char byte = terminal ? CHILD_GO_TERMINAL : CHILD_GO;
    int r = unix_socket_send(c->go, &byte, 1, streams, streams ? 3 : 0, 0);
    if (r < 0)
        r = err_sys(e, "cannot release the task");
    task_drop(c);
    return r;
}

void task_drop(struct task_process *c)
{
    if (c->go >= 0)
        (void)close(take_fd(c->go)); /* the child can still read what was sent */
}

bool task_report(struct task_process *c, struct job_exit *ret)
{
    struct child_report report;
    auto_close int error_pipe = take_fd(c->error_pipe);
    if (error_pipe < 0 || read(error_pipe, &report, sizeof report) != (ssize_t)sizeof report)
        return false;
    ret->kind = EXIT_NOT_STARTED;
    ret->value = report.value;
    (void)snprintf(ret->text, sizeof ret->text, "%.*s", (int)sizeof report.text - 1, report.text);
    return true;
}
