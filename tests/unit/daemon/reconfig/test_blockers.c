#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>

#include "daemon/reconfig/blockers.h"

static enum blocker_scope of(enum mig_step_kind kind, int code)
{
    const struct mig_step s = { .kind = kind };
    return blocker_scope_of(&s, code);
}

static void the_scope_is_limited_to_what_failed(void **state)
{
    (void)state;
    assert_int_equal(of(STEP_MIG_ON, -EBUSY), BLOCKER_MIG_MODE);
    assert_int_equal(of(STEP_MIG_OFF, -EIO), BLOCKER_MIG_MODE);
    assert_int_equal(of(STEP_RESET, -EBUSY), BLOCKER_MIG_MODE);
    assert_int_equal(of(STEP_GI_DESTROY, -EBUSY), BLOCKER_SLICE);
    assert_int_equal(of(STEP_CI_DESTROY, -EBUSY), BLOCKER_SLICE);
    assert_int_equal(of(STEP_GI_DESTROY, -EIO), BLOCKER_WHOLE_GPU);
    assert_int_equal(of(STEP_GI_CREATE, -ENOSPC), BLOCKER_WHOLE_GPU);
    assert_int_equal(of(STEP_CI_CREATE, -EBUSY), BLOCKER_WHOLE_GPU);
}

static void repeated_failures_back_off(void **state)
{
    (void)state;
    assert_int_equal(blocker_backoff_us(1), 5 * CLOCK_SECOND);
    assert_int_equal(blocker_backoff_us(2), 10 * CLOCK_SECOND);
    assert_int_equal(blocker_backoff_us(7), 320 * CLOCK_SECOND);
    assert_int_equal(blocker_backoff_us(8), 10 * CLOCK_MINUTE);
    assert_int_equal(blocker_backoff_us(UINT32_MAX), 10 * CLOCK_MINUTE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_scope_is_limited_to_what_failed),
        cmocka_unit_test(repeated_failures_back_off),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
