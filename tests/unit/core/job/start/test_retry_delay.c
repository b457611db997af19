#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/job/start/retry_delay.h"

static void only_failures_within_a_minute_add_up(void **)
{
    assert_int_equal(retry_count_quick_failures(2, JOB_FAILED, CLOCK_MINUTE - 1), 3);
    assert_int_equal(retry_count_quick_failures(2, JOB_OOM, 0), 3);
    assert_int_equal(retry_count_quick_failures(2, JOB_FAILED, CLOCK_MINUTE), 0);
    assert_int_equal(retry_count_quick_failures(2, JOB_TIMEOUT, CLOCK_SECOND), 0);
    assert_int_equal(retry_count_quick_failures(2, JOB_PREEMPTED, CLOCK_SECOND), 0);
}

static void the_first_retry_is_not_delayed(void **)
{
    assert_int_equal(retry_delay_us(0), 0);
    assert_int_equal(retry_delay_us(1), 0);
}

static void delays_double_up_to_ten_minutes(void **)
{
    assert_int_equal(retry_delay_us(2), CLOCK_SECOND);
    assert_int_equal(retry_delay_us(3), 2 * CLOCK_SECOND);
    assert_int_equal(retry_delay_us(11), 512 * CLOCK_SECOND);
    assert_int_equal(retry_delay_us(12), 10 * CLOCK_MINUTE);
    assert_int_equal(retry_delay_us(UINT32_MAX), 10 * CLOCK_MINUTE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_failures_within_a_minute_add_up),
        cmocka_unit_test(the_first_retry_is_not_delayed),
        cmocka_unit_test(delays_double_up_to_ten_minutes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
