#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <signal.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "supervise/signal_delivery.h"

/* With the signals that it catches, as /proc/PID/status has them. */
static bool passes_by(const char *program, const char *words, const char *caught, int sig)
{
    auto_free char *status = text_fmt("Name:\t5\nUmask:\t0022\nPPid:\t1\n"
                                      "SigIgn:\t0000000000000004\nSigCgt:\t%s\nCapInh:\t0\n",
                                      caught);
    return signal_skips_shell(program, words, status, sig);
}

#define NONE "0000000000000000"

static void a_shell_without_a_trap_is_passed_by(void **state)
{
    (void)state;
    assert_true(passes_by("/usr/bin/bash", "/bin/sh", "0000000000010002", SIGUSR1)); /* INT, CHLD */
    assert_true(passes_by("/usr/bin/dash", "./run.sh", NONE, SIGTERM));
    assert_true(passes_by("/bin/busybox", "/bin/sh", NONE, SIGUSR1));
    assert_false(passes_by("/usr/bin/bash", "bash", "0000000000000200", SIGUSR1)); /* trap … USR1 */
}

static void a_program_is_not(void **state)
{
    (void)state;
    assert_false(passes_by("/usr/bin/python3.11", "python3", NONE, SIGUSR1)); /* it dies of it */
    assert_false(passes_by("/bin/busybox", "sleep", NONE, SIGUSR1));
    assert_false(passes_by("", "", NONE, SIGUSR1));
    assert_false(signal_skips_shell("/usr/bin/bash", "bash", "", SIGUSR1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_shell_without_a_trap_is_passed_by),
        cmocka_unit_test(a_program_is_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
