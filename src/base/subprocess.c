#include "base/subprocess.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/fds.h"
#include "base/file.h"
#include "base/text.h"

#define GRACE_US (2 * CLOCK_SECOND) /* from TERM to KILL, at most */
#define ABOVE 4                     /* descriptors of ours never lie where the program's will */
#define TELL 3                      /* the program's, until it is the program */
#define USUAL_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
#define LINE_MAX_BYTES 300

extern char **environ;

/* What the watcher says first; a sentence or the program's output follows. */
struct told {
    int failed; /* errno: it could not be started */
    pid_t watcher;
    int status; /* as waitpid gives it */
    bool late, alive;
};

struct watcher {
    const struct subprocess *run;
    const char *program; /* its file */
    const char *trouble; /* the sentence for when it cannot be started */
    int tell;
    int said; /* the program's output */
    pid_t pid;
    int process; /* the same, as a descriptor */
    int sent;    /* to end it; 0: nothing yet */
    size_t kept;
    char bytes[SUBPROCESS_OUTPUT_MAX];
};

/* ---- in the new processes: only what is safe after a fork ---------------- */

static void tell(int fd, const struct told *t, const char *bytes, size_t len)
{
    struct iovec parts[] = { { .iov_base = (void *)(uintptr_t)t, .iov_len = sizeof *t },
                             { .iov_base = (void *)(uintptr_t)bytes, .iov_len = len } };
    struct msghdr m = { .msg_iov = parts, .msg_iovlen = 2 };
    (void)sendmsg(fd, &m, MSG_NOSIGNAL | MSG_DONTWAIT); /* nobody may want to know any more */
}

static _Noreturn void give_up(const struct watcher *w, int fd, pid_t watcher)
{
    struct told t = { .failed = errno ? errno : EIO, .watcher = watcher };
    tell(fd, &t, w->trouble, strlen(w->trouble));
    _exit(127);
}

static void forget_signals(void)
{
    sigset_t none;
    for (int sig = 1; sig < NSIG; sig++)
        (void)signal(sig, SIG_DFL); /* KILL and STOP say no, rightly */
    (void)sigemptyset(&none);       /* cannot fail, nor can the next */
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
}

static int lift(int fd)
{
    return fd < 0 ? fd : fcntl(fd, F_DUPFD_CLOEXEC, ABOVE);
}

static _Noreturn void become(const struct watcher *w, int output)
{
    const struct subprocess *r = w->run;
    int nothing = lift(open("/dev/null", O_RDONLY | O_CLOEXEC));
    bool ready = nothing >= 0 && dup2(nothing, 0) == 0 && dup3(w->tell, TELL, O_CLOEXEC) == TELL &&
                 (r->shown || (dup2(output, 1) == 1 && dup2(output, 2) == 2));
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0); /* no limit without its watcher */
    (void)setsid();                                  /* a new child leads no group: cannot fail */
    fds_close(TELL + 1, INT_MAX);
    if (ready && (!r->dir || chdir(r->dir) == 0))
        (void)execve(w->program, r->argv, r->env ? r->env : environ);
    give_up(w, TELL, getppid());
}

/* The end of what was said is what says why. */
static void keep(struct watcher *w, const char *bytes, size_t n)
{
    size_t room =
        w->run->keep_bytes < SUBPROCESS_OUTPUT_MAX ? w->run->keep_bytes : SUBPROCESS_OUTPUT_MAX;
    if (n > room) {
        bytes += n - room;
        n = room;
    }
    size_t over = w->kept + n > room ? w->kept + n - room : 0;
    memmove(w->bytes, w->bytes + over, w->kept - over);
    memcpy(w->bytes + w->kept - over, bytes, n);
    w->kept += n - over;
}

/* What is there now; false when that was the end of it. */
static bool listen_to(struct watcher *w)
{
    char bytes[4096];
    ssize_t n;
    while ((n = read(w->said, bytes, sizeof bytes)) > 0)
        keep(w, bytes, (size_t)n);
    return n < 0 && (errno == EAGAIN || errno == EINTR);
}

static void end_it(struct watcher *w)
{
    w->sent = w->sent ? SIGKILL : SIGTERM;
    if (kill(-w->pid, w->sent) < 0)
        (void)kill(w->pid, w->sent); /* it has no group yet */
}

/*
 * Until the process itself has ended; it is not reaped yet, so its group's number is its own.
 * False: it hangs in the kernel, where not even KILL ends it.
 */
static bool watch(struct watcher *w)
{
    int64_t limit_us = w->run->limit_us;
    int64_t end_us = limit_us > 0 ? clock_now().boot_us + limit_us : INT64_MAX;
    struct pollfd p[] = { { .fd = w->process, .events = POLLIN },
                          { .fd = w->said, .events = POLLIN },
                          { .fd = w->run->tied ? w->tell : -1, .events = POLLIN } };
    for (;;) {
        int64_t left_ms = (end_us - clock_now().boot_us) / 1000 + 1;
        (void)poll(p, 3, left_ms > INT32_MAX ? -1 : left_ms < 0 ? 0 : (int)left_ms);
        if (p[0].revents)
            return true;
        if (p[1].revents && !listen_to(w))
            p[1].fd = -1;
        if (!p[2].revents && clock_now().boot_us < end_us)
            continue;
        if (w->sent == SIGKILL)
            return false;
        end_it(w);
        p[2] = (struct pollfd){ .fd = -1 };
        end_us = clock_now().boot_us + (limit_us > 0 && limit_us < GRACE_US ? limit_us : GRACE_US);
    }
}

/*
 * Whoever was left behind may write as long as he likes: he gets no SIGPIPE, and never
 * waits. The caller reaps the watcher, so another process has the patience.
 */
static void drop_the_rest(struct watcher *w)
{
    struct pollfd p = { .fd = w->said, .events = POLLIN };
    if (!listen_to(w) || fork() != 0)
        return;
    while (listen_to(w))
        (void)poll(&p, 1, -1);
}

static void start(struct watcher *w)
{
    int output[2];
    if (pipe2(output, O_CLOEXEC) < 0 || (w->pid = fork()) < 0)
        give_up(w, w->tell, getpid());
    if (w->pid == 0)
        become(w, lift(output[1]));
    /* Nothing else of the caller's stays open here: no lock, no epoll, nobody's pipe. */
    w->said = dup2(lift(output[0]), 0);
    w->tell = dup2(w->tell, 1);
    fds_close(2, INT_MAX);
    (void)fcntl(w->said, F_SETFL, O_NONBLOCK); /* ours alone: the program has the other end */
    w->process = (int)syscall(SYS_pidfd_open, w->pid, 0u);
    if (w->process < 0)
        give_up(w, w->tell, getpid()); /* the program ends with its parent */
}

static _Noreturn void stand_between(struct watcher *w)
{
    struct told t = { .watcher = getpid() };
    forget_signals();
    (void)setsid(); /* a new child leads no group: cannot fail */
    (void)prctl(PR_SET_NAME, "divvy-watcher");
    start(w);
    t.alive = !watch(w);
    t.late = w->sent != 0;
    if (t.late || w->run->swept)
        (void)kill(-w->pid, SIGKILL);
    if (t.alive)
        t.status = SIGKILL;
    else
        (void)waitpid(w->pid, &t.status, 0);
    (void)listen_to(w);
    tell(w->tell, &t, w->bytes, w->kept);
    (void)close(w->tell);
    drop_the_rest(w);
    _exit(0);
}

/* ---- in the caller ------------------------------------------------------- */

int subprocess_start(const struct subprocess *r, int *ret_fd, struct err *e)
{
    int ends[2];
    const char *name = r->argv[0];
    const char *path = getenv("PATH");
    auto_free char *program =
        strchr(name, '/') ? text_dup(name) : file_find_program(path ? path : USUAL_PATH, name);
    if (!program)
        return err_set(e, -ENOENT, "there is no program %s along PATH", name);
    auto_free char *trouble =
        text_fmt("cannot run %s%s%s", name, r->dir ? " in " : "", r->dir ? r->dir : "");
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0)
        return err_sys(e, "%s", trouble);
    auto_close int ours = ends[0];
    auto_close int theirs = ends[1];
    struct watcher w = { .run = r, .program = program, .trouble = trouble, .said = -1 };
    w.tell = lift(theirs);
    pid_t pid = w.tell < 0 ? -1 : fork();
    if (pid == 0)
        stand_between(&w);
    if (w.tell >= 0)
        (void)close(w.tell); /* the watcher's */
    if (pid < 0)
        return err_sys(e, "%s", trouble);
    *ret_fd = take_fd(ours);
    return 0;
}

void subprocess_stop(int fd)
{
    (void)shutdown(fd, SHUT_WR); /* nothing was ever sent there: that it ends is the word */
}

int subprocess_read_result(int fd, struct subprocess_result *ret, struct err *e)
{
    struct told t;
    auto_free char *bytes = mem_new(SUBPROCESS_OUTPUT_MAX + 1);
    struct iovec parts[] = { { .iov_base = &t, .iov_len = sizeof t },
                             { .iov_base = bytes, .iov_len = SUBPROCESS_OUTPUT_MAX } };
    struct msghdr m = { .msg_iov = parts, .msg_iovlen = 2 };
    ssize_t n;
    while ((n = recvmsg(fd, &m, 0)) < 0 && errno == EINTR)
        ;
    if (n < (ssize_t)sizeof t)
        return err_set(e, -EIO, "how the program ended is not known: its watcher was killed");
    while (waitpid(t.watcher, NULL, 0) < 0 && errno == EINTR)
        ; /* it ends now; the kernel or the caller's loop may have reaped it */
    size_t len = (size_t)n - sizeof t;
    bytes[len] = '\0';
    if (t.failed)
        return err_set(e, -t.failed, "%s: %s", bytes, strerror(t.failed));
    int sig = WIFSIGNALED(t.status) ? WTERMSIG(t.status) : 0;
    *ret = (struct subprocess_result){ .status = sig ? 128 + sig : WEXITSTATUS(t.status),
                                       .signal = sig,
                                       .late = t.late,
                                       .alive = t.alive,
                                       .said = take_ptr(bytes),
                                       .output_len = len };
    return 0;
}

int subprocess_run(const struct subprocess *r, struct subprocess_result *ret, struct err *e)
{
    auto_close int fd = -1;
    int code = subprocess_start(r, &fd, e);
    return code < 0 ? code : subprocess_read_result(fd, ret, e);
}

/* The last line that has something in it, if people can read it. */
static char *last_line(const struct subprocess_result *end)
{
    const char *said = end->said ? end->said : "";
    size_t len = strlen(said);
    while (len && strchr(" \r\n\t", said[len - 1]))
        len--;
    size_t from = len;
    while (from && said[from - 1] != '\n')
        from--;
    auto_free char *line = text_fmt("%.*s", (int)(len - from), said + from);
    return text_fmt("%s%.*s", *line && text_is_printable(line) ? ": " : "", LINE_MAX_BYTES,
                    text_is_printable(line) ? line : "");
}

int subprocess_check_result(const struct subprocess_result *end, const char *who, struct err *e)
{
    if (!end->late && end->status == 0)
        return 0;
    auto_free char *line = last_line(end);
    if (end->alive)
        return err_set(e, -ETIMEDOUT,
                       "%s took too long and hangs in the kernel: not even "
                       "SIGKILL ends it%s",
                       who, line);
    if (end->late)
        return err_set(e, -ETIMEDOUT, "%s took too long and was killed%s", who, line);
    if (end->signal)
        return err_set(e, -EIO, "%s was killed by signal %d%s", who, end->signal, line);
    return err_set(e, -EIO, "%s ended with %d%s", who, end->status, line);
}

void subprocess_result_done(struct subprocess_result *end)
{
    free(end->said);
    *end = (struct subprocess_result)SUBPROCESS_RESULT_INIT;
}

static int place_descriptors(posix_spawn_file_actions_t *files, const int *fds, size_t count)
{
    int r = 0;
    for (int i = 0; r == 0 && i < (int)count; i++)
        r = fds[i] < 0 ? posix_spawn_file_actions_addopen(files, i, "/dev/null", O_RDWR, 0)
                       : posix_spawn_file_actions_adddup2(files, fds[i], i);
    return r;
}

int subprocess_spawn(char *const *argv, char *const *env, const int *fds, size_t count, pid_t *ret,
                     struct err *e)
{
    posix_spawnattr_t attr;
    posix_spawn_file_actions_t files;
    sigset_t none, all;
    (void)sigemptyset(&none); /* cannot fail, nor can what follows */
    (void)sigfillset(&all);
    (void)posix_spawnattr_init(&attr);
    (void)posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK |
                                              POSIX_SPAWN_SETSIGDEF);
    (void)posix_spawnattr_setsigmask(&attr, &none);
    (void)posix_spawnattr_setsigdefault(&attr, &all);
    (void)posix_spawn_file_actions_init(&files);
    int r = place_descriptors(&files, fds, count);
    if (r == 0)
        r = posix_spawn(ret, argv[0], &files, &attr, argv, env ? env : environ);
    (void)posix_spawn_file_actions_destroy(&files);
    (void)posix_spawnattr_destroy(&attr);
    return r ? err_set(e, -r, "cannot start %s: %s", argv[0], strerror(r)) : 0;
}
