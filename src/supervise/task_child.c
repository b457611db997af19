#include "supervise/task_child.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/environment.h"
#include "base/fds.h"
#include "base/file.h"
#include "base/macros.h"
#include "base/net/unix_socket.h"
#include "base/parse/known_programs.h"
#include "base/strv.h"
#include "host/snapshot/freeze/frozen.h"
#include "supervise/child/streams.h"
#include "supervise/container/podman_apptainer.h"
#include "supervise/container/python_path.h"
#include "supervise/container/directory.h"
#include "supervise/container/docker.h"
#include "supervise/container/docker_workdir.h"
#include "supervise/batch_script_source.h"
#include "supervise/snapshot/changed_files.h"
#include "supervise/snapshot/frozen_job.h"
#include "supervise/mps/own_directory.h"
#include "supervise/mps/private_shm.h"
#include "supervise/shim_injection.h"
#include "supervise/slurm_environment.h"
#include "supervise/start_check.h"

static void report_failure(const struct child *c, int value, const char *text)
{
    struct child_report report = { .value = value };
    text_fit(report.text, sizeof report.text, text);
    (void)!write(c->error_pipe, &report, sizeof report); /* fails only if the supervisor is gone */
}

static _Noreturn void fail_before_exec(const struct child *c, int value, const char *text)
{
    report_failure(c, value, text);
    _exit(126);
}

static int by_number(const void *a, const void *b)
{
    return *(const int *)a - *(const int *)b;
}

/*
 * Closes the supervisor's descriptors, especially its lock. Otherwise a dead supervisor would
 * appear alive until this child exits.
 */
static void close_others(const struct child *c)
{
    int keep[3 + CHILD_PROCS_MAX];
    size_t count = 0;
    keep[count++] = c->go;
    keep[count++] = c->error_pipe;
    if (c->script >= 0)
        keep[count++] = c->script;
    for (int i = 0; i < c->procs_count; i++)
        keep[count++] = c->procs[i];
    qsort(keep, count, sizeof *keep, by_number);
    int next = 3;
    for (size_t i = 0; i < count; i++) {
        fds_close(next, keep[i] - 1);
        next = keep[i] + 1;
    }
    fds_close(next, INT_MAX);
}

static int enter_cgroups(const struct child *c, struct err *e)
{
    for (int i = 0; i < c->procs_count; i++)
        if (write(c->procs[i], "0", 1) < 0)
            return err_sys(e, "cannot enter its cgroup");
    return 0;
}

static void reset_signals(void)
{
    sigset_t none;
    sigemptyset(&none);
    for (int sig = 1; sig < NSIG; sig++)
        (void)signal(sig, SIG_DFL); /* fails harmlessly for SIGKILL and SIGSTOP */
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
}

static void reset_oom_score(void)
{
    auto_close int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
    if (fd >= 0)
        (void)!write(fd, "0", 1); /* fails only if it was never lowered */
}

/*
 * A rootless runtime needs the setuid newuidmap, so it sets no_new_privs for the container itself.
 */
static int restrict_exec(const struct child *c, struct err *e)
{
    const struct jobdir_spec *s = c->spec;
    if (!s->setuid && !s->new_privileges && !c->runtime_argv &&
        prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0)
        return err_sys(e, "cannot set no_new_privs");
    fds_close_on_exec(3);
    return 0;
}

/* The docker client runs as root, but files and directories are opened as the user. */
static int prepare_docker_client(const struct child *c, struct err *e)
{
    const struct jobdir_spec *s = c->spec;
    reset_signals();
    (void)setsid(); /* cannot fail in a new child */
    (void)umask(session_umask(c->session, &s->job));
    int r = child_act_as_user(s, e);
    if (r == 0)
        r = child_enter_dir(s, e);
    if (r == 0)
        r = docker_reachable(c->reach, e);
    if (r == 0 && !s->job.attached)
        r = child_redirect_to_files(c, e);
    (void)umask(022);
    if (r == 0)
        r = child_act_as_root(e);
    if (r == 0)
        r = child_drop_all_capabilities(e);
    if (r == 0)
        r = restrict_exec(c, e);
    if (r == 0 && chdir("/") < 0)
        r = err_sys(e, "cannot enter /");
    return r;
}

static int prepare(struct child *c, struct err *e)
{
    const struct jobdir_spec *s = c->spec;
    if (c->client)
        return prepare_docker_client(c, e);
    int r = enter_cgroups(c, e);
    if (r < 0)
        return r;
    reset_signals();
    (void)setsid(); /* fails only for a group leader, which a new child is not */
    (void)umask(022);
    reset_oom_score();
    if (s->shim.directory && !c->runtime_argv)
        r = shim_inject(&s->shim, &c->env, e);
    if (r == 0 && s->private_shm)
        r = private_shm_enter(s->private_shm, e);
    if (r == 0 && c->session)
        r = session_enter(c->session, e);
    if (r == 0)
        r = child_become_user(s, c->runtime_argv && s->uid != 0, e);
    (void)umask(session_umask(c->session, &s->job));
    if (r == 0)
        r = restrict_exec(c, e);
    if (r == 0)
        r = child_enter_dir(s, e);
    if (r == 0 && !s->job.attached)
        r = child_redirect_to_files(c, e);
    return r;
}

/* Blocks until released. 0 without descriptors, 3 with; -EPIPE when the supervisor is gone. */
static int wait_for_go(int go, char *ret_byte, int streams[3])
{
    if (unix_socket_receive(go, ret_byte, 1, 0, streams, 3) != 1)
        return -EPIPE;
    return streams[2] >= 0 ? 3 : 0;
}

/*
 * execvp returns EACCES if a PATH directory is inaccessible, even when the program does not exist.
 * Report that as "not found".
 */
static int exec_errno(const char *name, int code)
{
    const char *path = getenv("PATH");
    if (code != EACCES || strchr(name, '/') || !path)
        return code;
    for (const char *p = path; *p; p += strspn(p, ":")) {
        size_t len = strcspn(p, ":");
        auto_free char *file = text_fmt("%.*s/%s", (int)len, p, name);
        if (access(file, F_OK) == 0)
            return EACCES;
        p += len;
    }
    return ENOENT;
}

/* Moves the script to CONTAINER_SCRIPT_FD, relocating the error pipe if it is there. */
static void pass_script(struct child *c)
{
    if (c->script < 0 || c->script == CONTAINER_SCRIPT_FD)
        return;
    if (c->error_pipe == CONTAINER_SCRIPT_FD)
        c->error_pipe = fcntl(c->error_pipe, F_DUPFD_CLOEXEC, CONTAINER_SCRIPT_FD + 1);
    (void)dup2(c->script, CONTAINER_SCRIPT_FD); /* on failure the script is not found */
}

static _Noreturn void run_runtime(struct child c)
{
    struct err e = ERR_INIT;
    if (c.client)
        docker_workdir_enter_as_user(c.spec, &c.runtime_argv);
    if (c.cache_argv)
        docker_add_linker_cache(c.spec, c.task, c.cache_argv, &c.runtime_argv);
    if (text_same(file_base_name(c.runtime_argv[0]), "podman"))
        podman_stay_in_job(c.runtime_argv[0], &c.env);
    container_add_python_path(c.spec, c.env, &c.runtime_argv);
    if (c.client && docker_use_own_rights(c.spec, c.script, &e) < 0)
        fail_before_exec(&c, 126, e.text);
    pass_script(&c);
    if (c.script == CONTAINER_SCRIPT_FD)
        (void)fcntl(c.script, F_SETFD, 0);
    (void)execve(c.runtime_argv[0], c.runtime_argv, c.env);
    int code = errno;
    err_sys(&e, "cannot run %.150s", c.runtime_argv[0]);
    fail_before_exec(&c, code == ENOENT ? 127 : 126, e.text);
}

/* Executes the script from its file if needed. Returns if the submitted copy should run. */
static void run_in_place(const struct child *c)
{
    struct err e = ERR_INIT;
    char **argv = NULL;
    if (script_file_argv(&c->spec->job, &argv, &e) < 0)
        fail_before_exec(c, 126, e.text);
    if (argv) {
        char **env = strv_copy(c->env);
        script_restore_path(&c->spec->job, c->spec->tasks[c->task].env, &argv, &env);
        (void)execve(argv[0], argv, env); /* on failure the copy runs and reports the error */
        strv_free(env);
    }
}

static char *path_of_copy(const struct child *c)
{
    if (!c->spec->container_dir)
        return text_fmt("/proc/self/fd/%d", c->script);
    auto_free char *dir = container_dir_script_dir(c->spec, c->task);
    return file_under(dir, container_dir_script_name(&c->spec->job));
}

static _Noreturn void run_program(const struct child *c)
{
    if (c->runtime_argv)
        run_runtime(*c);
    if (c->script >= 0)
        run_in_place(c);
    auto_free char *path = NULL;
    char *const *argv = c->spec->job.argv;
    const char *name = argv[0];
    environ = c->env; /* so that execvp searches the job's PATH */
    if (c->script >= 0) {
        path = path_of_copy(c);
        (void)fcntl(c->script, F_SETFD, 0); /* its interpreter opens it by that path */
        name = path;
    }
    execvp(name, argv);
    struct err e = ERR_INIT;
    int code = errno = exec_errno(name, errno);
    err_sys(&e, "cannot run %.150s", argv[0]);
    fail_before_exec(c, code == ENOENT ? 127 : 126, e.text);
}

static bool is_in_path(const char *name, const char *path, int mode)
{
    auto_free char *directories = text_dup(path);
    for (char *rest = directories, *directory; (directory = strsep(&rest, ":"));) {
        auto_free char *file = file_under(directory[0] ? directory : ".", name);
        if (access(file, mode) == 0)
            return true;
    }
    return false;
}

/* Returns 0 if `name` can be run, as far as execvp's search shows. */
static int check_program(const char *name, char *const *env, struct err *e)
{
    if (strchr(name, '/'))
        return access(name, X_OK) == 0 ? 0 : err_sys(e, "cannot run %.150s", name);
    const char *path = environment_find(env, "PATH");
    if (!path || is_in_path(name, path, X_OK))
        return 0;
    return err_set(e, -ENOENT, "cannot run %.150s: it is not in the job's PATH", name);
}

/* Returns the train.py of `python3 train.py` if it does not exist, and otherwise NULL. */
static const char *missing_script(const struct child *c)
{
    const struct job_spec *job = &c->spec->job;
    size_t at = c->runtime_argv || c->script >= 0 ? 0 : program_script_index(job->argv);
    const char *name = job->argv[at];
    if (!at || access(name, F_OK) == 0 || errno != ENOENT)
        return NULL;
    bool searches_path = program_is_posix_shell(job->argv[0]) && !strchr(name, '/');
    if (searches_path && is_in_path(name, environment_find(c->env, "PATH"), R_OK))
        return NULL;
    auto_free char *path = name[0] == '/' ? text_dup(name) : file_under(job->cwd, name);
    auto_free char *copy = frozen_copy_of(job->freeze, path);
    return copy ? NULL : name;
}

/* Finds what would fail at the exec, which is too late for the job to wait. */
static int check_command(const struct child *c, struct err *e)
{
    const struct job_spec *job = &c->spec->job;
    if (c->runtime_argv)
        return 0;
    if (c->script < 0)
        return check_program(job->argv[0], c->env, e);
    char **argv = NULL;
    int r = script_file_argv(job, &argv, e);
    strv_free(argv);
    auto_free char *interpreter = script_interpreter(job->script);
    return r < 0 || !interpreter ? r : check_program(interpreter, c->env, e);
}

static void note_changed_files(const struct child *c)
{
    auto_free char *note = c->task == 0 && !c->client ? changed_files_note(c->spec) : NULL;
    if (note)
        (void)dprintf(STDERR_FILENO, "divvy: %s\n", note);
}

void child_run(struct child *c)
{
    struct err e = ERR_INIT;
    int streams[3];
    char byte = CHILD_STARTED;
    (void)send(c->go, &byte, 1, MSG_NOSIGNAL); /* wait_for_go detects a dead supervisor */
    close_others(c);
    bool may_be_repaired = c->is_task && start_check_may_be_repaired(c->spec);
    int r = prepare(c, &e);
    if (r == 0 && may_be_repaired)
        r = check_command(c, &e);
    const char *missing = r == 0 && c->is_task && c->reports_ready ? missing_script(c) : NULL;
    if (missing && may_be_repaired && !c->spec->lacked_script) /* otherwise it was never there */
        r = err_set(&e, -ENOENT, "its script %.150s is missing", missing);
    if (r < 0)
        report_failure(c, 126, e.text);
    byte = missing ? CHILD_NO_SCRIPT : CHILD_READY;
    if (r == -EAGAIN || (r < 0 && may_be_repaired))
        byte = CHILD_LATER;
    if (c->reports_ready)
        (void)send(c->go, &byte, 1, MSG_NOSIGNAL); /* likewise */
    if (r < 0)
        _exit(126);
    int got = wait_for_go(c->go, &byte, streams);
    if (got < 0)
        _exit(126); /* the supervisor died or was stopped; nothing ran */
    if (got == 3 && child_dup_streams(streams[0], streams[1], streams[2], &e) < 0)
        fail_before_exec(c, 126, e.text);
    if (byte == CHILD_GO_TERMINAL)
        (void)ioctl(0, TIOCSCTTY, 0); /* on failure only Ctrl-C is lost */
    note_changed_files(c);
    if (c->spec->job.srun_tasks && !c->runtime_argv)
        slurm_environment_prepare(&c->spec->job, &c->env);
    frozen_job_add_environment(&c->env);
    if (!c->client)
        mps_own_directory_add_environment(c->spec, c->task, &c->env);
    run_program(c);
}
