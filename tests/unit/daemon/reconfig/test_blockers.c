#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>

#include "daemon/reconfig/blockers.h"

static enum obstacle_what of(enum step_kind kind, int code)
{
    const struct step s = { .kind = kind };
    return obstacle_of(&s, code);
}

static void what_stays_is_no_more_than_what_failed(void **state)
{
    (void)state;
    assert_int_equal(of(STEP_MIG_ON, -EBUSY), OBSTACLE_MODE);
    assert_int_equal(of(STEP_MIG_OFF, -EIO), OBSTACLE_MODE);
    assert_int_equal(of(STEP_RESET, -EBUSY), OBSTACLE_MODE);
    assert_int_equal(of(STEP_GI_DESTROY, -EBUSY), OBSTACLE_SLICE);
    assert_int_equal(of(STEP_CI_DESTROY, -EBUSY), OBSTACLE_SLICE);
    assert_int_equal(of(STEP_GI_DESTROY, -EIO), OBSTACLE_CUTS);
    assert_int_equal(of(STEP_GI_CREATE, -ENOSPC), OBSTACLE_CUTS);
    assert_int_equal(of(STEP_CI_CREATE, -EBUSY), OBSTACLE_CUTS);
}

static void what_goes_on_failing_is_tried_less_and_less(void **state)
{
    (void)state;
    assert_int_equal(obstacle_wait_us(1), 5 * CLOCK_SECOND);
    assert_int_equal(obstacle_wait_us(2), 10 * CLOCK_SECOND);
    assert_int_equal(obstacle_wait_us(7), 320 * CLOCK_SECOND);
    assert_int_equal(obstacle_wait_us(8), 10 * CLOCK_MINUTE);
    assert_int_equal(obstacle_wait_us(UINT32_MAX), 10 * CLOCK_MINUTE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_stays_is_no_more_than_what_failed),
        cmocka_unit_test(what_goes_on_failing_is_tried_less_and_less),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
