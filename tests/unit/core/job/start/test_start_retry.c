#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>

#include "core/job/start/start_retry.h"

#define FIRST (20000 * CLOCK_DAY)

static void a_users_mistake_is_not_the_hosts_error(void **state)
{
    (void)state;
    const int hosts[] = { ENOENT, ESTALE, EIO, ENOSPC, EDQUOT, EROFS, ENOTCONN };
    const int users[] = { EACCES, EPERM, ENOTDIR, EISDIR, ELOOP, ENAMETOOLONG, ENXIO };
    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++) {
        assert_true(start_retry_is_host_error(hosts[i]));
        assert_false(start_retry_is_host_error(users[i]));
    }
}

static void only_unwatched_batch_jobs_wait(void **state)
{
    (void)state;
    const struct job_attrs others[] = { { .attached = true },      { .fails_fast = true },
                                        { .service = "llama" },    { .tenant = true },
                                        { .warns_in_time = true }, { .gpu_test = true } };
    assert_true(start_retry_applies(&(struct job_attrs){ .id = 1 }, FIRST));
    assert_true(start_retry_applies(&(struct job_attrs){ .notify_only = true }, FIRST));
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        assert_false(start_retry_applies(&others[i], FIRST));
}

static void intervals_double_up_to_ten_minutes(void **state)
{
    (void)state;
    const int64_t seconds[] = { 5, 5, 10, 20, 40, 80, 160, 320, 600, 600 };
    int64_t now = FIRST;
    for (size_t i = 0; i < sizeof seconds / sizeof *seconds; i++) {
        int64_t next = start_retry_next_us(FIRST, now, 0, 1);
        assert_int_equal(next - now, seconds[i] * CLOCK_SECOND);
        now = next;
    }
}

static void a_clock_that_was_set_back_gives_the_shortest_interval(void **state)
{
    (void)state;
    int64_t now = FIRST - CLOCK_DAY;
    assert_int_equal(start_retry_next_us(FIRST, now, 0, 1), now + 5 * CLOCK_SECOND);
}

static void a_large_sweep_is_tried_once_a_second(void **state)
{
    (void)state;
    assert_int_equal(start_retry_next_us(FIRST, FIRST, 0, 10000), FIRST + 10000 * CLOCK_SECOND);
}

static void tries_that_hang_leave_the_gpus_to_others(void **state)
{
    (void)state;
    assert_int_equal(start_retry_next_us(FIRST, FIRST, CLOCK_MINUTE, 20),
                     FIRST + 100 * CLOCK_MINUTE);
}

static void the_last_try_is_after_a_day(void **state)
{
    (void)state;
    struct job_attrs job = { .start_failed_wall_us = FIRST };
    int64_t last = start_retry_next_us(FIRST, FIRST + CLOCK_DAY - CLOCK_MINUTE, 0, 1);
    assert_int_equal(last, FIRST + CLOCK_DAY);
    assert_true(start_retry_applies(&job, last - 1));
    assert_false(start_retry_applies(&job, last));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_users_mistake_is_not_the_hosts_error),
        cmocka_unit_test(only_unwatched_batch_jobs_wait),
        cmocka_unit_test(intervals_double_up_to_ten_minutes),
        cmocka_unit_test(a_clock_that_was_set_back_gives_the_shortest_interval),
        cmocka_unit_test(a_large_sweep_is_tried_once_a_second),
        cmocka_unit_test(tries_that_hang_leave_the_gpus_to_others),
        cmocka_unit_test(the_last_try_is_after_a_day),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
