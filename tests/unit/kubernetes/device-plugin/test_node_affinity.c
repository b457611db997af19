/* Node selectors, node affinity, taints and tolerations. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "kubernetes/device-plugin/node_affinity.h"
#include "base/parse/json_fields.h"

#define TERMS(expressions)                                                                         \
    "{\"affinity\":{\"nodeAffinity\":{\"requiredDuringSchedulingIgnoredDuringExecution\":"         \
    "{\"nodeSelectorTerms\":[" expressions "]}}}}"
#define LABEL(how, values)                                                                         \
    TERMS("{\"matchExpressions\":[{\"key\":\"nvidia.com/gpu.memory\",\"operator\":\"" how          \
          "\",\"values\":[" values "]}]}")

static bool fits(const char *pod, const char *node)
{
    auto_json json_t *spec = json_loads(pod, 0, NULL), *there = json_loads(node, 0, NULL);
    assert_non_null(spec);
    assert_non_null(there);
    auto_json json_t *kept = node_affinity_extract(spec);
    assert_int_equal(node_affinity_matches(kept, there), node_affinity_matches(spec, there));
    return node_affinity_matches(kept, there);
}

static void test_a_pod_selects_nodes(void **state)
{
    static const char node[] = "{\"metadata\":{\"name\":\"n1\",\"labels\":"
                               "{\"zone\":\"a\",\"nvidia.com/gpu.memory\":\"81920\"}}}";
    static const struct {
        const char *pod;
        bool fits;
    } cases[] = {
        { "{\"containers\":[]}", true },
        { "{\"nodeSelector\":{\"zone\":\"a\"}}", true },
        { "{\"nodeSelector\":{\"zone\":\"a\",\"disk\":\"ssd\"}}", false },
        { "{\"nodeSelector\":{\"zone\":\"b\"}}", false },
        { LABEL("In", "\"40960\",\"81920\""), true },
        { LABEL("In", "\"40960\""), false },
        { LABEL("NotIn", "\"81920\""), false },
        { LABEL("Exists", ""), true },
        { LABEL("DoesNotExist", ""), false },
        { LABEL("Gt", "\"40960\""), true },
        { LABEL("Lt", "\"40960\""), false },
        { TERMS("{\"matchExpressions\":[{\"key\":\"disk\",\"operator\":\"NotIn\","
                "\"values\":[\"ssd\"]}]}"),
          true },
        { TERMS("{\"matchExpressions\":[{\"key\":\"disk\",\"operator\":\"Exists\"}]},"
                "{\"matchFields\":[{\"key\":\"metadata.name\",\"operator\":\"In\","
                "\"values\":[\"n1\"]}]}"),
          true },
        { TERMS("{}"), false },
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_int_equal(fits(cases[i].pod, node), cases[i].fits);
}

static void test_taints_need_tolerations(void **state)
{
    static const char tainted[] = "{\"spec\":{\"taints\":[{\"key\":\"soft\",\"effect\":"
                                  "\"PreferNoSchedule\"},{\"key\":\"gpu\",\"value\":\"yes\","
                                  "\"effect\":\"NoSchedule\"}]}}";
    static const char cordoned[] = "{\"spec\":{\"unschedulable\":true}}";
    static const struct {
        const char *node, *tolerations;
        bool fits;
    } cases[] = {
        { "{}", "", true },
        { tainted, "", false },
        { tainted, "{\"key\":\"gpu\",\"operator\":\"Exists\"}", true },
        { tainted, "{\"operator\":\"Exists\"}", true },
        { tainted, "{\"key\":\"gpu\",\"value\":\"yes\"}", true },
        { tainted, "{\"key\":\"gpu\",\"value\":\"no\"}", false },
        { tainted, "{\"key\":\"gpu\",\"operator\":\"Exists\",\"effect\":\"NoExecute\"}", false },
        { cordoned, "", false },
        { cordoned, "{\"key\":\"node.kubernetes.io/unschedulable\",\"operator\":\"Exists\"}",
          true },
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        auto_free char *pod = text_fmt("{\"tolerations\":[%s]}", cases[i].tolerations);
        assert_int_equal(fits(pod, cases[i].node), cases[i].fits);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_pod_selects_nodes),
        cmocka_unit_test(test_taints_need_tolerations),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
