#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "host/driver/event_dedup.h"

static struct event_dedup *r;

static int start(void **state)
{
    (void)state;
    r = calloc(1, sizeof *r);
    return r ? 0 : -1;
}

static int end(void **state)
{
    (void)state;
    free(r);
    return 0;
}

static struct driver_event xid(uint64_t number, pid_t pid)
{
    return (struct driver_event){ .bus_id = "00000000:07:00.0",
                                  .xid = number,
                                  .gi = NOT_AN_INSTANCE,
                                  .ci = NOT_AN_INSTANCE,
                                  .pid = pid };
}

static void add(struct driver_event ev)
{
    event_dedup_add(r, &ev);
}

/* The number of events returned at that time. */
static int given(int64_t at_us, struct driver_event *ret_last)
{
    int n = 0;
    while (event_dedup_next(r, at_us, ret_last))
        n++;
    return n;
}

static void two_sources_merge_into_one_report(void **state)
{
    (void)state;
    struct driver_event ev, of_driver = xid(94, 0);
    of_driver.gi = 3;
    of_driver.ci = 0;
    memcpy(of_driver.uuid, "GPU-1", sizeof "GPU-1");
    add(of_driver);
    add(xid(94, 4711));
    assert_int_equal(given(CLOCK_SECOND, &ev), 1);
    assert_int_equal(ev.pid, 4711);
    assert_int_equal(ev.gi, 3);
    assert_string_equal(ev.uuid, "GPU-1");
}

static void the_second_source_may_be_two_seconds_late(void **state)
{
    (void)state;
    struct driver_event ev;
    add(xid(79, 0));
    assert_int_equal(given(CLOCK_SECOND, &ev), 1);
    add(xid(79, 4711));
    assert_int_equal(given(CLOCK_SECOND + EVENT_DEDUP_WINDOW_US, &ev), 0);
    add(xid(79, 0));
    assert_int_equal(given(CLOCK_SECOND + EVENT_DEDUP_WINDOW_US + 1, &ev), 1);
}

static void different_faults_are_not_merged(void **state)
{
    (void)state;
    struct driver_event ev, elsewhere = xid(13, 5), slice = xid(13, 5);
    elsewhere.bus_id[10] = '9';
    slice.gi = 4;
    add(xid(13, 5));
    add(xid(13, 6));
    add(xid(31, 5));
    add(elsewhere);
    assert_int_equal(given(CLOCK_SECOND, &ev), 4);
    add(slice); /* the first report named no slice */
    assert_int_equal(given(CLOCK_SECOND, &ev), 0);
    slice.pid = 7;
    add(slice);
    slice.gi = 5;
    add(slice);
    assert_int_equal(given(CLOCK_SECOND, &ev), 2);
}

static void mig_changes_are_never_deduplicated(void **state)
{
    (void)state;
    struct driver_event ev;
    add(xid(0, 0));
    add(xid(0, 0));
    assert_int_equal(given(CLOCK_SECOND, &ev), 2);
}

static void the_queue_is_bounded(void **state)
{
    (void)state;
    struct driver_event ev;
    for (uint64_t i = 1; i <= EVENT_DEDUP_MAX; i++) {
        assert_true(event_dedup_has_room(r));
        add(xid(i, 0));
    }
    assert_false(event_dedup_has_room(r));
    assert_int_equal(given(CLOCK_SECOND, &ev), EVENT_DEDUP_MAX);
}

#define STORY(f) cmocka_unit_test_setup_teardown(f, start, end)

static void a_fatal_report_is_no_duplicate_of_a_milder_one(void **state)
{
    struct driver_event ev = xid(145, 0), out;
    (void)state;
    for (int milder = EVENT_UNRATED; milder <= EVENT_NONFATAL; milder++, ev.xid++) {
        ev.severity = (enum event_severity)milder;
        event_dedup_add(r, &ev);
        assert_true(event_dedup_next(r, 1, &out));
        ev.severity = EVENT_ERROR;
        event_dedup_add(r, &ev);
        assert_true(event_dedup_next(r, 2, &out));
        assert_int_equal(out.severity, EVENT_ERROR);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(two_sources_merge_into_one_report),
        STORY(the_second_source_may_be_two_seconds_late),
        STORY(a_fatal_report_is_no_duplicate_of_a_milder_one),
        STORY(different_faults_are_not_merged),
        STORY(mig_changes_are_never_deduplicated),
        STORY(the_queue_is_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
