#include "cmd/endpoint/affinity.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define REGULARS 500

static void a_full_table_forgets_only_clients_that_have_long_been_silent(void **state)
{
    (void)state;
    struct affinity a = { 0 };
    uint64_t last = 20 * (uint64_t)AFFINITY_CLIENTS_MAX, known = 0;
    for (uint64_t n = REGULARS; n < last; n++) {
        uint64_t regular = n % REGULARS + 1;
        assert_int_equal(affinity_get(&a, regular, (int64_t)n), n < 2 * REGULARS ? 0 : regular);
        affinity_set(&a, regular, regular, (int64_t)n);
        affinity_set(&a, n + 1, 7, (int64_t)n);
    }
    for (uint64_t client = 1; client <= last; client++)
        known += affinity_get(&a, client, (int64_t)last) != 0;
    assert_int_equal(known, AFFINITY_CLIENTS_MAX);
    for (uint64_t client = last - 2000; client <= last; client++)
        assert_int_equal(affinity_get(&a, client, (int64_t)last), 7);
    affinity_done(&a);
}

static void an_entry_expires_unless_it_has_an_open_request(void **state)
{
    (void)state;
    struct affinity a = { 0 };
    affinity_set(&a, 1, 7, 0);
    affinity_set(&a, 2, 7, 0)->open++;
    affinity_set(&a, 2, 8, 0);
    assert_int_equal(affinity_get(&a, 1, AFFINITY_IDLE_US - 1), 7);
    assert_int_equal(affinity_get(&a, 1, AFFINITY_IDLE_US), 0);
    assert_int_equal(affinity_get(&a, 2, AFFINITY_IDLE_US), 8);
    affinity_done(&a);
}

static void a_renamed_entry_is_found_by_its_new_name_only(void **state)
{
    (void)state;
    struct affinity a = { 0 };
    for (uint64_t client = 1; client <= AFFINITY_CLIENTS_MAX; client++)
        affinity_set(&a, client, client, 0);
    for (uint64_t client = 1; client <= AFFINITY_CLIENTS_MAX; client++)
        affinity_rename(&a, affinity_find(&a, client, 0), ~client);
    for (uint64_t client = 1; client <= AFFINITY_CLIENTS_MAX; client++) {
        assert_null(affinity_find(&a, client, 0));
        assert_int_equal(affinity_get(&a, ~client, 0), client);
    }
    affinity_done(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_full_table_forgets_only_clients_that_have_long_been_silent),
        cmocka_unit_test(an_entry_expires_unless_it_has_an_open_request),
        cmocka_unit_test(a_renamed_entry_is_found_by_its_new_name_only),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
