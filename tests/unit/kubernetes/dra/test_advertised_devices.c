/*
 * DRA offers: the counters admit exactly the slices that can coexist, and nothing unavailable is
 * offered.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "lib/assert_range.h"
#include "lib/gpu_models.h"
#include "config/gpu_model_file.h"
#include "kubernetes/dra/resource_slices.h"
#include "core/plan/mig_occupancy.h"

static const struct offer_rules all = { .counters = true, .taints = true };

static struct inventory_gpu *gpu_in(struct inventory *inv, struct gpu_model b)
{
    struct inventory_gpu *c = inventory_add(inv, b);
    c->pool = POOL_KUBERNETES;
    return c;
}

static const struct offer *offered(const struct offers *o, const char *name)
{
    for (uint32_t i = 0; i < o->count; i++)
        if (strcmp(o->list[i].name, name) == 0)
            return &o->list[i];
    return NULL;
}

/* ---- counters ---- */

struct walk {
    const struct inventory_gpu *gpu;
    const struct offers *offers;
    uint32_t left[COUNTERS_MAX];
    uint64_t left_bytes;
    size_t sets;
};

static bool counters_admit(const struct walk *w, const struct offer *o)
{
    for (uint32_t i = 0; i < w->offers->counter_count; i++)
        if (offer_counter_usage(w->gpu, o, i) > w->left[i])
            return false;
    return o->mem_bytes <= w->left_bytes;
}

static void take(struct walk *w, const struct offer *o, bool back)
{
    w->left_bytes += back ? o->mem_bytes : 0 - o->mem_bytes;
    for (uint32_t i = 0; i < w->offers->counter_count; i++)
        w->left[i] +=
            back ? offer_counter_usage(w->gpu, o, i) : 0 - offer_counter_usage(w->gpu, o, i);
}

/*
 * Visits each of the planner's sets once, and checks that the counters admit the same further
 * slices.
 */
static void walk(struct walk *w, const struct occupancy *o, uint32_t from)
{
    const struct gpu_model *b = &w->gpu->gpu.gpu_model;
    w->sets++;
    for (uint32_t i = 0; i < w->offers->count; i++) {
        const struct offer *next = &w->offers->list[i];
        bool fits = next->profile ? occupancy_fits(o, b, next->profile, next->start) : !o->units;
        if (fits != counters_admit(w, next))
            fail_msg("%s: %s after %#x", b->name, next->name, o->units);
        if (!fits || !next->profile || next->start < from)
            continue;
        struct occupancy with = *o;
        occupancy_add(&with, b, next->profile, next->start);
        take(w, next, false);
        walk(w, &with, next->start + 1);
        take(w, next, true);
    }
}

static void test_the_counters_admit_what_the_planner_does_on_every_gpu_model(void **state)
{
    AUTO(field_strings) struct field_strings keys = { 0 };
    size_t cut = 0;
    (void)state;
    assert_int_equal(gpu_model_keys(&keys, NULL), 0);
    for (size_t i = 0; i < keys.count; i++) {
        AUTO(inventory) struct inventory inv = { 0 };
        struct offers o;
        struct occupancy nothing = { 0 };
        auto_free struct gpu_model *b = mem_new(sizeof *b);
        assert_int_equal(gpu_model_find(keys.words[i], b, NULL), 0);
        struct walk w = { .gpu = gpu_in(&inv, *b), .offers = &o };
        offers_of_gpu(w.gpu, &all, &o);
        size_t places = 1;
        for (uint32_t k = 0; k < b->profile_count; k++)
            places += b->profiles[k].start_count;
        assert_int_equal(o.count, places);
        for (uint32_t k = 0; k < o.counter_count; k++)
            w.left[k] = o.counters[k].total;
        if (!b->profile_count)
            continue;
        w.left_bytes = o.mem_bytes;
        assert_int_equal(o.mem_bytes, b->mem_bytes);
        walk(&w, &nothing, 0);
        inv.gpus[0].gpu.mem_total_bytes /= 2; /* less than its slices add up to */
        offers_of_gpu(w.gpu, &all, &o);
        w.left_bytes = o.mem_bytes;
        w.sets = 0;
        walk(&w, &nothing, 0);
        assert_true(w.sets > 10);
        cut++;
    }
    assert_true(cut >= 13);
}

static void test_an_a100_has_compute_memory_and_engines(void **state)
{
    AUTO(inventory) struct inventory inv = { 0 };
    struct offers o;
    const struct inventory_gpu *c = gpu_in(&inv, gpu_model_a100_80());
    (void)state;
    offers_of_gpu(c, &all, &o);
    assert_int_equal(o.count, 26);
    assert_int_equal(o.counter_count, 12);
    assert_string_equal(o.counters[7].name, "memory-7");
    assert_string_equal(o.counters[8].name, "compute");
    assert_int_equal(o.counters[8].total, 7);
    const struct offer *two = offered(&o, "2g-20gb-4");
    assert_non_null(two);
    assert_int_equal(offer_counter_usage(c, two, 3), 0);
    assert_int_equal(offer_counter_usage(c, two, 4), 1);
    assert_int_equal(offer_counter_usage(c, two, 5), 1);
    assert_int_equal(offer_counter_usage(c, two, 8), 2);
    assert_int_equal(offer_counter_usage(c, offered(&o, "card"), 8), 7);
}

/*
 * The scheduler takes the first fit, so a small slice must not block the only placement of a large
 * one.
 */
static void test_placements_that_leave_the_most_room_come_first(void **state)
{
    static const char *const first[][2] = { { "1g-10gb-6", "1g-10gb-4" },
                                            { "2g-20gb-4", "2g-20gb-0" },
                                            { "3g-40gb-4", "3g-40gb-0" } };
    AUTO(inventory) struct inventory inv = { 0 };
    struct offers o;
    (void)state;
    offers_of_gpu(gpu_in(&inv, gpu_model_a100_80()), &all, &o);
    for (size_t i = 0; i < sizeof first / sizeof *first; i++) {
        const struct offer *one = offered(&o, first[i][0]);
        assert_non_null(one);
        assert_string_equal(one[1].name, first[i][1]);
        assert_true(one == o.list || one[-1].profile != one->profile);
    }
}

/* ---- fixed slices ---- */

static void test_fixed_slices_reduce_the_counters(void **state)
{
    AUTO(inventory) struct inventory inv = { 0 };
    struct offers o;
    struct inventory_gpu *c = gpu_in(&inv, gpu_model_a100_80());
    (void)state;
    gpu_cut(c, "1g.10gb", 0, 0)->adopted = true;
    gpu_cut(c, "2g.20gb", 2, 41);
    (void)gpu_cut(c, "1g.10gb", 6, 0);
    offers_of_gpu(c, &all, &o);
    assert_true(offered(&o, "1g-10gb-0")->stays);
    assert_int_equal(offer_counter_usage(c, offered(&o, "1g-10gb-0"), 0), 0);
    assert_null(offered(&o, "1g-20gb-0"));
    assert_null(offered(&o, "2g-20gb-2"));
    assert_null(offered(&o, "card"));
    assert_false(offered(&o, "1g-10gb-6")->stays);
    assert_non_null(offered(&o, "3g-40gb-4"));
    assert_int_equal(o.counters[0].total, 0);
    assert_int_equal(o.counters[1].total, 1);
    assert_int_equal(o.counters[8].total, 4);
}

static void test_without_counters_only_what_exists_is_offered(void **state)
{
    AUTO(inventory) struct inventory inv = { 0 };
    struct offers o;
    static const struct offer_rules none = { .taints = true };
    (void)state;
    offers_of_gpu(gpu_in(&inv, gpu_model_a100_80()), &none, &o);
    assert_int_equal(o.count, 1);
    assert_string_equal(o.list[0].name, "card");
    struct inventory_gpu *c = &inv.gpus[0];
    (void)gpu_cut(c, "1g.10gb", 0, 0);
    (void)gpu_cut(c, "2g.20gb", 2, 0);
    offers_of_gpu(c, &none, &o);
    assert_int_equal(o.count, 2);
    assert_int_equal(o.counter_count, 0);
    assert_int_equal(o.mem_bytes, 0);
    assert_non_null(offered(&o, "1g-10gb-0"));
    assert_non_null(offered(&o, "2g-20gb-2"));
}

static void test_a_layout_is_offered_as_it_is(void **state)
{
    AUTO(inventory) struct inventory inv = { 0 };
    struct offers o;
    struct inventory_gpu *c = gpu_in(&inv, gpu_model_a100_80());
    (void)state;
    c->has_layout = true;
    (void)gpu_cut(c, "3g.40gb", 4, 0);
    offers_of_gpu(c, &all, &o);
    assert_int_equal(o.count, 1);
    assert_string_equal(o.list[0].name, "3g-40gb-4");
}

/* ---- claims and unhealthy devices ---- */

static void test_a_claimed_device_stays_offered(void **state)
{
    AUTO(inventory) struct inventory inv = { 0 };
    struct offers o;
    const uint64_t leases[] = { 7 };
    struct offer_rules rules = { .leases = leases, .lease_count = 1 };
    struct inventory_gpu *c = gpu_in(&inv, gpu_model_a100_80());
    (void)state;
    gpu_cut(c, "2g.20gb", 2, 0)->holder = (struct holder){ .kind = HOLDER_LEASE, .lease_id = 7 };
    (void)gpu_cut(c, "1g.10gb", 6, 0);
    c->pool = POOL_QUEUE;
    c->health.state = HEALTH_LOST;
    offers_of_gpu(c, &rules, &o);
    assert_int_equal(o.count, 1);
    assert_string_equal(o.list[0].name, "2g-20gb-2");
    assert_true(o.list[0].held);
    assert_int_equal(o.list[0].state, OFFER_UNHEALTHY);
    rules.counters = true;
    offers_of_gpu(c, &rules, &o);
    assert_int_equal(o.count, 1);
    assert_int_equal(offer_counter_usage(c, &o.list[0], 2), 1);
}

static void test_an_unhealthy_slice_taints_overlapping_offers(void **state)
{
    AUTO(inventory) struct inventory inv = { 0 };
    struct offers o;
    struct inventory_gpu *c = gpu_in(&inv, gpu_model_a100_80());
    struct offer_rules rules = all;
    (void)state;
    gpu_cut(c, "1g.10gb", 5, 0)->health.state = HEALTH_SICK;
    offers_of_gpu(c, &rules, &o);
    assert_int_equal(offered(&o, "1g-10gb-5")->state, OFFER_UNHEALTHY);
    assert_int_equal(offered(&o, "3g-40gb-4")->state, OFFER_UNHEALTHY);
    assert_int_equal(offered(&o, "card")->state, OFFER_UNHEALTHY);
    assert_int_equal(offered(&o, "3g-40gb-0")->state, OFFER_HEALTHY);
    rules.taints = false;
    offers_of_gpu(c, &rules, &o);
    assert_null(offered(&o, "1g-10gb-5"));
    assert_non_null(offered(&o, "1g-10gb-6"));
}

static void test_closed_offers_accept_no_pods(void **state)
{
    AUTO(inventory) struct inventory inv = { 0 };
    struct offers o;
    const uint64_t leases[] = { 7 };
    struct offer_rules rules = {
        .counters = true, .taints = true, .closed = true, .leases = leases, .lease_count = 1
    };
    struct inventory_gpu *c = gpu_in(&inv, gpu_model_a100_80());
    (void)state;
    gpu_cut(c, "2g.20gb", 2, 41)->holder = (struct holder){ .kind = HOLDER_LEASE, .lease_id = 7 };
    offers_of_gpu(c, &rules, &o);
    assert_int_equal(o.count, 26);
    for (uint32_t i = 0; i < o.count; i++)
        assert_int_equal(o.list[i].state, OFFER_CLOSED);
    /* without taints they would look healthy, so only held devices are offered */
    rules.taints = false;
    offers_of_gpu(c, &rules, &o);
    assert_int_equal(o.count, 1);
    assert_string_equal(o.list[0].name, "2g-20gb-2");
}

/* ---- names ---- */

static void test_each_offer_has_a_name_that_is_found_again(void **state)
{
    AUTO(field_strings) struct field_strings keys = { 0 };
    (void)state;
    assert_int_equal(gpu_model_keys(&keys, NULL), 0);
    for (size_t i = 0; i < keys.count; i++) {
        AUTO(inventory) struct inventory inv = { 0 };
        struct offers o;
        auto_free struct gpu_model *b = mem_new(sizeof *b);
        assert_int_equal(gpu_model_find(keys.words[i], b, NULL), 0);
        const struct inventory_gpu *c = gpu_in(&inv, *b);
        offers_of_gpu(c, &all, &o);
        for (uint32_t k = 0; k < o.count; k++) {
            const struct profile *p = o.list[k].profile;
            AUTO(text) struct text part = TEXT_INIT;
            auto_free char *want =
                p ? text_fmt("gpu0/%s@%u", p->name, o.list[k].start) : text_dup("gpu0");
            assert_int_equal(strspn(o.list[k].name, "abcdefghijklmnopqrstuvwxyz0123456789-"),
                             strlen(o.list[k].name));
            struct allocation found;
            assert_int_equal(offer_find(c, o.list[k].name, &found, NULL), 0);
            allocation_add_text(&part, &found);
            assert_string_equal(part.buf, want);
        }
    }
}

static void test_an_unknown_name_is_refused(void **state)
{
    AUTO(inventory) struct inventory inv = { 0 };
    struct allocation part;
    struct err e = ERR_INIT;
    (void)state;
    assert_int_equal(offer_find(gpu_in(&inv, gpu_model_a30()), "1g-10gb-0", &part, &e), -ENOENT);
    assert_string_equal(e.text, "gpu0 has no slice 1g-10gb-0");
}

/* ---- objects ---- */

static json_t *objects_of(const struct inventory_gpu *c, bool apart)
{
    struct offers o;
    const struct resource_slices_format form = { .node = "n1", .node_uid = "u-1", .apart = apart };
    json_t *list = json_array();
    offers_of_gpu(c, &all, &o);
    resource_slices_of_gpu(c, &o, &form, list);
    return list;
}

static char *at(json_t *j, const char *const *path)
{
    for (; *path; path++)
        j = json_is_array(j) ? json_array_get(j, (size_t)strtoul(*path, NULL, 10))
                             : json_object_get(j, *path);
    return j ? json_dumps(j, JSON_COMPACT | JSON_ENCODE_ANY | JSON_SORT_KEYS) : text_dup("");
}

#define assert_at(j, want, ...)                                                                    \
    do {                                                                                           \
        auto_free char *got_ = at(j, (const char *const[]){ __VA_ARGS__, NULL });                  \
        assert_string_equal(got_, want);                                                           \
    } while (0)

static void test_a_gpu_is_one_object_with_counters_and_devices(void **state)
{
    AUTO(inventory) struct inventory inv = { 0 };
    struct inventory_gpu *c = gpu_in(&inv, gpu_model_a30());
    (void)state;
    gpu_cut(c, "1g.6gb", 3, 0)->health.state = HEALTH_SICK;
    auto_json json_t *list = objects_of(c, false);
    assert_int_equal(json_array_size(list), 1);
    json_t *o = json_array_get(list, 0);
    assert_at(o, "\"n1/gpu-00000000-0000-0000-0000-000000000000\"", "spec", "pool", "name");
    assert_at(o, "\"n1-gpu-00000000-0000-0000-0000-000000000000-devices\"", "metadata", "name");
    assert_at(o, "\"u-1\"", "metadata", "ownerReferences", "0", "uid");
    assert_at(o, "\"4\"", "spec", "sharedCounters", "0", "counters", "compute", "value");
    assert_at(o, "\"1g-6gb-3\"", "spec", "devices", "3", "name");
    assert_at(o, "[{\"effect\":\"NoSchedule\",\"key\":\"gpu.divvy/health\",\"value\":\"sick\"}]",
              "spec", "devices", "3", "taints");
    assert_at(o, "\"5952Mi\"", "spec", "devices", "3", "capacity", "memory", "value");
    /* A selector fails on a missing key. */
    assert_at(o, "\"0\"", "spec", "devices", "3", "capacity", "encoders", "value");
}

static void test_counters_can_have_their_own_object(void **state)
{
    AUTO(inventory) struct inventory inv = { 0 };
    (void)state;
    auto_json json_t *list = objects_of(gpu_in(&inv, gpu_model_a30()), true);
    assert_int_equal(json_array_size(list), 2);
    assert_at(list, "2", "0", "spec", "pool", "resourceSliceCount");
    assert_at(list, "", "0", "spec", "devices");
    assert_at(list, "", "1", "spec", "sharedCounters");
    assert_true(resource_slices_have_counters(json_array_get(list, 1)));
}

/* Returns how many counters the devices consume together. */
static size_t assert_memory_is_charged(const struct inventory_gpu *c)
{
    auto_json json_t *list = objects_of(c, true);
    json_t *shared = NULL, *devices = NULL, *device, *used = NULL, *size = NULL;
    size_t i, count = 0;
    assert_int_equal(json_unpack(list, "[{s:{s:[{s:o}]}},{s:{s:o}}]", "spec", "sharedCounters",
                                 "counters", &shared, "spec", "devices", &devices),
                     0);
    assert_non_null(json_object_get(shared, "memory"));
    assert_int_in_range(json_object_size(shared), 1, 32);
    json_array_foreach(devices, i, device)
    {
        assert_int_equal(json_unpack(device, "{s:[{s:o}],s:{s:o}}", "consumesCounters", "counters",
                                     &used, "capacity", "memory", &size),
                         0);
        assert_true(json_equal(json_object_get(used, "memory"), size));
        count += json_object_size(used);
    }
    return count;
}

static void test_every_device_consumes_its_size_of_the_memory_counter(void **state)
{
    AUTO(field_strings) struct field_strings keys = { 0 };
    AUTO(inventory) struct inventory fixed = { 0 };
    (void)state;
    assert_int_equal(gpu_model_keys(&keys, NULL), 0);
    for (size_t i = 0; i < keys.count; i++) {
        AUTO(inventory) struct inventory inv = { 0 };
        auto_free struct gpu_model *b = mem_new(sizeof *b);
        assert_int_equal(gpu_model_find(keys.words[i], b, NULL), 0);
        /* the limit of Kubernetes 1.34 */
        assert_int_in_range(assert_memory_is_charged(gpu_in(&inv, *b)), 1, 1024);
    }
    struct inventory_gpu *c = gpu_in(&fixed, gpu_model_a100_80());
    c->has_layout = true;
    (void)gpu_cut(c, "3g.40gb", 4, 0);
    (void)gpu_cut(c, "1g.10gb", 0, 0);
    assert_int_equal(assert_memory_is_charged(c), 2);
}

static void test_the_checksum_detects_changes(void **state)
{
    AUTO(inventory) struct inventory inv = { 0 };
    struct inventory_gpu *c = gpu_in(&inv, gpu_model_a30());
    (void)state;
    auto_json json_t *before = objects_of(c, false), *same = objects_of(c, false);
    json_t *kept = json_array_get(same, 0);
    (void)json_object_del(json_object_get(kept, "spec"), "sharedCounters"); /* as a server may */
    assert_true(resource_slices_equal(json_array_get(before, 0), kept));
    c->health.state = HEALTH_SICK;
    auto_json json_t *after = objects_of(c, false);
    assert_false(resource_slices_equal(json_array_get(before, 0), json_array_get(after, 0)));
}

static void test_a_sample_has_all_that_may_be_dropped(void **state)
{
    (void)state;
    for (int apart = 0; apart < 2; apart++) {
        const struct resource_slices_format form = { .node = "n1", .node_uid = "", .apart = apart };
        auto_json json_t *sample = resource_slices_sample(&form);
        assert_true(resource_slices_have_counters(sample));
        assert_true(resource_slices_have_taints(sample));
        (void)json_object_clear(json_object_get(sample, "spec"));
        assert_false(resource_slices_have_counters(sample));
        assert_false(resource_slices_have_taints(sample));
    }
}

static void test_each_profile_has_a_class_with_nvidias_name(void **state)
{
    const struct gpu_model a30 = gpu_model_a30(), a100 = gpu_model_a100_80();
    (void)state;
    auto_json json_t *list = json_array();
    device_classes_add(&a30, list);
    device_classes_add(&a100, list);
    device_classes_add(&a30, list);
    assert_int_equal(json_array_size(list), 1 + 5 + 7);
    assert_at(list, "\"nvidia.com/gpu\"", "0", "spec", "extendedResourceName");
    assert_at(list, "\"nvidia.com/mig-1g.6gb.me\"", "2", "spec", "extendedResourceName");
    assert_at(list, "\"divvy-mig-1g.6gb.me\"", "2", "metadata", "name");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_counters_admit_what_the_planner_does_on_every_gpu_model),
        cmocka_unit_test(test_an_a100_has_compute_memory_and_engines),
        cmocka_unit_test(test_placements_that_leave_the_most_room_come_first),
        cmocka_unit_test(test_fixed_slices_reduce_the_counters),
        cmocka_unit_test(test_without_counters_only_what_exists_is_offered),
        cmocka_unit_test(test_a_layout_is_offered_as_it_is),
        cmocka_unit_test(test_a_claimed_device_stays_offered),
        cmocka_unit_test(test_an_unhealthy_slice_taints_overlapping_offers),
        cmocka_unit_test(test_closed_offers_accept_no_pods),
        cmocka_unit_test(test_each_offer_has_a_name_that_is_found_again),
        cmocka_unit_test(test_an_unknown_name_is_refused),
        cmocka_unit_test(test_a_gpu_is_one_object_with_counters_and_devices),
        cmocka_unit_test(test_counters_can_have_their_own_object),
        cmocka_unit_test(test_every_device_consumes_its_size_of_the_memory_counter),
        cmocka_unit_test(test_the_checksum_detects_changes),
        cmocka_unit_test(test_a_sample_has_all_that_may_be_dropped),
        cmocka_unit_test(test_each_profile_has_a_class_with_nvidias_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
