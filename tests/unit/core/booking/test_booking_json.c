#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/booking/booking.h"

static int read_change(const char *text, struct booking_change *ret)
{
    auto_json json_t *j = json_loads(text, 0, NULL);
    assert_non_null(j);
    return booking_change_from_json(j, ret, NULL);
}

static void a_change_may_set_only_the_release_time(void **state)
{
    (void)state;
    struct booking_change change = { .once = false };
    assert_int_equal(read_change("{\"release_after_us\": 1800000000}", &change), 0);
    assert_true(change.release.set);
    assert_int_equal(change.release.after_us, 1800000000);
    assert_int_equal(read_change("{\"release_after_us\": 0}", &change), 0);
    assert_true(change.release.set);
    assert_int_equal(read_change("{\"release_after_us\": null}", &change), -EINVAL);
}

static void the_release_time_cannot_be_changed_for_one_week(void **state)
{
    (void)state;
    struct booking_change change = { .once = false };
    assert_int_equal(read_change("{\"once\": true, \"length_us\": 5}", &change), 0);
    assert_int_equal(
        read_change("{\"once\": true, \"length_us\": 5, \"release_after_us\": 1}", &change),
        -EINVAL);
    assert_int_equal(read_change("{\"skip\": true, \"release_after_us\": 1}", &change), -EINVAL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_change_may_set_only_the_release_time),
        cmocka_unit_test(the_release_time_cannot_be_changed_for_one_week),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
