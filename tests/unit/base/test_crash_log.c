/* base/crashes/crash_log.h: which signals are crashes, and a log that stays small and survives damage. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include <cmocka.h>
#include <fcntl.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/crashes/crash_log.h"
#include "base/file.h"
#include "base/text.h"

static void test_only_program_errors_are_crashes(void **state)
{
    (void)state;
    assert_string_equal(crash_signal_name(SIGFPE), "SIGFPE");
    assert_string_equal(crash_status_name(SIGSEGV | WCOREFLAG), "SIGSEGV");
    assert_string_equal(crash_short_signal_name("BUS"), "SIGBUS");
    assert_null(crash_signal_name(SIGKILL));
    assert_null(crash_signal_name(SIGRTMAX));
    assert_null(crash_status_name(W_EXITCODE(SIGSEGV, 0)));
    assert_null(crash_short_signal_name("11"));
    assert_null(crash_short_signal_name(NULL));
}

static void test_the_log_keeps_the_latest_valid_lines(void **state)
{
    char dir[] = "/tmp/divvy-crash-log-XXXXXX";
    AUTO(text) struct text t = TEXT_INIT;
    auto_free struct crash *list = NULL;
    (void)state;
    assert_non_null(mkdtemp(dir));
    assert_int_equal(crash_log_read(dir, &list), 0);
    text_add(&t, "damaged\n99999999999999999999 SIGBUS too late\n5 SIGBUS \033[2J\n");
    for (int i = 1; i <= CRASH_LOG_MAX; i++)
        text_addf(&t, "%d SIGABRT an old process\n", i);
    auto_free char *path = text_fmt("%s/" CRASH_LOG_NAME, dir);
    assert_int_equal(file_rewrite(path, t.buf, t.len, 0644, NULL), 0);
    assert_int_equal(crash_log_read(dir, &list), CRASH_LOG_MAX);
    free(list);

    assert_int_equal(crash_log_add(dir, 500 * CLOCK_SECOND, "SIGILL", "a new process", NULL), 0);
    assert_int_equal(crash_log_read(dir, &list), CRASH_LOG_MAX);
    assert_int_equal(list[0].wall_us, 2 * CLOCK_SECOND);
    assert_int_equal(list[CRASH_LOG_MAX - 1].wall_us, 500 * CLOCK_SECOND);
    assert_string_equal(list[CRASH_LOG_MAX - 1].signal, "SIGILL");
    assert_string_equal(list[CRASH_LOG_MAX - 1].process, "a new process");
    assert_int_equal(file_remove_tree(AT_FDCWD, dir, NULL), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_program_errors_are_crashes),
        cmocka_unit_test(test_the_log_keeps_the_latest_valid_lines),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
