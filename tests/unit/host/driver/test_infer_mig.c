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

static void the_engines_tell_a_suffix_that_the_name_lacks(void **state)
{
    struct gpu_model b = a100;
    nvmlDeviceAttributes_t a = { .gpuInstanceSliceCount = 1, .memorySizeMB = 10240 };
    struct slice s;
    (void)state;
    b.profiles[b.profile_count++] = (struct profile){
        .id = 20, .name = "1g.10gb+me", .slices = 1, .units = 1, .mem_bytes = 10 * GIB, .ofas = 1
    };
    assert_true(infer_profile(&b, "NVIDIA A100 MIG 1g.10gb", &a, &s));
    assert_int_equal(s.profile_id, 19);
    a.sharedOfaCount = 1;
    assert_true(infer_profile(&b, "NVIDIA A100 MIG 1g.10gb", &a, &s));
    assert_int_equal(s.profile_id, 20);
}

/* A B200's smallest profile has less than an eighth of the largest one's memory. */
static void memory_gives_the_units_of_an_unknown_model(void **state)
{
    struct gpu_model b = { .profile_count = 3,
                           .profiles = { { .mem_bytes = 20 * GIB },
                                         { .mem_bytes = 89 * GIB },
                                         { .mem_bytes = 178 * GIB } } };
    (void)state;
    infer_geometry(&b);
    assert_int_equal(b.profiles[0].units, 1);
    assert_int_equal(b.profiles[1].units, 4);
    assert_int_equal(b.profiles[1].start_count, 2);
    assert_int_equal(b.profiles[1].starts[1], 4);
    assert_int_equal(b.profiles[2].units, 8);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_name_or_else_the_size_identifies_the_profile),
        cmocka_unit_test(placements_do_not_overlap),
        cmocka_unit_test(the_engines_tell_a_suffix_that_the_name_lacks),
        cmocka_unit_test(memory_gives_the_units_of_an_unknown_model),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
