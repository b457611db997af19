/* cmd/divvy/verify/verify_targets.h: the selection of GPUs, slices and the QOS. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "base/cleanup.h"
#include "cmd/divvy/verify/verify_targets.h"

static struct inventory_gpu gpus[3];
static const struct inventory inv = { .gpus = gpus, .gpu_count = 3 };

static void set_gpu(uint32_t ordinal, const char *gpu_model)
{
    struct inventory_gpu *c = &gpus[ordinal];
    *c = (struct inventory_gpu){ .pool = POOL_QUEUE, .mode = MODE_AUTO, .owners_known = true };
    c->gpu.ordinal = ordinal;
    c->gpu.mig_capable = true;
    (void)snprintf(c->gpu.gpu_model.name, sizeof c->gpu.gpu_model.name, "%s", gpu_model);
    c->gpu.gpu_model.profile_count = 2;
    c->gpu.gpu_model.profiles[0] =
        (struct profile){ .name = "7g.80gb", .slices = 7, .units = 8, .max = 1 };
    c->gpu.gpu_model.profiles[1] =
        (struct profile){ .name = "1g.10gb", .slices = 1, .units = 1, .max = 7 };
}

static int set_up(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 3; i++)
        set_gpu(i, "NVIDIA A100-SXM4-80GB");
    return 0;
}

static void idle_gpus_are_tried_as_they_are(void **state)
{
    (void)state;
    struct request r[VERIFY_TARGETS_MAX];
    size_t busy;
    gpus[0].holder.kind = HOLDER_JOB;
    gpus[1].gpu.mig_now = gpus[1].gpu.mig_pending = true; /* and has no slices */
    assert_int_equal(verify_targets_choose(&inv, VERIFY_ALL_GPUS, r, &busy), 2);
    assert_int_equal(busy, 1);
    assert_string_equal(r[0].profile, "1g.10gb");
    assert_int_equal(r[1].kind, REQUEST_GPUS);
    assert_string_equal(r[1].gpu, "");
}

static void gpus_that_take_no_jobs_are_left_alone_unless_named(void **state)
{
    (void)state;
    struct request r[VERIFY_TARGETS_MAX];
    size_t busy;
    gpus[0].pool = POOL_OFF;
    gpus[1].quarantined = true;
    gpus[2].mode = MODE_SLICES; /* with MIG off: it would have to be turned on */
    assert_int_equal(verify_targets_choose(&inv, VERIFY_ALL_GPUS, r, &busy), 0);
    assert_int_equal(busy, 0);
    assert_int_equal(verify_targets_choose(&inv, 1, r, &busy), 1);
}

static void the_gpu_type_is_set_where_models_differ(void **state)
{
    (void)state;
    struct request r[VERIFY_TARGETS_MAX];
    size_t busy;
    set_gpu(2, "NVIDIA H100 PCIe");
    assert_int_equal(verify_targets_choose(&inv, VERIFY_ALL_GPUS, r, &busy), 3);
    assert_string_equal(r[2].gpu, "H100 PCIe");
}

static void an_untested_gpu_is_filled_with_its_smallest_slices(void **state)
{
    (void)state;
    struct request r[VERIFY_TARGETS_MAX];
    assert_int_equal(verify_targets_smallest_slices(&inv, 1, r), 7);
    assert_string_equal(r[6].profile, "1g.10gb");
    gpus[1].mode = MODE_WHOLE;
    assert_int_equal(verify_targets_smallest_slices(&inv, 1, r), 0);
    assert_int_equal(verify_targets_smallest_slices(&inv, 9, r), 0);
}

static void assert_last(const char *yaml, const char *name)
{
    struct divvyd_config c;
    assert_int_equal(divvyd_config_parse("test", yaml, strlen(yaml), &c, NULL), 0);
    const char *last = verify_lowest_qos(&c);
    assert_string_equal(last ? last : "none", name);
    divvyd_config_done(&c);
}

static void the_lowest_priority_qos_is_found(void **state)
{
    (void)state;
    assert_last("", "none");
    assert_last("qos: {urgent: {priority: 10}}", "none");
    assert_last("qos: {normal: {priority: 5}, night: {priority: 1}, rest: {priority: 2}}", "night");
    assert_last(
        "qos: {normal: {priority: 5}, a: {priority: 1}, b: {priority: 1, preempt: requeue}}", "b");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(idle_gpus_are_tried_as_they_are, set_up),
        cmocka_unit_test_setup(gpus_that_take_no_jobs_are_left_alone_unless_named, set_up),
        cmocka_unit_test_setup(the_gpu_type_is_set_where_models_differ, set_up),
        cmocka_unit_test_setup(an_untested_gpu_is_filled_with_its_smallest_slices, set_up),
        cmocka_unit_test(the_lowest_priority_qos_is_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
