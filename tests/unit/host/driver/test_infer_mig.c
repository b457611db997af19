#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "host/driver/infer_mig.h"

#define GIB (UINT64_C(1) << 30)

static const struct gpu_model a100 = {
    .profile_count = 4,
    .profiles = {
        { .id = 19, .name = "1g.10gb", .slices = 1, .units = 1, .mem_bytes = 10 * GIB },
        { .id = 15, .name = "1g.20gb", .slices = 1, .units = 2, .mem_bytes = 20 * GIB },
        { .id = 9, .name = "3g.40gb", .slices = 3, .units = 4, .start_count = 2, .starts = { 0, 4 } },
        { .id = 5, .name = "4g.40gb", .slices = 4, .units = 4, .start_count = 1, .starts = { 0 } },
    },
};

static void the_name_or_else_the_size_identifies_the_profile(void **state)
{
    const nvmlDeviceAttributes_t unknown = { .memorySizeMB = 0 };
    const nvmlDeviceAttributes_t size = { .gpuInstanceSliceCount = 1, .memorySizeMB = 19968 };
    struct slice s;
    (void)state;
    assert_true(infer_profile(&a100, "NVIDIA A100 MIG 2c.3g.40gb", &unknown, &s));
    assert_int_equal(s.profile_id, 9);
    assert_int_equal(s.ci_slices, 2);
    assert_false(s.full);
    assert_true(infer_profile(&a100, "NVIDIA A100", &size, &s));
    assert_int_equal(s.profile_id, 15);
    assert_true(s.full);
    assert_false(infer_profile(&a100, "NVIDIA A100", &unknown, &s));
}

static void placements_do_not_overlap(void **state)
{
    struct slice slices[] = { { .gi = 1, .profile_id = 9, .ci_slices = 2 },
                              { .gi = 2, .profile_id = 5, .ci_slices = 4 },
                              { .gi = 1, .ci = 1, .profile_id = 9, .ci_slices = 1 } };
    struct gpu c = { .gpu_model = a100, .slices = slices, .slice_count = 3 };
    (void)state;
    assert_true(infer_placements(&c));
    assert_int_equal(slices[0].start, 4);
    assert_int_equal(slices[1].start, 0);
    assert_int_equal(slices[2].start, 4);
    assert_int_equal(slices[2].ci_start, 2);
    slices[2].gi = 3;
    assert_false(infer_placements(&c));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_name_or_else_the_size_identifies_the_profile),
        cmocka_unit_test(placements_do_not_overlap),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
