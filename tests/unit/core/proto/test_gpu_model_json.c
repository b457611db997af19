/* core/proto/gpu_model_json.h: GPU models as JSON. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "lib/geometry.h"
#include "lib/random_gpu_model.h"

#define ROUNDS 200

static void gpu_models_round_trip(void **state)
{
    (void)state;
    struct dice d = dice_new(41);
    for (int i = 0; i < ROUNDS; i++) {
        struct err e = ERR_INIT;
        auto_free struct gpu_model *b = mem_new(sizeof *b);
        auto_free struct gpu_model *again = mem_new(sizeof *again);
        gpu_model_random(b, &d);
        auto_json json_t *j = over_the_wire(gpu_model_to_json(b));
        if (gpu_model_from_json(j, again, &e) < 0)
            fail_msg("%s", e.text);
        assert_same_gpu_model(b, again);
    }
}

static void values_missing_from_the_driver_are_null(void **state)
{
    (void)state;
    static const char *const silent[] = { "sms",      "cc_minor",       "decoders",
                                          "pcie_gen", "mem_bytes",      "ecc",
                                          "fan",      "reserved_bytes", "power_idle_mw",
                                          "brand",    "min_driver" };
    auto_free struct gpu_model *b = mem_new(sizeof *b);
    auto_free struct gpu_model *back = mem_new(sizeof *back);
    struct err e = ERR_INIT;
    auto_json json_t *j = gpu_model_to_json(b);
    for (size_t i = 0; i < sizeof silent / sizeof *silent; i++)
        assert_true(json_is_null(json_object_get(j, silent[i])));
    assert_int_equal(json_integer_value(json_object_get(j, "units")), 0);
    assert_true(json_is_integer(json_object_get(j, "units")));
    assert_int_equal(gpu_model_from_json(j, back, &e), 0);
    assert_same_gpu_model(b, back);
}

static void zero_from_a_model_file_is_a_value(void **state)
{
    (void)state;
    auto_free struct gpu_model *b = gpu_model_a100_80gb();
    (void)snprintf(b->key, sizeof b->key, "a100-80gb");
    b->encoders = 0;
    auto_json json_t *j = gpu_model_to_json(b);
    assert_true(json_is_integer(json_object_get(j, "encoders")));
    assert_true(json_is_false(json_object_get(j, "fan")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(gpu_models_round_trip),
        cmocka_unit_test(values_missing_from_the_driver_are_null),
        cmocka_unit_test(zero_from_a_model_file_is_a_value),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
