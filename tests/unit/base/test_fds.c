/* On this kernel, and as on one that has no close_range. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stdbool.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/fds.h"
#include "lib/host.h"

#define CLOSE_RANGE 436

static bool is_open(int fd)
{
    return fcntl(fd, F_GETFD) >= 0;
}

/* The call fails with ENOSYS from here on. */
static bool forget_close_range(void)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, CLOSE_RANGE, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog program = { .len = sizeof code / sizeof *code, .filter = code };
    return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
           prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0;
}

/* Returns 0 on success. Runs in a child process, because it closes descriptors. */
static int close_some(bool old_kernel)
{
    for (int fd = 20; fd < 30; fd++)
        if (dup2(2, fd) < 0)
            return 1;
    if (old_kernel && !forget_close_range())
        return 2;
    fds_close(22, 21);
    if (!is_open(21) || !is_open(22))
        return 3;
    fds_close(21, 23);
    if (!is_open(20) || is_open(21) || is_open(23) || !is_open(24))
        return 4;
    fds_close_on_exec(25);
    if (fcntl(24, F_GETFD) != 0 || fcntl(25, F_GETFD) != FD_CLOEXEC ||
        fcntl(29, F_GETFD) != FD_CLOEXEC)
        return 5;
    fds_close(3, INT_MAX);
    return is_open(2) && !is_open(20) && !is_open(29) ? 0 : 6;
}

static int status_of(bool old_kernel)
{
    int status = -1;
    pid_t pid = fork();
    if (pid == 0)
        _exit(close_some(old_kernel));
    assert_int_equal(waitpid(pid, &status, 0), pid);
    return status;
}

static void only_the_given_range_is_closed(void **state)
{
    (void)state;
    assert_int_equal(status_of(false), 0);
}

static void an_old_kernel_does_the_same(void **state)
{
    (void)state;
    host_require(!getenv("DIVVY_TEST_EMULATOR"), "seccomp filters");
    assert_int_equal(status_of(true), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_given_range_is_closed),
        cmocka_unit_test(an_old_kernel_does_the_same),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
