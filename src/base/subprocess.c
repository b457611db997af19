#include "base/subprocess.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/mman.h>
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

#define GRACE_US (2 * CLOCK_SECOND) /* longest time from SIGTERM to SIGKILL */
#define FIRST_PRIVATE_FD 4          /* keeps our descriptors clear of the program's 0 to 3 */
#define REPORT_FD 3                 /* in the child, reports an exec failure */
#define DEFAULT_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
#define LINE_MAX_BYTES 300

extern char **environ;

/* The header of the watcher's message. An error text or the program's output follows. */
struct report {
    int failed; /* errno if the program could not be started */
    pid_t watcher;
    int status; /* as waitpid gives it */
    bool late, alive;
};

struct watcher {
    const struct subprocess *run;
    const char *program;     /* path of the executable */
    const char *start_error; /* error text for a failed start */
    int report_fd;
    int said; /* the program's output */
    pid_t pid;
    int process; /* its pidfd */
    int sent;    /* last signal sent to it; 0: none */
    size_t kept;
    char bytes[SUBPROCESS_OUTPUT_MAX];
};

/* ---- in the child processes: only async-signal-safe calls ---- */

static void send_report(int fd, const struct report *t, const char *bytes, size_t len)
{
    struct iovec parts[] = { { .iov_base = (void *)(uintptr_t)t, .iov_len = sizeof *t },
                             { .iov_base = (void *)(uintptr_t)bytes, .iov_len = len } };
    struct msghdr m = { .msg_iov = parts, .msg_iovlen = 2 };
    (void)sendmsg(fd, &m, MSG_NOSIGNAL | MSG_DONTWAIT); /* the caller may have closed its end */
}

static _Noreturn void report_failure(const struct watcher *w, int fd, pid_t watcher)
{
    struct report t = { .failed = errno ? errno : EIO, .watcher = watcher };
    send_report(fd, &t, w->start_error, strlen(w->start_error));
    _exit(127);
}

static void reset_signals(void)
{
    sigset_t none;
    for (int sig = 1; sig < NSIG; sig++)
        (void)signal(sig, SIG_DFL); /* fails harmlessly for SIGKILL and SIGSTOP */
    (void)sigemptyset(&none);       /* cannot fail, nor can the next */
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
}

static int move_up(int fd)
{
    return fd < 0 ? fd : fcntl(fd, F_DUPFD_CLOEXEC, FIRST_PRIVATE_FD);
}

static int open_input(const char *text)
{
    if (!text)
        return open("/dev/null", O_RDONLY | O_CLOEXEC);
    int fd = memfd_create("input", MFD_CLOEXEC);
    size_t len = strlen(text);
    return fd >= 0 && pwrite(fd, text, len, 0) == (ssize_t)len ? fd : -1;
}

static _Noreturn void exec_program(const struct watcher *w, int output)
{
    const struct subprocess *r = w->run;
    int input = move_up(open_input(r->input));
    int out = r->stdout_fd ? move_up(*r->stdout_fd) : output;
    bool ready = input >= 0 && dup2(input, 0) == 0 &&
                 dup3(w->report_fd, REPORT_FD, O_CLOEXEC) == REPORT_FD &&
                 ((r->shown && !r->stdout_fd) || dup2(out, 1) == 1) &&
                 (r->shown || dup2(output, 2) == 2);
    /* die with the watcher, which enforces the time limit */
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
    (void)setsid(); /* cannot fail: a new child is not a group leader */
    fds_close(REPORT_FD + 1, INT_MAX);
    if (ready && (!r->dir || chdir(r->dir) == 0))
        (void)execve(w->program, r->argv, r->env ? r->env : environ);
    report_failure(w, REPORT_FD, getppid());
}

/* Keeps the end of the output, where error messages usually are. */
static void keep_tail(struct watcher *w, const char *bytes, size_t n)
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

/* Reads the available output. Returns false at end of file. */
static bool read_output(struct watcher *w)
{
    char bytes[4096];
    ssize_t n;
    while ((n = read(w->said, bytes, sizeof bytes)) > 0)
        keep_tail(w, bytes, (size_t)n);
    return n < 0 && (errno == EAGAIN || errno == EINTR);
}

void subprocess_signal_group(pid_t child, int sig)
{
    if (kill(-child, sig) < 0)
        (void)kill(child, sig); /* it may have exited */
}

static void terminate(struct watcher *w)
{
    w->sent = w->sent ? SIGKILL : SIGTERM;
    subprocess_signal_group(w->pid, w->sent);
}

/*
 * Waits for the process to exit without reaping it, so that its process group ID stays valid.
 * Returns false if it is stuck in the kernel and survives SIGKILL.
 */
static bool watch(struct watcher *w)
{
    int64_t limit_us = w->run->limit_us;
    int64_t end_us = limit_us > 0 ? clock_now().boot_us + limit_us : INT64_MAX;
    struct pollfd p[] = { { .fd = w->process, .events = POLLIN },
                          { .fd = w->said, .events = POLLIN },
                          { .fd = w->run->tied ? w->report_fd : -1, .events = POLLIN } };
    for (;;) {
        int64_t left_ms = (end_us - clock_now().boot_us) / 1000 + 1;
        (void)poll(p, 3, left_ms > INT32_MAX ? -1 : left_ms < 0 ? 0 : (int)left_ms);
        if (p[0].revents)
            return true;
        if (p[1].revents && !read_output(w))
            p[1].fd = -1;
        if (!p[2].revents && clock_now().boot_us < end_us)
            continue;
        if (w->sent == SIGKILL)
            return false;
        terminate(w);
        p[2] = (struct pollfd){ .fd = -1 };
        end_us = clock_now().boot_us + (limit_us > 0 && limit_us < GRACE_US ? limit_us : GRACE_US);
    }
}

/*
 * Leftover descendants must be able to keep writing without blocking or SIGPIPE. The caller reaps
 * the watcher, so a separate process drains the pipe.
 */
static void drain_in_background(struct watcher *w)
{
    struct pollfd p = { .fd = w->said, .events = POLLIN };
    if (!read_output(w) || fork() != 0)
        return;
    while (read_output(w))
        (void)poll(&p, 1, -1);
}

static void start(struct watcher *w)
{
    int output[2];
    if (pipe2(output, O_CLOEXEC) < 0 || (w->pid = fork()) < 0)
        report_failure(w, w->report_fd, getpid());
    if (w->pid == 0)
        exec_program(w, move_up(output[1]));
    /* Close everything inherited from the caller: locks, epoll instances and pipes. */
    w->said = dup2(move_up(output[0]), 0);
    w->report_fd = dup2(w->report_fd, 1);
    fds_close(2, INT_MAX);
    (void)fcntl(w->said, F_SETFL, O_NONBLOCK); /* does not affect the program's end of the pipe */
    w->process = (int)syscall(SYS_pidfd_open, w->pid, 0u);
    if (w->process < 0)
        report_failure(w, w->report_fd, getpid()); /* PR_SET_PDEATHSIG then kills the program */
}

static _Noreturn void run_watcher(struct watcher *w)
{
    struct report t = { .watcher = getpid() };
    reset_signals();
    (void)setsid(); /* cannot fail: a new child is not a group leader */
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
    (void)read_output(w);
    send_report(w->report_fd, &t, w->bytes, w->kept);
    (void)close(w->report_fd);
    drain_in_background(w);
    _exit(0);
}

/* ---- in the caller ---- */

int subprocess_start(const struct subprocess *r, int *ret_fd, struct err *e)
{
    int ends[2];
    const char *name = r->argv[0];
    const char *path = getenv("PATH");
    auto_free char *program =
        strchr(name, '/') ? text_dup(name) : file_find_program(path ? path : DEFAULT_PATH, name);
    if (!program)
        return err_set(e, -ENOENT, "there is no program %s in PATH", name);
    auto_free char *start_error =
        text_fmt("cannot run %s%s%s", name, r->dir ? " in " : "", r->dir ? r->dir : "");
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0)
        return err_sys(e, "%s", start_error);
    auto_close int ours = ends[0];
    auto_close int theirs = ends[1];
    struct watcher w = { .run = r, .program = program, .start_error = start_error, .said = -1 };
    w.report_fd = move_up(theirs);
    pid_t pid = w.report_fd < 0 ? -1 : fork();
    if (pid == 0)
        run_watcher(&w);
    if (w.report_fd >= 0)
        (void)close(w.report_fd); /* the watcher has its own copy */
    if (pid < 0)
        return err_sys(e, "%s", start_error);
    *ret_fd = take_fd(ours);
    return 0;
}

void subprocess_stop(int fd)
{
    (void)shutdown(fd, SHUT_WR); /* the watcher takes end of file as the stop request */
}

int subprocess_read_result(int fd, struct subprocess_result *ret, struct err *e)
{
    struct report t;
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
        ; /* it is exiting, and may already have been reaped */
    size_t len = (size_t)n - sizeof t;
    bytes[len] = '\0';
    if (t.failed)
        return err_set(e, -t.failed, "%s: %s", bytes, strerror(t.failed));
    int sig = WIFSIGNALED(t.status) ? WTERMSIG(t.status) : 0;
    *ret = (struct subprocess_result){ .status = sig ? 128 + sig : WEXITSTATUS(t.status),
                                       .signal = sig,
                                       .late = t.late,
                                       .alive = t.alive,
                                       .output = take_ptr(bytes),
                                       .output_len = len };
    return 0;
}

int subprocess_run(const struct subprocess *r, struct subprocess_result *ret, struct err *e)
{
    auto_close int fd = -1;
    int code = subprocess_start(r, &fd, e);
    return code < 0 ? code : subprocess_read_result(fd, ret, e);
}

/* Returns ": " and the last non-blank line of output, or "" if that is not printable. */
static char *last_line(const struct subprocess_result *end)
{
    const char *said = end->output ? end->output : "";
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
    free(end->output);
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
