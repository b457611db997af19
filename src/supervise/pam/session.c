#include "supervise/pam/session.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/environment.h"
#include "base/fds.h"
#include "base/file.h"
#include "base/location/installation.h"
#include "base/strv.h"
#include "base/subprocess.h"
#include "core/job/job_umask.h"

#define PROGRAM "divvy-session"
#define WAIT_US (30 * CLOCK_SECOND)
#define KILL_WAIT_MS 2000 /* wait after SIGKILL; it may hang in the kernel */
#define POLL_MS 100       /* interval between checks for `stop` */
#define ENTRIES_MAX 1024
#define UNLIMITED (-1)

static json_t *limit_to_json(const struct rlimit *l)
{
    json_t *pair = json_array();
    rlim_t both[] = { l->rlim_cur, l->rlim_max };
    for (size_t i = 0; i < 2; i++)
        (void)json_array_append_new(
            pair, json_integer(both[i] == RLIM_INFINITY ? UNLIMITED : (json_int_t)both[i]));
    return pair;
}

json_t *session_to_json(const struct session *s)
{
    json_t *j = json_object();
    json_t *limits = json_array();
    for (size_t i = 0; i < RLIM_NLIMITS; i++)
        (void)json_array_append_new(limits,
                                    s->limited[i] ? limit_to_json(&s->limits[i]) : json_null());
    json_put(j, "limits", limits);
    json_put_u64(j, "umask", s->umask);
    json_put_bool(j, "keeps_umask", s->keeps_umask);
    json_put_i64(j, "nice", s->nice);
    json_put(j, "env", s->env ? json_strv(s->env) : json_null());
    return j;
}

static bool limit_from_json(const json_t *pair, struct rlimit *ret)
{
    const json_t *cur = json_array_get(pair, 0);
    const json_t *max = json_array_get(pair, 1);
    if (!json_is_integer(cur) || !json_is_integer(max))
        return false;
    json_int_t c = json_integer_value(cur);
    json_int_t m = json_integer_value(max);
    ret->rlim_cur = c < 0 ? RLIM_INFINITY : (rlim_t)c;
    ret->rlim_max = m < 0 ? RLIM_INFINITY : (rlim_t)m;
    return true;
}

int session_from_json(json_t *j, struct session *ret, struct err *e)
{
    struct fields f;
    fields_open(&f, j, "session", e);
    json_t *limits = fields_array(&f, "limits", FIELD_REQUIRED, RLIM_NLIMITS);
    mode_t mask = (mode_t)fields_u64(&f, "umask", FIELD_REQUIRED, 0, 0777, 022);
    bool keeps_umask = fields_bool(&f, "keeps_umask", false);
    int nice_value = (int)fields_i64(&f, "nice", FIELD_REQUIRED, -20, 19, 0);
    char **env = fields_strv(&f, "env", FIELD_OPTIONAL, ENTRIES_MAX, SESSION_MESSAGE_MAX);
    int r = fields_close(&f, FIELDS_LENIENT);
    if (r < 0) {
        strv_free(env);
        return r;
    }
    for (size_t i = 0; i < json_array_size(limits) && i < RLIM_NLIMITS; i++)
        ret->limited[i] = limit_from_json(json_array_get(limits, i), &ret->limits[i]);
    ret->umask = mask;
    ret->keeps_umask = keeps_umask;
    ret->nice = nice_value;
    ret->env = env;
    return 0;
}

/* ---- the helper process ------------------------------------------------ */

static _Noreturn void child(const char *program, const struct jobdir_spec *spec, int hold,
                            int reply_fd)
{
    sigset_t none;
    auto_free char *below = file_under(spec->root, "/etc/pam.d");
    char *const argv[] = { (char *)(uintptr_t)program, spec->pam, spec->user,
                           text_same(spec->root, "/") ? NULL : below, NULL };
    char *const env[] = { "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C.UTF-8", NULL };
    (void)setsid(); /* cannot fail in a new child */
    for (int sig = 1; sig < NSIG; sig++)
        (void)signal(sig, SIG_DFL); /* fails harmlessly for SIGKILL and SIGSTOP */
    (void)signal(SIGTERM, SIG_IGN); /* meant for the supervisor; exit on EOF instead */
    sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    if (dup2(hold, 0) < 0 || dup2(reply_fd, 1) < 0)
        _exit(126);
    fds_close_on_exec(3); /* a precaution */
    (void)execve(program, argv, env);
    _exit(127);
}

/* Reads the helper's output until EOF. */
static int read_reply(int from, int dir, struct text *reply, struct err *e)
{
    int64_t until_us = clock_now().boot_us + WAIT_US;
    for (;;) {
        char bytes[4096];
        struct pollfd p = { .fd = from, .events = POLLIN };
        if (clock_now().boot_us >= until_us)
            return err_set(e, -EAGAIN, "it timed out after 30 s");
        if (reply->len > SESSION_MESSAGE_MAX)
            return err_set(e, -EFBIG, "the response of %s is too long", PROGRAM);
        if (poll(&p, 1, POLL_MS) <= 0) {
            if (jobdir_read_stop(dir, NULL) != JOBDIR_STOP_NONE)
                return err_set(e, -ECANCELED, "the job was stopped before the session opened");
            continue;
        }
        ssize_t n = read(from, bytes, sizeof bytes);
        if (n > 0)
            text_addn(reply, bytes, (size_t)n);
        else if (n == 0 || errno != EINTR)
            return 0;
    }
}

static int parse_reply(const struct text *reply, struct session *s, struct err *e)
{
    auto_json json_t *j = NULL;
    if (!reply->len)
        return err_set(e, -EIO, "%s exited without a response", PROGRAM);
    int r = json_parse(reply->buf, reply->len, PROGRAM, &j, e);
    const char *trouble = r == 0 ? json_string_value(json_object_get(j, "trouble")) : NULL;
    bool transient = json_is_true(json_object_get(j, "away"));
    if (trouble)
        return err_set(e, transient ? -EAGAIN : -EPERM, "%s", trouble);
    return r < 0 ? r : session_from_json(j, s, e);
}

static int start(struct session *s, const char *program, const struct jobdir_spec *spec,
                 int *ret_reply_fd, struct err *e)
{
    int hold[2], reply_fd[2];
    if (pipe2(hold, O_CLOEXEC) < 0)
        return err_sys(e, "cannot make a pipe");
    auto_close int theirs = hold[0];
    s->hold = hold[1];
    if (pipe2(reply_fd, O_CLOEXEC) < 0)
        return err_sys(e, "cannot make a pipe");
    auto_close int reply_write_fd = reply_fd[1];
    *ret_reply_fd = reply_fd[0];
    s->pid = fork();
    if (s->pid == 0)
        child(program, spec, theirs, reply_write_fd);
    return s->pid < 0 ? err_sys(e, "cannot make a process") : 0;
}

int session_open(struct session *s, const struct jobdir_spec *spec, int dir, struct err *e)
{
    AUTO(text) struct text reply = TEXT_INIT;
    auto_close int from = -1;
    if (!spec->pam)
        return 0;
    auto_free char *program = installation_path(INSTALLED_LIBEXEC, PROGRAM);
    if (access(program, X_OK) < 0)
        return err_set(e, -ENOENT, "divvy.yaml says pam: on, and there is no %s", program);
    int r = start(s, program, spec, &from, e);
    if (r == 0)
        r = read_reply(from, dir, &reply, e);
    if (r == 0)
        r = parse_reply(&reply, s, e);
    if (r == 0)
        return 0;
    bool is_abandoned = s->pid > 0 && (r == -EAGAIN || r == -ECANCELED); /* no session is open */
    if (is_abandoned)
        subprocess_signal_group(s->pid, SIGKILL);
    session_close(s);
    return err_wrap(e, r, "no PAM session for %s", spec->user ? spec->user : "the user");
}

int session_enter(const struct session *s, struct err *e)
{
    for (int i = 0; s->pid && i < RLIM_NLIMITS; i++)
        if (s->limited[i] && setrlimit((__rlimit_resource_t)i, &s->limits[i]) < 0)
            return err_sys(e, "cannot set resource limit %d of its PAM session", i);
    if (s->pid && setpriority(PRIO_PROCESS, 0, s->nice) < 0)
        return err_sys(e, "cannot take the nice value of its PAM session");
    return 0;
}

mode_t session_umask(const struct session *s, const struct job_spec *job)
{
    return s && s->pid && !s->keeps_umask ? s->umask : job_umask(job->env);
}

void session_add_env(const struct session *s, char ***env)
{
    for (size_t i = 0; s->env && s->env[i]; i++)
        if (!environment_has(*env, s->env[i]))
            strv_add(env, s->env[i]);
}

/* Waits for the helper, and kills it if it hangs in a module. */
static void wait_for(pid_t pid)
{
    int status;
    auto_close int fd = (int)syscall(SYS_pidfd_open, pid, 0);
    struct pollfd p = { .fd = fd, .events = POLLIN };
    if (waitpid(pid, &status, WNOHANG) != 0)
        return;
    if (fd < 0 || poll(&p, 1, (int)(WAIT_US / 1000)) != 1) {
        (void)kill(pid, SIGKILL); /* not yet reaped, so the PID is valid */
        (void)poll(&p, 1, KILL_WAIT_MS);
    }
    (void)waitpid(pid, &status, WNOHANG);
}

void session_close(struct session *s)
{
    if (s->hold >= 0)
        (void)close(take_fd(s->hold)); /* EOF makes it close the session */
    if (s->pid > 0)
        wait_for(s->pid);
    strv_free(s->env);
    *s = (struct session)SESSION_INIT;
}
