/* The rule about pending pods that request a device which no node of the cluster has. */
#include <string.h>

#include "base/cleanup.h"
#include "base/parse/json_fields.h"
#include "doctor/kubernetes/rule_helpers.h"

/* kubectl prints a container's limits as map[cpu:1 nvidia.com/gpu:1], with commas between maps. */
#define SEPARATORS " ,[]"

/* The next GPU resource in the line whose count is not 0, or NULL. Changes the line. */
static const char *next_resource(char **rest)
{
    for (char *word; (word = strtok_r(NULL, SEPARATORS, rest));) {
        const char *name = strsep(&word, ":");
        if (word && kubelet_is_gpu_resource(name) && !text_same(word, "0"))
            return name;
    }
    return NULL;
}

/* Sets a key for each resource: in `offered` for a node, and in `wanted` with its first pod. */
static void read_line(char *line, json_t *offered, json_t *wanted)
{
    char *rest = NULL;
    const char *kind = strtok_r(line, " ", &rest), *name;
    while (text_same(kind, "Node") && (name = next_resource(&rest)))
        json_put_bool(offered, name, true);
    if (!text_same(kind, "Pod"))
        return;
    const char *namespace = strtok_r(NULL, " ", &rest), *pod = strtok_r(NULL, " ", &rest);
    auto_free char *full_name = pod ? text_fmt("%s/%s", namespace, pod) : NULL;
    while (full_name && (name = next_resource(&rest)))
        if (!json_object_get(wanted, name))
            json_put_text(wanted, name, full_name);
}

/* Only advice, because one user's pod says nothing about the health of the node. */
static void add_finding(const char *pod, const char *resource, json_t *offered,
                        struct findings *ret)
{
    AUTO(text) struct text names = TEXT_INIT;
    const char *name;
    json_t *unused;
    json_object_foreach(offered, name, unused)
    {
        text_addf(&names, "%s%s", names.len ? ", " : "", name);
    }
    struct finding *x =
        kubelet_add_finding(ret, SEVERITY_ADVICE, "not-advertised",
                            "pod %s waits for %s, which no node advertises", pod, resource);
    finding_why(x,
                "The nodes advertise %s. Change the pod's request, or apply a layout that has "
                "the device. To see this node's devices:",
                names.len ? names.buf : "no GPUs");
    finding_next(x, "divvy gpus");
}

static void not_advertised(const struct kubelet_node *s, struct findings *ret)
{
    auto_json json_t *offered = json_object(), *wanted = json_object();
    auto_free char *listing = s->plugin ? text_dup(s->listing) : NULL;
    const char *resource;
    json_t *pod;
    for (char *rest = listing, *line; (line = strsep(&rest, "\n"));)
        read_line(line, offered, wanted);
    json_object_foreach(wanted, resource, pod)
    {
        bool is_created_on_demand = s->cut_after && text_starts(resource, "nvidia.com/mig-");
        if (!json_object_get(offered, resource) && !is_created_on_demand)
            add_finding(json_string_value(pod), resource, offered, ret);
    }
}

kubelet_rule *const kubelet_pod_rules[] = { not_advertised, NULL };
