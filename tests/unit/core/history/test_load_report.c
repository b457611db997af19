#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/parse/json_fields.h"
#include "core/history/load_report.h"
#include "lib/assert_range.h"

#define T0 INT64_C(1798200000) /* the start of a chunk at every resolution */

static void set(struct load_chunk *c, size_t index, uint64_t percent, uint64_t mib)
{
    struct load_point p = { .known = { false } };
    load_point_set(&p, LOAD_PERCENT, true, percent);
    load_point_set(&p, LOAD_MIB, true, mib);
    load_chunk_set(c, index, &p);
}

static void assert_values(json_t *report, const char *key, const char *expected)
{
    json_t *series = json_array_get(json_object_get(report, "series"), 0);
    auto_free char *text = json_dumps(json_object_get(series, key), JSON_COMPACT);
    assert_string_equal(text, expected);
}

static void zero_is_not_a_gap_and_large_values_saturate(void **state)
{
    (void)state;
    struct load_chunk c = { .step_s = 5 };
    set(&c, 1, 0, 0);
    set(&c, 2, 1000, UINT64_MAX);
    assert_false(load_chunk_get(&c, 0).known[LOAD_PERCENT]);
    assert_true(load_chunk_get(&c, 1).known[LOAD_PERCENT]);
    assert_false(load_chunk_get(&c, 1).known[LOAD_DECIWATTS]);
    assert_int_equal(load_chunk_get(&c, 1).value[LOAD_PERCENT], 0);
    assert_int_equal(load_chunk_get(&c, 2).value[LOAD_PERCENT], 254);
    assert_int_equal(load_chunk_get(&c, 2).value[LOAD_MIB], UINT32_MAX - 1);
    assert_int_equal(load_chunk_used_bytes(&c), 3 * LOAD_POINT_BYTES);
}

static void combined_points_have_mean_load_and_peak_memory(void **state)
{
    (void)state;
    struct load_chunk c = { .step_s = 5, .from_s = T0 };
    AUTO(load_report) struct load_report r = load_report_new(T0, T0 + 29, 3, T0 + 29);
    set(&c, 0, 99, 9);
    load_report_add(&r, &c); /* the saved copy, which the next one replaces */
    set(&c, 0, 10, 1);
    set(&c, 1, 50, 2);
    set(&c, 5, 80, 1);
    load_report_update(&r, &c);
    auto_json json_t *j = load_report_to_json(&r);
    assert_values(j, "load_percent", "[30,null,80]");
    assert_values(j, "mem_used_bytes", "[2097152,null,1048576]");
    assert_int_equal(json_integer_value(json_object_get(j, "step_us")), 10 * CLOCK_SECOND);
    assert_int_equal(json_integer_value(json_object_get(j, "from_wall_us")), T0 * CLOCK_SECOND);
}

static void the_finest_resolution_that_reaches_back_is_used(void **state)
{
    (void)state;
    assert_int_equal(load_report_new(T0 - 3600, T0, 10, T0).tier->step_s, 5);
    assert_int_equal(load_report_new(T0 - 86400, T0 - 86000, 10, T0).tier->step_s, 60);
    assert_int_equal(load_report_new(1, T0, 10, T0).tier->step_s, 900);
    for (int64_t now_s = T0; now_s < T0 + 5; now_s++) {
        AUTO(load_report) struct load_report r = load_report_last(600, now_s, 120, now_s);
        auto_json json_t *j = load_report_to_json(&r);
        assert_int_equal(json_integer_value(json_object_get(j, "points")), 120);
    }
}

static void many_series_stay_below_300_kb(void **state)
{
    (void)state;
    for (uint32_t count = 12; count < 200; count *= 4) {
        AUTO(load_report)
        struct load_report r = load_report_new(T0, T0 + 3599, LOAD_POINTS_MAX, T0);
        for (uint32_t i = 0; i < count * 12; i++) {
            struct load_chunk c = { .series = { .item = i / 12 },
                                    .step_s = 5,
                                    .from_s = T0 + i % 12 * INT64_C(300) };
            const struct load_point p = { { true, true, true, true }, { 100, 100, 14000, 280000 } };
            for (size_t k = 0; k < LOAD_CHUNK_POINTS; k++)
                load_chunk_set(&c, k, &p);
            load_report_add(&r, &c);
        }
        auto_json json_t *j = load_report_to_json(&r);
        assert_int_in_range(json_dumpb(j, NULL, 0, JSON_COMPACT), 100000, 300000);
        assert_int_equal(json_array_size(json_object_get(j, "series")),
                         count < LOAD_SERIES_MAX ? count : LOAD_SERIES_MAX);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(zero_is_not_a_gap_and_large_values_saturate),
        cmocka_unit_test(combined_points_have_mean_load_and_peak_memory),
        cmocka_unit_test(the_finest_resolution_that_reaches_back_is_used),
        cmocka_unit_test(many_series_stay_below_300_kb),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
