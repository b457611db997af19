/* The Weight of a node whose counts admit a slice that does not fit. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "lib/assert_range.h"
#include "lib/gpu_models.h"
#include "slurm/conf/node_weight.h"

#define SCRIPT "local units = {\n}\n"

struct held {
    size_t gpu;
    const char *profile;
    uint32_t start;
};

static uint32_t penalty_with(const char *script, size_t gpus, const struct held *held)
{
    AUTO(inventory) struct inventory inv = { 0 };
    for (size_t i = 0; i < gpus; i++)
        inventory_add(&inv, gpu_model_a100_80())->pool = POOL_SLURM;
    for (; held->profile; held++)
        gpu_cut(&inv.gpus[held->gpu], held->profile, held->start, 0)->holder.kind = HOLDER_LEASE;
    return slurm_weight_penalty(&inv, script);
}

#define PENALTY(script, gpus, ...) penalty_with(script, gpus, (struct held[]){ __VA_ARGS__, { 0 } })

static void true_counts_have_no_penalty(void **state)
{
    (void)state;
    assert_int_equal(PENALTY(SCRIPT, 1, { 0 }), 0);
    assert_int_equal(PENALTY(SCRIPT, 1, { 0, "1g.10gb", 6 }), 0);
    assert_int_equal(PENALTY(SCRIPT, 1, { 0, "7g.80gb", 0 }), 0);
    assert_int_equal(PENALTY(SCRIPT, 2, { 0, "3g.40gb", 0 }, { 0, "3g.40gb", 4 }), 0);
}

static void the_smaller_the_slice_that_does_not_fit_the_higher_the_penalty(void **state)
{
    (void)state;
    uint32_t no_7g = PENALTY(SCRIPT, 2, { 0, "3g.40gb", 4 }, { 1, "3g.40gb", 4 });
    uint32_t no_4g = PENALTY(SCRIPT, 1, { 0, "1g.10gb", 0 });
    uint32_t no_3g = PENALTY(SCRIPT, 1, { 0, "1g.10gb", 0 }, { 0, "1g.10gb", 6 });
    uint32_t no_1g = PENALTY(SCRIPT, 1, { 0, "4g.40gb", 0 }, { 0, "2g.20gb", 4 },
                             { 0, "1g.10gb", 6 }); /* a memory unit is left, but no compute slice */
    assert_int_in_range(no_7g, 1, no_4g - 1);
    assert_int_in_range(no_3g, no_4g + 1, no_1g - 1);
    assert_int_in_range(no_1g, 1, SLURM_PENALTY_MAX);
}

static void a_profile_that_is_charged_too_little_is_noticed(void **state)
{
    (void)state;
    const char *cheap = "local units = {\n  [\"3g.40gb\"] = 2,\n}\n";
    assert_int_not_equal(PENALTY(cheap, 1, { 0, "3g.40gb", 0 }, { 0, "3g.40gb", 4 }), 0);
    assert_int_equal(PENALTY(NULL, 1, { 0, "3g.40gb", 0 }, { 0, "3g.40gb", 4 }), SLURM_PENALTY_MAX);
}

static void a_share_must_fit_on_one_gpu(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = { 0 };
    for (int i = 0; i < 2; i++) {
        struct inventory_gpu *gpu = inventory_add(&inv, gpu_model_rtx4090());
        gpu->pool = POOL_SLURM;
        gpu->mode = MODE_SHARED;
    }
    inventory_add_share(&inv.gpus[0], 15 * GIB, &(struct holder){ .kind = HOLDER_LEASE });
    assert_int_equal(slurm_weight_penalty(&inv, SCRIPT), 0);
    inventory_add_share(&inv.gpus[1], 15 * GIB, &(struct holder){ .kind = HOLDER_LEASE });
    assert_int_not_equal(slurm_weight_penalty(&inv, SCRIPT), 0);
}

static void the_room_of_a_shared_gpu_holds_no_slice(void **state)
{
    (void)state;
    const char *all_requests = "local units = {\n  [\"whole\"] = 8,\n}\n";
    AUTO(inventory) struct inventory inv = { 0 };
    inventory_add(&inv, gpu_model_a100_80())->pool = POOL_SLURM;
    inventory_add(&inv, gpu_model_rtx4090())->pool = POOL_SLURM;
    inv.gpus[1].mode = MODE_SHARED;
    assert_int_equal(slurm_weight_penalty(&inv, all_requests), 0);
    gpu_cut(&inv.gpus[0], "7g.80gb", 0, 0)->holder.kind = HOLDER_LEASE;
    assert_int_equal(
        slurm_weight_penalty(&inv, all_requests),
        PENALTY(SCRIPT, 1, { 0, "4g.40gb", 0 }, { 0, "2g.20gb", 4 }, { 0, "1g.10gb", 6 }));
    assert_int_equal(slurm_weight_penalty(&inv, SCRIPT), 0);
}

static void a_node_whose_driver_refuses_slices_is_tried_last(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = { 0 };
    inventory_add(&inv, gpu_model_a100_80())->mig_refused = true;
    assert_int_equal(slurm_weight_penalty(&inv, SCRIPT), 0);
    inv.gpus[0].pool = POOL_SLURM;
    assert_int_equal(slurm_weight_penalty(&inv, SCRIPT), SLURM_PENALTY_MAX);
}

static void the_weight_of_the_site_is_kept(void **state)
{
    (void)state;
    assert_int_equal(slurm_weight_with_penalty(7, 7, 3), 150007);
    assert_int_equal(slurm_weight_with_penalty(7, 150007, 0), 7);
    assert_int_equal(slurm_weight_with_penalty(7, 50, 3), 50);
    assert_int_equal(slurm_weight_with_penalty(9900000, 9950000, 9), 9900000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(true_counts_have_no_penalty),
        cmocka_unit_test(the_smaller_the_slice_that_does_not_fit_the_higher_the_penalty),
        cmocka_unit_test(a_profile_that_is_charged_too_little_is_noticed),
        cmocka_unit_test(a_share_must_fit_on_one_gpu),
        cmocka_unit_test(the_room_of_a_shared_gpu_holds_no_slice),
        cmocka_unit_test(a_node_whose_driver_refuses_slices_is_tried_last),
        cmocka_unit_test(the_weight_of_the_site_is_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
