/* client/render/profiles_view.h: counts of available slices. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "client/render/profiles_view.h"

static struct profile *add_profile(struct gpu_model *b, const char *name, uint32_t slices,
                                   uint32_t units, uint32_t max)
{
    struct profile *p = &b->profiles[b->profile_count++];
    *p = (struct profile){ .id = b->profile_count, .slices = slices, .units = units, .max = max };
    memcpy(p->name, name, strlen(name) + 1);
    p->mem_bytes = units * (UINT64_C(10) << 30);
    for (uint32_t u = 0; u + units <= 8; u += units == 4 ? 4 : units == 2 ? 2 : 1)
        if (units > 1 || u < 7)
            p->starts[p->start_count++] = (uint8_t)u;
    return p;
}

struct gpu_of_test {
    struct inventory_gpu gpu;
    const struct profile *one, *two, *three, *seven;
};

static int set_up(void **state)
{
    struct gpu_of_test *t = mem_new(sizeof *t);
    struct gpu_model *b = &t->gpu.gpu.gpu_model;
    b->units = 8;
    b->slices = 7;
    t->one = add_profile(b, "1g.10gb", 1, 1, 7);
    t->two = add_profile(b, "2g.20gb", 2, 2, 3);
    t->three = add_profile(b, "3g.40gb", 3, 4, 2);
    t->seven = add_profile(b, "7g.80gb", 7, 8, 1);
    t->gpu.owners_known = true;
    t->gpu.pool = POOL_QUEUE;
    t->gpu.mode = MODE_SLICES;
    t->gpu.gpu.mig_capable = t->gpu.gpu.mig_now = t->gpu.gpu.mig_pending = true;
    *state = t;
    return 0;
}

static int tear_down(void **state)
{
    struct gpu_of_test *t = *state;
    gpu_done(&t->gpu.gpu);
    free(t->gpu.slices);
    free(t);
    return 0;
}

/* A two-unit slice at position 4, allocated or idle. */
static void add_slice(struct gpu_of_test *t, bool held)
{
    struct slice *s = gpu_add_slice(&t->gpu.gpu);
    *s = (struct slice){ .profile_id = t->two->id, .start = 4, .units = 2, .full = true };
    t->gpu.slices = mem_new(sizeof *t->gpu.slices);
    t->gpu.slices[0].holder.kind = held ? HOLDER_JOB : HOLDER_NOBODY;
}

static void test_the_profile_of_another_gpu_of_the_model(void **state)
{
    struct gpu_of_test *t = *state;
    struct gpu_model other = t->gpu.gpu.gpu_model;
    assert_int_equal(profiles_count_available(&t->gpu, &other.profiles[1]), 3);
    text_fit(other.profiles[1].name, sizeof other.profiles[1].name, "2g.10gb");
    assert_int_equal(profiles_count_available(&t->gpu, &other.profiles[1]), 0);
}

static void test_an_empty_gpu(void **state)
{
    struct gpu_of_test *t = *state;
    assert_int_equal(profiles_count_available(&t->gpu, t->one), 7);
    assert_int_equal(profiles_count_available(&t->gpu, t->two),
                     3); /* seven compute slices, not eight */
    assert_int_equal(profiles_count_available(&t->gpu, t->three), 2);
    assert_int_equal(profiles_count_available(&t->gpu, t->seven), 1);
}

static void test_allocated_slices_reduce_the_count(void **state)
{
    struct gpu_of_test *t = *state;
    add_slice(t, true);
    assert_int_equal(profiles_count_available(&t->gpu, t->one), 5);
    assert_int_equal(profiles_count_available(&t->gpu, t->two), 2);
    assert_int_equal(profiles_count_available(&t->gpu, t->three), 1);
    assert_int_equal(profiles_count_available(&t->gpu, t->seven), 0);
}

static void test_idle_slices_do_not_reduce_the_count(void **state)
{
    struct gpu_of_test *t = *state;
    add_slice(t, false);
    assert_int_equal(profiles_count_available(&t->gpu, t->seven), 1);
}

static void test_unavailable_gpus(void **state)
{
    struct gpu_of_test *t = *state;
    t->gpu.quarantined = true;
    assert_int_equal(profiles_count_available(&t->gpu, t->one), 0);
    t->gpu.quarantined = false;
    t->gpu.gpu.health = GPU_LOST;
    assert_int_equal(profiles_count_available(&t->gpu, t->one), 0);
    t->gpu.gpu.health = GPU_OK;
    t->gpu.gpu.mig_now = t->gpu.gpu.mig_pending = false;
    t->gpu.mode = MODE_WHOLE;
    assert_int_equal(profiles_count_available(&t->gpu, t->one), 0);
    t->gpu.mode = MODE_AUTO;
    assert_int_equal(profiles_count_available(&t->gpu, t->one), 7);
    t->gpu.holder.kind = HOLDER_UNMANAGED;
    assert_int_equal(profiles_count_available(&t->gpu, t->one), 0);
}

static void test_gpus_of_other_pools_give_nothing(void **state)
{
    struct gpu_of_test *t = *state;
    t->gpu.pool = POOL_OFF;
    assert_int_equal(profiles_count_available(&t->gpu, t->one), 0);
    t->gpu.pool = POOL_SLURM;
    assert_int_equal(profiles_count_available(&t->gpu, t->one), 0);
    t->gpu.owners_known = false; /* without divvyd, only free capacity counts */
    assert_int_equal(profiles_count_available(&t->gpu, t->one), 7);
}

static void test_reserved_gpus_and_pending_resets_count_as_zero(void **state)
{
    struct gpu_of_test *t = *state;
    memcpy(t->gpu.reserved, "maintenance", sizeof "maintenance");
    assert_int_equal(profiles_count_available(&t->gpu, t->one), 0);
    t->gpu.reserved[0] = '\0';
    t->gpu.gpu.mig_pending = false;
    assert_int_equal(profiles_count_available(&t->gpu, t->one), 0);
}

static void test_a_fixed_layout_counts_only_idle_slices(void **state)
{
    struct gpu_of_test *t = *state;
    add_slice(t, false);
    t->gpu.has_layout = true;
    assert_int_equal(profiles_count_available(&t->gpu, t->two), 1);
    assert_int_equal(profiles_count_available(&t->gpu, t->one), 0);
    t->gpu.slices[0].holder.kind = HOLDER_JOB;
    assert_int_equal(profiles_count_available(&t->gpu, t->two), 0);
}

static void test_an_adopted_slice_is_used_and_never_destroyed(void **state)
{
    struct gpu_of_test *t = *state;
    add_slice(t, false);
    t->gpu.slices[0].adopted = true;
    assert_int_equal(profiles_count_available(&t->gpu, t->two), 3);
    assert_int_equal(profiles_count_available(&t->gpu, t->one), 5);
    assert_int_equal(profiles_count_available(&t->gpu, t->seven), 0);
}

/* The profiles compete for decoders; 2g takes one and allows at most two instances. */
static void test_engines_and_the_number_of_instances_are_limits(void **state)
{
    struct gpu_of_test *t = *state;
    struct gpu_model *b = &t->gpu.gpu.gpu_model;
    add_slice(t, true);
    b->profiles[1].max = 2;
    assert_int_equal(profiles_count_available(&t->gpu, t->two), 1);
    b->decoders = 1;
    b->profiles[1].decoders = b->profiles[2].decoders = 1;
    assert_int_equal(profiles_count_available(&t->gpu, t->two), 0);
    assert_int_equal(profiles_count_available(&t->gpu, t->three), 0);
    assert_int_equal(profiles_count_available(&t->gpu, t->one), 5);
}

static void test_the_table(void **state)
{
    struct gpu_of_test *t = *state;
    const struct inventory_gpu *gpus[] = { &t->gpu, &t->gpu };
    const struct screen file = { .tty = false };
    AUTO(text) struct text got = TEXT_INIT;
    t->gpu.gpu.gpu_model.profile_count = 2;
    profiles_draw(&t->gpu.gpu.gpu_model, gpus, 2, &file, &got);
    assert_string_equal(got.buf,
                        "ID  PROFILE  SLICES    MEMORY  UNITS  MAX  FREE  STARTS         ENGINES\n"
                        " 1  1g.10gb       1  10.0 GiB      1    7    14  0,1,2,3,4,5,6  -\n"
                        " 2  2g.20gb       2  20.0 GiB      2    3     6  0,2,4,6        -\n");
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_an_empty_gpu),
        TEST(test_the_profile_of_another_gpu_of_the_model),
        TEST(test_allocated_slices_reduce_the_count),
        TEST(test_idle_slices_do_not_reduce_the_count),
        TEST(test_unavailable_gpus),
        TEST(test_gpus_of_other_pools_give_nothing),
        TEST(test_reserved_gpus_and_pending_resets_count_as_zero),
        TEST(test_a_fixed_layout_counts_only_idle_slices),
        TEST(test_an_adopted_slice_is_used_and_never_destroyed),
        TEST(test_engines_and_the_number_of_instances_are_limits),
        TEST(test_the_table),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
