#include "base/file_probe.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/fds.h"
#include "base/proc.h"
#include "base/text.h"

#define MEMORY_WAIT_MS 100

static _Noreturn void try_reading(const char *path)
{
    struct stat st;
    char byte;
    if (stat(path, &st) == 0 && S_ISREG(st.st_mode)) /* opening a device can have an effect */
        (void)!read(open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC), &byte, 1);
    _exit(0);
}

/* Writes a byte to `verdict` if the reader is late. init reaps the reader, however long it takes. */
static _Noreturn void watch_reader(const char *path, int wait_ms, int verdict)
{
    int ends[2];
    /* A reader that cannot be killed must not keep the caller's pipes and sockets open. */
    (void)dup2(verdict, STDIN_FILENO);
    fds_close(STDIN_FILENO + 1, INT_MAX);
    pid_t reader = pipe(ends) < 0 ? -1 : fork();
    if (reader < 0)
        _exit(1);
    if (reader == 0) {
        (void)close(STDIN_FILENO); /* nothing was written */
        try_reading(path);
    }
    (void)close(ends[1]); /* likewise */
    if (poll(&(struct pollfd){ .fd = ends[0], .events = POLLIN }, 1, wait_ms) > 0) {
        (void)waitpid(reader, NULL, 0); /* it is exiting */
        _exit(0);
    }
    (void)kill(reader, SIGKILL); /* it may have exited just now */
    _exit(write(STDIN_FILENO, "", 1) < 0);
}

bool file_responds(const char *path, int wait_ms)
{
    auto_close int verdict = -1;
    int its_end = -1;
    char byte;
    if (fds_pipe(&verdict, &its_end, NULL) < 0)
        return true; /* unknown is not a fault */
    pid_t watcher = fork();
    if (watcher == 0)
        watch_reader(path, wait_ms, its_end);
    (void)close(its_end); /* nothing was written */
    while (watcher > 0 && waitpid(watcher, NULL, 0) < 0 && errno == EINTR)
        continue;
    return read(verdict, &byte, 1) != 1;
}

static bool has_blocked_thread(pid_t pid)
{
    auto_free char *path = text_fmt("/proc/%d/task", (int)pid);
    auto_dir DIR *threads = opendir(path);
    struct proc_stat st;
    for (pid_t thread; threads && proc_next(threads, &thread);) {
        auto_free char *file = text_fmt("%d/stat", (int)thread);
        if (proc_stat_read(dirfd(threads), file, &st) && st.uninterruptible)
            return true;
    }
    return false;
}

bool process_memory_responds(pid_t pid)
{
    auto_free char *path = text_fmt("/proc/%d/cmdline", (int)pid);
    return !has_blocked_thread(pid) || file_responds(path, MEMORY_WAIT_MS);
}
