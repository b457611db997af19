#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "supervise/signals/wrapper_shell_signals.h"

static void container_roles_are_read_from_the_status(void **state)
{
    (void)state;
    assert_int_equal(container_role("Name:\tpodman\nState:\tS\nNSpid:\t812\nNSpgid:\t812\n"),
                     CONTAINER_ROLE_OUTSIDE);
    assert_int_equal(container_role("Name:\tpodman-init\nNSpid:\t830\t1\nNSpgid:\t830\t1\n"),
                     CONTAINER_ROLE_INIT);
    assert_int_equal(container_role("Name:\tbash\nNSpid:\t830\t1\n"), CONTAINER_ROLE_FIRST);
    assert_int_equal(container_role("Name:\tpython3\nNSpid:\t831\t2\n"), CONTAINER_ROLE_INSIDE);
    assert_int_equal(container_role(""), CONTAINER_ROLE_OUTSIDE);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(
        container_roles_are_read_from_the_status) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
