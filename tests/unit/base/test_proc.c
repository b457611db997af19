/* base/proc.h: /proc/PID/stat, also of a process whose name imitates the other fields. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/proc.h"

#define FIELDS " S 7 41 41 0 -1 4194560 90 0 0 0 120 30 5 6 20 -5 1 0 987654 8192 200\n"

static void test_fields_follow_the_last_parenthesis(void **state)
{
    struct proc_stat st;
    (void)state;
    assert_true(proc_stat_parse("41 (a) R 1 (\n)" FIELDS, &st));
    assert_string_equal(st.name, "a) R 1 (\n");
    assert_int_equal(st.parent, 7);
    assert_int_equal(st.cpu_ticks, 150);
    assert_int_equal(st.start_ticks, 987654);
}

static void test_an_exiting_process_is_recognized(void **state)
{
    struct proc_stat st;
    (void)state;
    assert_true(proc_stat_parse("4 (a) D 1 4 4 0 -1 4194308 0 0 0 0 1 1 0 0 20 0 1 0 9", &st));
    assert_true(st.exiting);
    assert_true(proc_stat_parse("4 (a) D 1 4 4 0 -1 4194304 0 0 0 0 1 1 0 0 20 0 1 0 9", &st));
    assert_false(st.exiting);
}

static void test_the_exit_status_is_the_last_field(void **state)
{
    struct proc_stat st;
    (void)state;
    assert_true(proc_stat_parse("4 (a) Z 1 4 4 0 -1 4195340 0 0 0 0 1 1 0 0 20 0 1 0 9 0 0 0 0 0 0 "
                                "0 0 0 0 0 0 1 0 0 17 1 0 0 0 0 0 0 0 0 0 0 0 0 139\n",
                                &st));
    assert_int_equal(st.exit_status, 139);
    assert_true(proc_stat_parse("41 (a)" FIELDS, &st));
    assert_int_equal(st.exit_status, 0);
}

static void test_malformed_text_is_rejected(void **state)
{
    struct proc_stat st = { .parent = 3 };
    (void)state;
    assert_false(proc_stat_parse("", &st));
    assert_false(proc_stat_parse("41 )a(" FIELDS, &st));
    assert_false(proc_stat_parse("41 (a) S 7 41 41", &st));
    assert_int_equal(st.parent, 3);
}

static void test_real_processes(void **state)
{
    struct proc_stat st;
    (void)state;
    assert_true(proc_stat_of(getppid(), &st));
    assert_true(st.start_ticks > 0);
    assert_false(proc_stat_of(-1, &st));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_fields_follow_the_last_parenthesis),
        cmocka_unit_test(test_an_exiting_process_is_recognized),
        cmocka_unit_test(test_the_exit_status_is_the_last_field),
        cmocka_unit_test(test_malformed_text_is_rejected),
        cmocka_unit_test(test_real_processes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
