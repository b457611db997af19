#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/efficiency/auto_size.h"
#include "core/gpu/shared_gpu_capacity.h"
#include "lib/gpu_models.h"

static struct inventory inv;
static struct request asked;

static int reset(void **state)
{
    (void)state;
    inventory_done(&inv);
    inv = (struct inventory){ .gpus = NULL };
    asked = (struct request){ .kind = REQUEST_NOTHING };
    return 0;
}

static struct inventory_gpu *add(struct gpu_model model, enum gpu_mode mode)
{
    struct inventory_gpu *c = inventory_add(&inv, model);
    c->mode = mode;
    return c;
}

static void add_unmanaged(size_t gpu, uint64_t bytes)
{
    inventory_add_share(&inv.gpus[gpu], bytes, &(struct holder){ .kind = HOLDER_UNMANAGED });
}

static void expect(uint32_t peak_gib, uint32_t load, const char *options)
{
    AUTO(text) struct text t = TEXT_INIT;
    auto_size_add_options(
        &t, &inv, &asked,
        (struct gpu_estimate){ .peak_mib = peak_gib * 1024, .load_percent = load });
    assert_string_equal(t.buf, options);
}

static struct request rerun(uint32_t peak_gib)
{
    return auto_size_request(
        &inv, &asked, (struct gpu_estimate){ .peak_mib = peak_gib * 1024, .load_percent = 10 },
        true);
}

static void only_small_and_light_tasks_get_shares(void **state)
{
    (void)state;
    add(gpu_model_rtx4090(), MODE_SHARED);
    expect(5, 25, "--gpu-mem 7G");
    expect(7, 25, "--gpu-mem 11G");
    expect(5, 66, "--gpu-mem 11G");
    expect(5, 67, "--gpus 1");
    expect(15, 25, "--gpus 1");
    expect(5, 0, "--gpus 1");
    expect(0, 0, "--gpus 1");
    assert_int_equal(rerun(5).kind, REQUEST_GPUS);
    asked.dedicated = true;
    expect(5, 25, "--gpus 1");
}

static void gpus_that_cannot_be_divided_stay_whole(void **state)
{
    (void)state;
    add(gpu_model_a100_80(), MODE_WHOLE);
    add(gpu_model_rtx4090(), MODE_AUTO);
    add(gpu_model_rtx4090(), MODE_SHARED)->pool = POOL_OFF;
    struct gpu *exclusive = &add(gpu_model_rtx4090(), MODE_SHARED)->gpu;
    exclusive->known |= KNOWN_COMPUTE_MODE;
    exclusive->settings.compute_mode = 3;
    expect(5, 25, "--gpus 1");
}

static void a_quarantined_gpu_offers_no_share(void **state)
{
    (void)state;
    add(gpu_model_a100_80(), MODE_WHOLE);
    struct inventory_gpu *shared = add(gpu_model_rtx4090(), MODE_SHARED);
    expect(5, 25, "--gpu-mem 7G");
    shared->quarantined = true;
    expect(5, 25, "--gpus 1");
}

static void a_mig_gpu_is_sized_by_its_mode(void **state)
{
    (void)state;
    struct inventory_gpu *c = add(gpu_model_a100_80(), MODE_SHARED);
    expect(5, 25, "--gpu-mem 15G");
    c->mode = MODE_SLICES;
    gpu_turn(c, true);
    expect(0, 0, "--gpus 1 --or-7g");
    expect(5, 10, "--gpu-mem 6G --exact");
    expect(5, 25, "--gpu-mem 6G --gpu-compute 2/7");
    gpu_cut(c, "1g.10gb", 0, 0);
    gpu_cut(c, "3g.40gb", 4, 0);
    c->has_layout = true;
    expect(0, 0, "--gpu-mem 39G");
}

static void a_rerun_takes_no_fixed_slice_while_a_whole_gpu_is_larger(void **state)
{
    (void)state;
    struct inventory_gpu *c = add(gpu_model_a100_80(), MODE_SLICES);
    gpu_turn(c, true);
    gpu_cut(c, "2g.20gb", 0, 0);
    c->has_layout = true;
    struct inventory_gpu *whole = add(gpu_model_rtx4090(), MODE_SHARED);
    expect(0, 0, "--gpu-mem 19G");
    assert_int_equal(rerun(4).kind, REQUEST_GPUS);
    whole->pool = POOL_OFF;
    assert_int_equal(rerun(4).mem_bytes, 19 * GIB);
}

static void the_advised_request_can_use_a_gpu_that_stays_whole(void **state)
{
    (void)state;
    add(gpu_model_a100_80(), MODE_AUTO);
    struct inventory_gpu *whole = add(gpu_model_a100_80(), MODE_WHOLE);
    expect(5, 10, "--gpu-mem 6G");
    whole->pool = POOL_OFF;
    expect(5, 10, "--gpu-mem 6G --exact");
}

static void mixed_models_are_all_used_if_the_task_fits(void **state)
{
    (void)state;
    add(gpu_model_a100_80(), MODE_SHARED);
    add(gpu_model_rtx4090(), MODE_SHARED);
    expect(5, 25, "--gpu-mem 7G");
    expect(30, 25, "--gpu-mem 39G");
    expect(30, 90, "--gpus 1 --gpu-mem 30G");
    assert_int_equal(rerun(7).kind, REQUEST_GPUS);
    assert_int_equal(rerun(7).mem_min_bytes, 0);
    assert_int_equal(rerun(24).mem_min_bytes, 25 * GIB);
    assert_int_equal(rerun(80).mem_min_bytes, 78 * GIB);
    assert_true(auto_size_has_larger(&inv, &asked, 24 * GIB));
    assert_false(auto_size_has_larger(&inv, &asked, 78 * GIB));
    strcpy(asked.gpu, "a100");
    expect(5, 25, "--gpu-mem 15G");
}

static void a_whole_gpu_is_what_unmanaged_processes_leave(void **state)
{
    (void)state;
    add(gpu_model_rtx4090(), MODE_SHARED);
    add(gpu_model_rtx4090(), MODE_SHARED);
    uint64_t key = auto_size_inventory_key(&inv);
    add_unmanaged(0, GIB);
    assert_int_not_equal(auto_size_inventory_key(&inv), key);
    expect(0, 0, "--gpu-mem 22G");
    assert_int_equal(rerun(22).kind, REQUEST_GPUS);
    add_unmanaged(0, 14 * GIB);
    expect(0, 0, "--gpus 1");
    add_unmanaged(1, 2 * GIB);
    expect(0, 0, "--gpu-mem 21G");
    assert_int_equal(rerun(7).kind, REQUEST_GPUS);
    key = auto_size_inventory_key(&inv);
    inv.gpus[1].outside_busy = true;
    assert_int_not_equal(auto_size_inventory_key(&inv), key);
    expect(0, 0, "--gpus 1");
    inv.gpus[1].outside_busy = false;
    add_unmanaged(1, 13 * GIB);
    expect(0, 0, "--gpus 1");
    assert_int_equal(rerun(8).kind, REQUEST_GPUS);
}

static void a_free_gpu_is_used_beside_a_larger_one_with_other_programs(void **state)
{
    (void)state;
    add(gpu_model_of("NVIDIA GeForce RTX 5090", MIG_NONE, 32, 0, 0, NULL, 0), MODE_SHARED);
    add(gpu_model_rtx4090(), MODE_SHARED);
    add_unmanaged(0, 5 * GIB);
    expect(0, 0, "--gpu-mem 23G");
    expect(5, 90, "--gpu-mem 23G");
    expect(24, 90, "--gpu-mem 26G");
}

static void the_estimate_only_rises(void **state)
{
    (void)state;
    const struct gpu *gpu = &add(gpu_model_rtx4090(), MODE_SHARED)->gpu;
    struct allocation whole = allocation_of_gpu(gpu), share = allocation_of_share(gpu, 7 * GIB);
    struct job_exit x = { .gpu_load_known = true, .gpu_load_percent = 25 };
    struct gpu_estimate e =
        auto_size_after_success((struct gpu_estimate){ .peak_mib = 0 }, &whole, &x);
    assert_int_equal(e.load_percent, 0); /* it was never seen on the GPU */
    x.gpu_mem_peak_bytes = 5 * GIB;
    e = auto_size_after_success(e, &whole, &x);
    x.gpu_mem_peak_bytes = GIB;
    x.gpu_load_percent = 90;
    e = auto_size_after_success(e, &share, &x);
    assert_int_equal(e.peak_mib, 5 * 1024);
    assert_int_equal(e.load_percent, 25);
    assert_int_equal(auto_size_after_success(e, &whole, &x).load_percent, 90);
    assert_int_equal(auto_size_after_shortage(e, &share, &x).peak_mib, 7 * 1024);
}

static bool shares_between(uint64_t first_mib, uint64_t last_mib)
{
    struct allocation whole = allocation_of_gpu(&inv.gpus[0].gpu);
    struct job_exit x = { .gpu_mem_peak_bytes = first_mib << 20, .gpu_load_known = true };
    struct gpu_estimate e = { .earlier_measured = true };
    e = auto_size_after_success(e, &whole, &x);
    assert_int_equal(auto_size_request(&inv, &asked, e, false).kind, REQUEST_GPUS);
    x.gpu_mem_peak_bytes = last_mib << 20;
    e = auto_size_after_success(e, &whole, &x);
    e.later_measured = true;
    return auto_size_request(&inv, &asked, e, false).kind == REQUEST_BY_SIZE;
}

static void tasks_share_only_between_peaks_within_the_margin(void **state)
{
    (void)state;
    add(gpu_model_rtx4090(), MODE_SHARED);
    assert_true(shares_between(5120, 5632) && shares_between(5632, 5120));
    assert_false(shares_between(5120, 5633) || shares_between(5633, 5120));
    assert_true(shares_between(512, 513));
}

static bool may_share(struct request a, struct request b)
{
    struct compute_load load = { 0 }, peak = { 0 };
    struct share_terms first = sharing_terms(inv.gpus, &a), second = sharing_terms(inv.gpus, &b);
    compute_load_add(&load, &(struct share_terms){ 0 }); /* an unmanaged process */
    compute_load_add(&load, &first);
    compute_load_peak(&peak, &load);
    return compute_load_conflict(&peak, &second) == COMPUTE_FITS;
}

static void users_are_kept_apart_unless_the_limit_is_enforced(void **state)
{
    (void)state;
    struct inventory_gpu *c = add(gpu_model_rtx4090(), MODE_SHARED);
    const struct request task = { .auto_mem = true, .owner = 1 }, own = { .owner = 1 },
                         other = { .owner = 2 }, unnamed = { .owner = 0 };
    assert_true(may_share(task, task) && may_share(task, own) && may_share(own, task));
    assert_true(may_share(own, other) && may_share(unnamed, unnamed));
    assert_false(may_share(task, other) || may_share(other, task));
    assert_false(may_share(task, unnamed) || may_share(unnamed, task));
    c->shim_available = true;
    assert_true(may_share(task, other));
    c->shim_available = false;
    c->share_limits_enforced = true;
    assert_true(may_share(other, task));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(only_small_and_light_tasks_get_shares, reset),
        cmocka_unit_test_teardown(gpus_that_cannot_be_divided_stay_whole, reset),
        cmocka_unit_test_teardown(a_quarantined_gpu_offers_no_share, reset),
        cmocka_unit_test_teardown(a_mig_gpu_is_sized_by_its_mode, reset),
        cmocka_unit_test_teardown(a_rerun_takes_no_fixed_slice_while_a_whole_gpu_is_larger, reset),
        cmocka_unit_test_teardown(the_advised_request_can_use_a_gpu_that_stays_whole, reset),
        cmocka_unit_test_teardown(mixed_models_are_all_used_if_the_task_fits, reset),
        cmocka_unit_test_teardown(a_whole_gpu_is_what_unmanaged_processes_leave, reset),
        cmocka_unit_test_teardown(a_free_gpu_is_used_beside_a_larger_one_with_other_programs,
                                  reset),
        cmocka_unit_test_teardown(the_estimate_only_rises, reset),
        cmocka_unit_test_teardown(tasks_share_only_between_peaks_within_the_margin, reset),
        cmocka_unit_test_teardown(users_are_kept_apart_unless_the_limit_is_enforced, reset),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
