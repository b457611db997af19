/* base/parse/string_table.h */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/parse/string_table.h"

static void lookup_returns_the_index_or_minus_one(void **state)
{
    static const char *const words[] = { "whole", NULL, "auto" }; /* one of them is not a word */
    (void)state;
    assert_int_equal(STRING_TABLE_FIND("whole", words), 0);
    assert_int_equal(STRING_TABLE_FIND("auto", words), 2);
    assert_int_equal(STRING_TABLE_FIND("aut", words), -1);
    assert_int_equal(STRING_TABLE_FIND(NULL, words), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(lookup_returns_the_index_or_minus_one) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
