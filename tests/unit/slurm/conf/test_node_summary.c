/* What a node's summary offers, and what it withholds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "core/gpu/shared_gpu_capacity.h"
#include "core/proto/gpu_json.h"
#include "lib/gpu_models.h"
#include "slurm/conf/node_summary.h"

static struct inventory_gpu *add_gpu(struct inventory *inv, enum gpu_mode mode)
{
    struct inventory_gpu *gpu = inventory_add(inv, gpu_model_a100_80());
    gpu->pool = POOL_SLURM;
    gpu->mode = mode;
    gpu->gpu.mig_now = gpu->gpu.mig_pending = mode == MODE_SLICES;
    return gpu;
}

static void assert_offers(const struct inventory *inv, bool all_requests, const char *expected)
{
    AUTO(text) struct text t = TEXT_INIT;
    auto_free char *extra = slurm_summary_write(inv, NULL, all_requests, true);
    auto_json json_t *json = slurm_summary_read(extra);
    json_t *list = json_object_get(json_array_get(json_object_get(json, "cards"), 0), "free");
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *one = json_array_get(list, i);
        const char *profile = json_get_text(one, "profile"), *kind = json_get_text(one, "kind");
        text_addf(&t, "%s%s", i ? " " : "", profile ? profile : kind);
        if (text_same(kind, "share"))
            text_addf(&t, ":%lld", json_get_integer(one, "mem_bytes") >> 20);
    }
    assert_string_equal(t.buf, expected);
}

static void an_idle_gpu_offers_what_the_site_can_request(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = { 0 };
    struct inventory_gpu *gpu = add_gpu(&inv, MODE_AUTO);
    assert_offers(&inv, true, "gpu");
    assert_offers(&inv, false, "7g.80gb");
    gpu->mode = MODE_WHOLE;
    assert_offers(&inv, true, "");
    gpu->mode = MODE_SHARED;
    assert_offers(&inv, true, "gpu");
    assert_offers(&inv, false, "");
    gpu->pool = POOL_QUEUE;
    assert_offers(&inv, true, "");
}

static void the_largest_slices_are_free_unless_they_cannot_be_created(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = { 0 };
    struct inventory_gpu *gpu = add_gpu(&inv, MODE_SLICES);
    gpu_cut(gpu, "2g.20gb", 4, 0)->holder.kind = HOLDER_LEASE;
    assert_offers(&inv, true, "4g.40gb 1g.20gb");
    gpu->reconfig_paused = true;
    assert_offers(&inv, true, "");
}

static void a_shared_gpu_offers_whole_gib(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = { 0 };
    struct inventory_gpu *gpu = add_gpu(&inv, MODE_SHARED);
    gpu->shares = mem_new(sizeof *gpu->shares);
    gpu->share_count = 1;
    gpu->shares->holder.kind = HOLDER_LEASE;
    gpu->shares->mem_bytes = sharing_capacity_bytes(&gpu->gpu) - (1500u << 20);
    assert_offers(&inv, true, "share:1024");
    gpu->shares->mem_bytes += 1u << 30;
    assert_offers(&inv, true, "");
}

static void problems_are_shown_without_their_text(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = { 0 }, shown = { 0 };
    struct inventory_gpu *gpu = add_gpu(&inv, MODE_AUTO);
    text_fit(gpu->in_the_way, sizeof gpu->in_the_way, "alice has it open");
    text_fit(gpu->reserved, sizeof gpu->reserved, "for alice");
    gpu->gpu.known |= KNOWN_PROCESSES;
    auto_free char *extra = slurm_summary_write(&inv, NULL, true, true);
    auto_json json_t *json = slurm_summary_read(extra);
    assert_null(strstr(extra, "alice"));
    assert_int_equal(inventory_from_json(json, &shown, NULL), 0);
    assert_string_equal(shown.gpus[0].in_the_way, "see the node");
    assert_string_equal(shown.gpus[0].reserved, "see the node");
    assert_true(shown.gpus[0].gpu.known & KNOWN_PROCESSES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_idle_gpu_offers_what_the_site_can_request),
        cmocka_unit_test(the_largest_slices_are_free_unless_they_cannot_be_created),
        cmocka_unit_test(a_shared_gpu_offers_whole_gib),
        cmocka_unit_test(problems_are_shown_without_their_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
