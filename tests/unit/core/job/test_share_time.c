#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/job/share_time.h"
#include "core/job/job_time.h"
#include "lib/assert_range.h"

#define HOUR CLOCK_HOUR

static struct share_time twelve_hours(void)
{
    return (struct share_time){ .stated_us = 12 * HOUR, .most_us = 36 * HOUR };
}

/* What the supervisor does with the limits that it is given, each second. */
struct run {
    struct share_time time;
    int64_t limit_us, signal_us;
    int64_t signaled_us; /* when it last sent the signal */
    unsigned signals;
    bool warned;
};

/* Runs until `until_us` or the limit. The loss alternates between two values every 100 seconds. */
static void run_until(struct run *r, int64_t until_us, double loss, double other_loss)
{
    while (r->time.ran_us < until_us && r->time.ran_us < r->limit_us) {
        int64_t now_us = r->time.ran_us + CLOCK_SECOND;
        if (!r->warned && now_us >= r->limit_us - r->signal_us) {
            r->warned = true;
            r->signals++;
            r->signaled_us = now_us;
        }
        share_time_count(&r->time, now_us, now_us / (100 * CLOCK_SECOND) % 2 ? loss : other_loss);
        int64_t limit_us = share_time_limit_us(&r->time, r->limit_us, r->signal_us);
        assert_true(limit_us >= r->limit_us);
        r->limit_us = limit_us;
        r->warned = r->warned && limit_us - r->signal_us <= now_us;
    }
}

static void only_a_job_that_uses_the_gpu_loses_time_and_only_to_others(void **state)
{
    (void)state;
    assert_true(share_time_loss(&(struct share_load){ true, 100, 0, 100 }) == 0);
    assert_true(share_time_loss(&(struct share_load){ true, 0, 100, 100 }) == 0);
    assert_true(share_time_loss(&(struct share_load){ true, 50, 50, 100 }) == 0.5);
    assert_true(share_time_loss(&(struct share_load){ true, 100, 100, 100 }) == 0.5);
    assert_true(share_time_loss(&(struct share_load){ true, 25, 75, 100 }) == 0.75);
    assert_true(share_time_loss(&(struct share_load){ true, 25, 25, 50 }) == 0.25);
}

static void load_of_unknown_origin_is_lost(void **state)
{
    (void)state;
    assert_true(share_time_loss(&(struct share_load){ .total = 75 }) == 0.75);
    assert_true(share_time_loss(&(struct share_load){ .total = 4000 }) == 1);
}

static void the_bound_is_three_limits_within_what_is_allowed(void **state)
{
    (void)state;
    assert_int_equal(share_time_bound_us(HOUR, 0), 3 * HOUR);
    assert_int_equal(share_time_bound_us(HOUR, 2 * HOUR), 2 * HOUR);
    assert_int_equal(share_time_bound_us(HOUR, HOUR / 2), HOUR);
    assert_int_equal(share_time_bound_us(JOB_TIME_LIMIT_MAX, 0), JOB_TIME_LIMIT_MAX);
}

static void growth_does_not_make_a_job_long(void **state)
{
    (void)state;
    struct job_attrs job = { .limit_us = 30 * HOUR, .extended_us = 18 * HOUR };
    job.bound_us = 36 * HOUR;
    assert_int_equal(job_reserved_us(&job), 36 * HOUR);
    assert_false(job_is_longer(&job, 12 * HOUR));
    assert_true(job_is_longer(&job, 11 * HOUR));
}

static void the_limit_grows_by_the_time_lost(void **state)
{
    (void)state;
    struct run r = { .time = twelve_hours(), .limit_us = 12 * HOUR, .signal_us = HOUR };
    run_until(&r, 2 * HOUR, 0, 0);
    assert_int_equal(r.limit_us, 12 * HOUR);
    run_until(&r, 6 * HOUR, 0.5, 0.5);
    run_until(&r, INT64_MAX, 0, 0);
    assert_int_equal(r.limit_us, 14 * HOUR);
    assert_int_equal(r.signaled_us, 13 * HOUR);
}

static void a_starved_job_ends_at_its_bound(void **state)
{
    (void)state;
    struct run r = { .time = twelve_hours(), .limit_us = 12 * HOUR, .signal_us = HOUR };
    run_until(&r, INT64_MAX, 1, 1);
    assert_int_equal(r.limit_us, 36 * HOUR);
    assert_int_equal(r.signaled_us, 35 * HOUR);
    assert_int_equal(r.signals, 1);
}

static void the_signal_comes_once_and_before_the_real_end(void **state)
{
    (void)state;
    struct run r = { .time = twelve_hours(), .limit_us = 12 * HOUR, .signal_us = HOUR };
    run_until(&r, INT64_MAX, 0.4, 0.6);
    assert_int_equal(r.signals, 1);
    assert_int_in_range(r.limit_us, 24 * HOUR - CLOCK_MINUTE, 24 * HOUR + 30 * CLOCK_MINUTE);
    assert_int_equal(r.signaled_us, r.limit_us - HOUR);
}

static void a_neighbor_that_comes_after_the_signal_does_not_repeat_it(void **state)
{
    (void)state;
    struct run r = { .time = twelve_hours(), .limit_us = 12 * HOUR, .signal_us = HOUR };
    run_until(&r, 11 * HOUR + HOUR / 2, 0, 0);
    run_until(&r, INT64_MAX, 0.5, 0.5);
    assert_int_equal(r.signals, 1);
    assert_int_in_range(r.limit_us, 12 * HOUR + HOUR / 2, 12 * HOUR + HOUR / 2 + CLOCK_MINUTE);
}

static void the_limit_stays_ahead_in_case_divvyd_is_absent(void **state)
{
    (void)state;
    struct run r = { .time = twelve_hours(), .limit_us = 12 * HOUR };
    run_until(&r, 24 * HOUR - 20 * CLOCK_MINUTE, 0.5, 0.5);
    assert_true(r.limit_us >= r.time.ran_us + SHARE_TIME_LEAD_US);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_job_that_uses_the_gpu_loses_time_and_only_to_others),
        cmocka_unit_test(load_of_unknown_origin_is_lost),
        cmocka_unit_test(the_bound_is_three_limits_within_what_is_allowed),
        cmocka_unit_test(growth_does_not_make_a_job_long),
        cmocka_unit_test(the_limit_grows_by_the_time_lost),
        cmocka_unit_test(a_starved_job_ends_at_its_bound),
        cmocka_unit_test(the_signal_comes_once_and_before_the_real_end),
        cmocka_unit_test(a_neighbor_that_comes_after_the_signal_does_not_repeat_it),
        cmocka_unit_test(the_limit_stays_ahead_in_case_divvyd_is_absent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
