/* A process whose memory lies on a hung file server must not block those who look at processes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "base/proc.h"
#include "daemon/unmanaged/process_origin.h"
#include "host/cgroup/env_tracking.h"
#include "host/driver/gpu_openers.h"
#include "host/jobdir/jobdir.h"
#include "lib/host.h"

static pid_t hung;
static int hung_reads; /* by the test's own process, which would never have returned */

static bool would_hang(const char *path)
{
    static const char *const files[] = { "environ", "cmdline" };
    const char *below = strncmp(path, "/proc/", 6) == 0 ? path + 6 : path;
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        char name[64];
        (void)snprintf(name, sizeof name, "%d/%s", (int)hung, files[i]);
        if (strcmp(below, name) == 0)
            return true;
    }
    return false;
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
int __real_file_read(int dir, const char *path, size_t max, char **ret, size_t *len, struct err *e);
int __wrap_file_read(int dir, const char *path, size_t max, char **ret, size_t *len, struct err *e);
ssize_t __real_read(int fd, void *buf, size_t size);
ssize_t __wrap_read(int fd, void *buf, size_t size);

int __wrap_file_read(int dir, const char *path, size_t max, char **ret, size_t *len, struct err *e)
{
    if (!would_hang(path))
        return __real_file_read(dir, path, max, ret, len, e);
    hung_reads++;
    return -1;
}

ssize_t __wrap_read(int fd, void *buf, size_t size)
{
    char link[64], path[256] = "";
    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    while (readlink(link, path, sizeof path - 1) > 0 && would_hang(path))
        pause();
    return __real_read(fd, buf, size);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static int wait_for_kill(void *arg)
{
    (void)arg;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    return pause();
}

/* The caller of CLONE_VFORK waits in state D, as one does that waits for a file server. */
static void block_a_process(void)
{
    static _Alignas(16) char stack[1 << 16];
    struct proc_stat st = { .uninterruptible = false };
    host_require(!getenv("DIVVY_TEST_EMULATOR"), "a vfork that blocks its caller");
    hung = fork();
    if (hung == 0) {
        (void)setpgid(0, 0);
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        _exit(clone(wait_for_kill, stack + sizeof stack, CLONE_VFORK | SIGCHLD, NULL) < 0);
    }
    while (proc_stat_of(hung, &st) && !st.exiting && !st.uninterruptible)
        (void)usleep(1000);
    assert_true(st.uninterruptible);
}

static int end_it(void **state)
{
    (void)state;
    if (hung <= 0)
        return 0;
    (void)kill(-hung, SIGKILL);
    (void)kill(hung, SIGKILL);
    return waitpid(hung, NULL, 0) == hung ? 0 : -1;
}

static void looking_at_processes_does_not_hang(void **state)
{
    (void)state;
    struct process_origin o;
    char attempt[32];
    block_a_process();
    assert_false(process_origin_read(hung, jobdir_start_ticks(hung), NULL, &o));
    assert_int_equal(hung_reads, 0);
    opener_attempt_id(hung, NULL, attempt, sizeof attempt);
    assert_int_equal(hung_reads, 0);
    assert_int_equal(env_tracking_signal("/no-such-root", "1.1", 0, NULL), 0);
    assert_int_equal(hung_reads, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(looking_at_processes_does_not_hang, end_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
