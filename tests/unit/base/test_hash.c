/* base/hash.h: the published FNV-1a test vectors. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/hash.h"

static void test_known_values(void **state)
{
    (void)state;
    assert_int_equal(hash_add(HASH_INIT, NULL, 0), UINT64_C(0xcbf29ce484222325));
    assert_int_equal(hash_add(HASH_INIT, "a", 1), UINT64_C(0xaf63dc4c8601ec8c));
    assert_int_equal(hash_add(HASH_INIT, "\xff", 1), UINT64_C(0xaf64724c8602eb6e));
    assert_int_equal(hash_add(hash_add(HASH_INIT, "foo", 3), "bar", 3),
                     UINT64_C(0x85944171f73967e8));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_known_values),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
