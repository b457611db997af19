#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/clock.h"
#include "core/job/dependency.h"

static char *words_of(const char *words)
{
    AUTO(depend_list) struct depend_list l = { .items = NULL };
    struct err e = ERR_INIT;
    if (depend_parse(words, &l, &e) < 0)
        return text_dup(e.text);
    struct text t = TEXT_INIT;
    depend_list_add_text(&t, &l);
    return text_take(&t);
}

static void reads_as(const char *words, const char *said)
{
    auto_free char *found = words_of(words);
    if (!strstr(found, said))
        fail_msg("'%s' is '%s' and not '%s'", words, found, said);
}

static void lists_round_trip(void **state)
{
    (void)state;
    reads_as("afterok:41", "afterok:41");
    reads_as("afterok:41:42_7,afterany:43", "afterok:41,afterok:42_7,afterany:43");
    reads_as("after:1?afternotok:2", "after:1?afternotok:2");
    reads_as("singleton", "singleton");
    reads_as("after:1+10:2,after:3_4+1", "after:1+10,after:2,after:3_4+1");
}

static void invalid_dependencies_are_rejected(void **state)
{
    (void)state;
    reads_as("", "is not a dependency");
    reads_as("before:1", "is not a dependency");
    reads_as("afterok", "afterok needs a job ID");
    reads_as("afterok:", "the job");
    reads_as("afterok:0", "the job");
    reads_as("singleton:1", "does not take job IDs");
    reads_as("afterok:1+5", "as in after:41+5, not with afterok");
    reads_as("after:1+x", "the minutes after +");
    reads_as("after:1+525601", "the minutes after +");
    reads_as("after:1+5_2", "the minutes after +");
    reads_as("after:1,after:2?after:3", "not both");
    reads_as("after:1_x", "the index");
}

static void a_list_is_bounded(void **state)
{
    (void)state;
    AUTO(text) struct text t = TEXT_INIT;
    text_add(&t, "after");
    for (int i = 1; i <= DEPEND_MAX; i++)
        text_addf(&t, ":%d", i);
    reads_as(t.buf, "after:64");
    text_add(&t, ":65");
    reads_as(t.buf, "at most 64");
}

static void judged(enum depend_kind kind, struct depend_counts f, enum depend_status answer)
{
    assert_int_equal(depend_evaluate(kind, &f), answer);
}

static void each_kind_is_evaluated(void **state)
{
    (void)state;
    struct depend_counts waits = { .count = 2, .unstarted = 1, .live = 2 };
    struct depend_counts runs = { .count = 2, .live = 1 };
    struct depend_counts fails = { .count = 2, .live = 1, .not_ok = 1 };
    struct depend_counts failed = { .count = 2, .not_ok = 1 };
    struct depend_counts done = { .count = 2 };
    judged(DEPEND_AFTER, waits, DEPEND_WAITS);
    judged(DEPEND_AFTER, runs, DEPEND_MET);
    judged(DEPEND_AFTEROK, runs, DEPEND_WAITS);
    judged(DEPEND_AFTEROK, fails, DEPEND_NEVER);
    judged(DEPEND_AFTEROK, done, DEPEND_MET);
    judged(DEPEND_AFTERNOTOK, fails, DEPEND_WAITS);
    judged(DEPEND_AFTERNOTOK, failed, DEPEND_MET);
    judged(DEPEND_AFTERNOTOK, done, DEPEND_NEVER);
    judged(DEPEND_AFTERANY, fails, DEPEND_WAITS);
    judged(DEPEND_AFTERANY, failed, DEPEND_MET);
}

static void a_delay_counts_from_the_start(void **state)
{
    (void)state;
    struct depend d = { .kind = DEPEND_AFTER, .id = 1, .index = -1, .delay_minutes = 10 };
    struct depend_counts waits = { .count = 1, .unstarted = 1, .live = 1 };
    struct depend_counts runs = { .count = 1, .live = 1, .begun_wall_us = CLOCK_HOUR };
    struct depend_counts cancelled = { .count = 1, .not_ok = 1, .dropped = 1 };
    cancelled.begun_wall_us = CLOCK_HOUR;
    assert_int_equal(depend_evaluate_with_delay(&d, &waits, CLOCK_HOUR), DEPEND_WAITS);
    assert_int_equal(d.due_wall_us, 0);
    assert_int_equal(depend_evaluate_with_delay(&d, &runs, CLOCK_HOUR), DEPEND_WAITS);
    assert_int_equal(d.due_wall_us, CLOCK_HOUR + 10 * CLOCK_MINUTE);
    assert_false(d.dropped);
    assert_int_equal(depend_evaluate_with_delay(&d, &runs, d.due_wall_us), DEPEND_MET);
    assert_int_equal(depend_evaluate_with_delay(&d, &cancelled, CLOCK_HOUR), DEPEND_WAITS);
    assert_true(d.dropped);
    d.delay_minutes = 0;
    assert_int_equal(depend_evaluate_with_delay(&d, &runs, CLOCK_HOUR), DEPEND_MET);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lists_round_trip),
        cmocka_unit_test(invalid_dependencies_are_rejected),
        cmocka_unit_test(a_list_is_bounded),
        cmocka_unit_test(each_kind_is_evaluated),
        cmocka_unit_test(a_delay_counts_from_the_start),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
