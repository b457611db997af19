/* Node labels that describe the GPUs, and their ownership. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "kubernetes/device-plugin/labels/feature_labels.h"
#include "base/parse/json_fields.h"
#include "core/proto/gpu_json.h"

/* H100 GPUs: a whole one, one with slices, and one in pool queue. */
#define GPU_MODEL                                                                                  \
    "\"mig_capable\":true,\"mem_total_bytes\":85520809984,\"mem_used_bytes\":0,\"board\":{"        \
    "\"name\":\"NVIDIA H100 80GB "                                                                 \
    "HBM3\",\"cc_major\":9,\"cc_minor\":0,\"profiles\":["                                          \
    "{\"id\":1,\"name\":\"1g.10gb+me\",\"slices\":1,\"mem_bytes\":10468982784,\"sms\":16,"         \
    "\"copy_engines\":1,\"decoders\":1,\"encoders\":0,\"jpegs\":1,\"ofas\":1},"                    \
    "{\"id\":3,\"name\":\"3g.40gb\",\"slices\":3,\"mem_bytes\":42144366592,\"sms\":60,"            \
    "\"copy_engines\":3,\"decoders\":3,\"encoders\":0,\"jpegs\":3,\"ofas\":0}]}"
#define IN_POOL(pool) "\"gpu\":0,\"uuid\":\"GPU-0\",\"mode\":\"auto\",\"pool\":\"" pool "\","
#define SLICE(id, ci, full)                                                                        \
    "{\"profile_id\":" #id ",\"full\":" #full ",\"ci_slices\":" #ci                                \
    ",\"gi\":1,\"start\":0,\"units\":1}"
#define WHOLE "{" IN_POOL("kubernetes") "\"mig_now\":false,\"slices\":[]," GPU_MODEL "}"
#define SLICES SLICE(1, 1, true) "," SLICE(3, 3, true) "," SLICE(3, 1, false)
#define PARTITIONED                                                                                \
    "{" IN_POOL("kubernetes") "\"mig_now\":true,\"slices\":[" SLICES "]," GPU_MODEL "}"
#define OTHER "{" IN_POOL("queue") "\"mig_now\":false,\"slices\":[]," GPU_MODEL "}"
#define SERVER(gpus)                                                                               \
    "{\"driver_version\":\"550.54.15\",\"cuda_version\":\"12.4\",\"cards\":[" gpus "]}"

static json_t *labels_of(const char *json, enum mig_strategy strategy, const struct device *only,
                         const char *machine)
{
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    auto_json json_t *j = json_loads(json, 0, NULL);
    assert_int_equal(inventory_from_json(j, &inv, NULL), 0);
    return feature_labels_of(&inv, strategy, only, machine);
}

static void assert_labels(json_t *take, const char *expected)
{
    auto_json json_t *labels = take;
    const char *name;
    json_t *value;
    AUTO(text) struct text t = TEXT_INIT;
    json_object_foreach(labels, name, value)
        text_addf(&t, "%s=%s\n", name, json_string_value(value));
    assert_string_equal(t.buf, expected);
}

#define VERSIONS                                                                                   \
    "nvidia.com/cuda.driver-version.major=550\n"                                                   \
    "nvidia.com/cuda.driver-version.minor=54\n"                                                    \
    "nvidia.com/cuda.driver-version.revision=15\n"                                                 \
    "nvidia.com/cuda.driver.major=550\n"                                                           \
    "nvidia.com/cuda.driver.minor=54\n"                                                            \
    "nvidia.com/cuda.driver.rev=15\n"                                                              \
    "nvidia.com/cuda.runtime-version.major=12\n"                                                   \
    "nvidia.com/cuda.runtime-version.minor=4\n"                                                    \
    "nvidia.com/cuda.runtime.major=12\n"                                                           \
    "nvidia.com/cuda.runtime.minor=4\n"                                                            \
    "nvidia.com/cuda.driver-version.full=550.54.15\n"                                              \
    "nvidia.com/cuda.runtime-version.full=12.4\n"                                                  \
    "nvidia.com/mig.capable=true\n"                                                                \
    "nvidia.com/mps.capable=false\n"                                                               \
    "nvidia.com/gpu.machine=ProLiant-DL380-Gen11\n"
#define CHIP                                                                                       \
    "nvidia.com/gpu.memory=81559\n"                                                                \
    "nvidia.com/gpu.family=hopper\n"                                                               \
    "nvidia.com/gpu.compute.major=9\n"                                                             \
    "nvidia.com/gpu.compute.minor=0\n"
#define MACHINE "ProLiant DL380 Gen11\n"

static void test_slices_of_each_profile_have_labels(void **state)
{
    (void)state;
    assert_labels(labels_of(SERVER(WHOLE "," PARTITIONED "," OTHER), STRATEGY_MIXED, NULL, MACHINE),
                  VERSIONS
                  "nvidia.com/mig.strategy=mixed\n"
                  "nvidia.com/gpu.product=NVIDIA-H100-80GB-HBM3\n"
                  "nvidia.com/gpu.count=2\n"
                  "nvidia.com/gpu.replicas=1\n"
                  "nvidia.com/gpu.sharing-strategy=none\n" CHIP
                  "nvidia.com/mig-1g.10gb.me.product=NVIDIA-H100-80GB-HBM3-MIG-1g.10gb.me\n"
                  "nvidia.com/mig-1g.10gb.me.count=1\n"
                  "nvidia.com/mig-1g.10gb.me.replicas=1\n"
                  "nvidia.com/mig-1g.10gb.me.sharing-strategy=none\n"
                  "nvidia.com/mig-1g.10gb.me.slices.ci=1\n"
                  "nvidia.com/mig-1g.10gb.me.memory=9984\n"
                  "nvidia.com/mig-1g.10gb.me.multiprocessors=16\n"
                  "nvidia.com/mig-1g.10gb.me.slices.gi=1\n"
                  "nvidia.com/mig-1g.10gb.me.engines.copy=1\n"
                  "nvidia.com/mig-1g.10gb.me.engines.decoder=1\n"
                  "nvidia.com/mig-1g.10gb.me.engines.encoder=0\n"
                  "nvidia.com/mig-1g.10gb.me.engines.jpeg=1\n"
                  "nvidia.com/mig-1g.10gb.me.engines.ofa=1\n"
                  "nvidia.com/mig-3g.40gb.product=NVIDIA-H100-80GB-HBM3-MIG-3g.40gb\n"
                  "nvidia.com/mig-3g.40gb.count=1\n"
                  "nvidia.com/mig-3g.40gb.replicas=1\n"
                  "nvidia.com/mig-3g.40gb.sharing-strategy=none\n"
                  "nvidia.com/mig-3g.40gb.slices.ci=3\n"
                  "nvidia.com/mig-3g.40gb.memory=40192\n"
                  "nvidia.com/mig-3g.40gb.multiprocessors=60\n"
                  "nvidia.com/mig-3g.40gb.slices.gi=3\n"
                  "nvidia.com/mig-3g.40gb.engines.copy=3\n"
                  "nvidia.com/mig-3g.40gb.engines.decoder=3\n"
                  "nvidia.com/mig-3g.40gb.engines.encoder=0\n"
                  "nvidia.com/mig-3g.40gb.engines.jpeg=3\n"
                  "nvidia.com/mig-3g.40gb.engines.ofa=0\n");
}

static void test_single_describes_what_a_gpu_is_there(void **state)
{
    (void)state;
    const struct device slice = { .slice = true, .kind = "3g.40gb" }, whole = { .slice = false };
    assert_labels(labels_of(SERVER(PARTITIONED), STRATEGY_SINGLE, &slice, MACHINE),
                  VERSIONS "nvidia.com/mig.strategy=single\n"
                           "nvidia.com/gpu.product=NVIDIA-H100-80GB-HBM3-MIG-3g.40gb\n"
                           "nvidia.com/gpu.count=1\n"
                           "nvidia.com/gpu.replicas=1\n"
                           "nvidia.com/gpu.sharing-strategy=none\n"
                           "nvidia.com/gpu.memory=40192\n"
                           "nvidia.com/gpu.family=hopper\n"
                           "nvidia.com/gpu.compute.major=9\n"
                           "nvidia.com/gpu.compute.minor=0\n"
                           "nvidia.com/gpu.slices.ci=3\n"
                           "nvidia.com/gpu.multiprocessors=60\n"
                           "nvidia.com/gpu.slices.gi=3\n"
                           "nvidia.com/gpu.engines.copy=3\n"
                           "nvidia.com/gpu.engines.decoder=3\n"
                           "nvidia.com/gpu.engines.encoder=0\n"
                           "nvidia.com/gpu.engines.jpeg=3\n"
                           "nvidia.com/gpu.engines.ofa=0\n");
    auto_json json_t *labels =
        labels_of(SERVER(WHOLE "," WHOLE "," PARTITIONED), STRATEGY_SINGLE, &whole, "");
    assert_string_equal(json_string_value(json_object_get(labels, "nvidia.com/gpu.count")), "2");
}

static void test_unknown_values_have_no_label(void **state)
{
    (void)state;
    assert_labels(
        labels_of("{\"cards\":[{" IN_POOL("kubernetes") "\"board\":{\"name\":\"NVIDIA "
                                                        "RTX 6000 (Ada) / X\"},\"slices\":null}]}",
                  STRATEGY_NONE, NULL, ""),
        "nvidia.com/mig.capable=false\n"
        "nvidia.com/mps.capable=false\n"
        "nvidia.com/gpu.product=NVIDIA-RTX-6000-Ada-X\n"
        "nvidia.com/gpu.count=1\n"
        "nvidia.com/gpu.replicas=1\n"
        "nvidia.com/gpu.sharing-strategy=none\n");
    assert_labels(labels_of(SERVER(OTHER), STRATEGY_MIXED, NULL, MACHINE), "");
}

static void test_each_generation_has_its_name(void **state)
{
    static const struct {
        int major, minor;
        const char *family;
    } cases[] = { { 7, 0, "volta" },        { 7, 5, "turing" },     { 8, 6, "ampere" },
                  { 8, 9, "ada-lovelace" }, { 12, 0, "blackwell" }, { 99, 0, "undefined" } };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        auto_free char *json = text_fmt(
            "{\"cards\":[{" IN_POOL("kubernetes") "\"board\":{\"name\":"
                                                  "\"X\",\"cc_major\":%d,\"cc_minor\":%d}}]}",
            cases[i].major, cases[i].minor);
        auto_json json_t *labels = labels_of(json, STRATEGY_NONE, NULL, "");
        assert_string_equal(json_string_value(json_object_get(labels, "nvidia.com/gpu.family")),
                            cases[i].family);
    }
}

/* ---- the node ---- */

static void assert_patch(const char *labels, const char *notes, const char *wanted,
                         const char *expected)
{
    auto_free char *text = text_fmt("{\"metadata\":{\"resourceVersion\":\"7\",\"labels\":{%s},"
                                    "\"annotations\":{%s}}}",
                                    labels, notes);
    auto_free char *want = text_fmt("{%s}", wanted);
    auto_json json_t *node = json_loads(text, 0, NULL), *all = json_loads(want, 0, NULL);
    assert_non_null(node);
    assert_non_null(all);
    auto_json json_t *patch = feature_labels_patch(node, all);
    auto_free char *said =
        patch ? json_dumps(json_object_get(patch, "metadata"), JSON_COMPACT) : text_dup("");
    assert_string_equal(said, expected);
}

#define COUNT(n) "\"nvidia.com/gpu.count\":\"" n "\""
#define FAMILY "\"nvidia.com/gpu.family\":\"hopper\""
#define NOTED(text) "\"gpu.divvy/feature-labels\":\"" text "\""
#define NFD(text) "\"nfd.node.kubernetes.io/feature-labels\":\"cpu-model.id," text "\""

static void test_labels_follow_the_gpus(void **state)
{
    (void)state;
    assert_patch("\"color\":\"red\"", "", COUNT("2") "," FAMILY,
                 "{\"resourceVersion\":\"7\",\"labels\":{" COUNT(
                     "2") "," FAMILY
                          "},\"annotations\":{" NOTED("gpu.count=2,gpu.family=hopper") "}}");
    assert_patch(COUNT("2") "," FAMILY, NOTED("gpu.count=2,gpu.family=hopper"),
                 COUNT("2") "," FAMILY, "");
    assert_patch(COUNT("2") "," FAMILY, NOTED("gpu.count=2,gpu.family=hopper"), COUNT("1"),
                 "{\"resourceVersion\":\"7\",\"labels\":{\"nvidia.com/gpu.family\":null," COUNT(
                     "1") "},\"annotations\":{" NOTED("gpu.count=1") "}}");
    assert_patch(COUNT("2"), NOTED("gpu.count=2"), "",
                 "{\"resourceVersion\":\"7\",\"labels\":{\"nvidia.com/gpu.count\":null},"
                 "\"annotations\":{\"gpu.divvy/feature-labels\":null}}");
}

static void test_labels_of_others_stay(void **state)
{
    (void)state;
    assert_patch(COUNT("8"), "", COUNT("2"), "");
    assert_patch(COUNT("8"), NOTED("gpu.count=2"), COUNT("1"),
                 "{\"resourceVersion\":\"7\",\"labels\":{},"
                 "\"annotations\":{\"gpu.divvy/feature-labels\":null}}");
    assert_patch(COUNT("8"), NOTED("gpu.count=2"), "",
                 "{\"resourceVersion\":\"7\",\"labels\":{},"
                 "\"annotations\":{\"gpu.divvy/feature-labels\":null}}");
}

/*
 * Its labels stay even if they have the values that Divvy wrote; those that only Divvy wrote are
 * removed.
 */
static void test_gpu_feature_discovery_has_the_node_for_itself(void **state)
{
    (void)state;
    assert_patch(COUNT("2"), NFD("nvidia.com/gpu.count"), COUNT("2") "," FAMILY, "");
    assert_patch(COUNT("2") "," FAMILY,
                 NFD("nvidia.com/gpu.count") "," NOTED("gpu.count=2,gpu.family=hopper"),
                 COUNT("2") "," FAMILY,
                 "{\"resourceVersion\":\"7\",\"labels\":{\"nvidia.com/gpu.family\":null},"
                 "\"annotations\":{\"gpu.divvy/feature-labels\":null}}");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_slices_of_each_profile_have_labels),
        cmocka_unit_test(test_single_describes_what_a_gpu_is_there),
        cmocka_unit_test(test_unknown_values_have_no_label),
        cmocka_unit_test(test_each_generation_has_its_name),
        cmocka_unit_test(test_labels_follow_the_gpus),
        cmocka_unit_test(test_labels_of_others_stay),
        cmocka_unit_test(test_gpu_feature_discovery_has_the_node_for_itself),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
