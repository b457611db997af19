/* The node in its cluster: who offers its cards there, labels, and what the API server can do. */
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "doctor/kubernetes/rules.h"
#include "base/parse/json_fields.h"

#define PLUGIN_LABEL "nvidia.com/gpu.deploy.device-plugin"
#define MANAGER_LABEL "nvidia.com/gpu.deploy.mig-manager"

/* The value of a label; "" where there is none. Caller frees. */
static char *label(const struct kubelet_node *s, const char *name)
{
    auto_json json_t *all = s->labels ? json_loads(s->labels, 0, NULL) : NULL;
    const char *value = json_string_value(json_object_get(all, name));
    return text_dup(value ? value : "");
}

static void take_node(const struct kubelet_node *s, struct finding *x)
{
    finding_next(x,
                 "kubectl label --overwrite node %s " PLUGIN_LABEL "=divvy " MANAGER_LABEL "=divvy",
                 s->node);
}

/* ---- who offers the cards ---- */

static void two_plugins(const struct kubelet_node *s, struct findings *ret)
{
    auto_free char *value = label(s, PLUGIN_LABEL);
    if (!s->theirs || !kubelet_count_gpus(s))
        return;
    struct finding *x =
        kubelet_add_finding(ret, SEVERITY_TROUBLE, "two-plugins",
                            "NVIDIA's device plugin runs on this node, and offers its "
                            "cards in Divvy's place");
    if (strcmp(value, "true") == 0) {
        finding_why(x, "The GPU Operator runs it where a label says so. Give the node to Divvy:");
        take_node(s, x);
        return;
    }
    finding_why(x, "Keep it away from nodes that Divvy serves, by the name of its daemon set:");
    finding_next(x, "kubectl -n kube-system patch daemonset nvidia-device-plugin-daemonset -p "
                    "'{\"spec\":{\"template\":{\"spec\":{\"affinity\":{\"nodeAffinity\":{"
                    "\"requiredDuringSchedulingIgnoredDuringExecution\":{\"nodeSelectorTerms\":[{"
                    "\"matchExpressions\":[{\"key\":\"" PLUGIN_LABEL "\",\"operator\":\"NotIn\","
                    "\"values\":[\"divvy\",\"divvy-dra\"]}]}]}}}}}}}'");
}

static void no_plugin(const struct kubelet_node *s, struct findings *ret)
{
    auto_free char *value = label(s, PLUGIN_LABEL);
    if (s->plugin || s->driver || s->theirs || !kubelet_count_gpus(s))
        return;
    struct finding *x = kubelet_add_finding(ret, SEVERITY_TROUBLE, "no-plugin",
                                            "nobody offers this node's cards to pods");
    if (text_starts(value, "divvy")) {
        finding_why(x, "The node has the label for it. Why does the pod not run?");
        finding_next(x, "kubectl -n divvy get pods --field-selector spec.nodeName=%s", s->node);
        finding_next(x, "kubectl apply -k /usr/share/divvy/kubernetes/host");
        return;
    }
    finding_why(x, "Start Divvy's device plugin on the node, or by a label where the cluster has "
                   "Divvy's manifests:");
    finding_next(x, "sudo systemctl enable --now divvy-device-plugin");
    take_node(s, x);
}

static void two_managers(const struct kubelet_node *s, struct findings *ret)
{
    auto_free char *value = label(s, MANAGER_LABEL);
    if (strcmp(value, "true") != 0 || !kubelet_count_gpus(s) || s->theirs)
        return;
    struct finding *x =
        kubelet_add_finding(ret, SEVERITY_TROUBLE, "two-managers",
                            "the GPU Operator's mig-manager would cut the cards of this "
                            "node as well");
    finding_why(x, "It follows the label nvidia.com/mig.config, and then starts NVIDIA's device "
                   "plugin again. Leave the node to Divvy:");
    finding_next(x, "kubectl label --overwrite node %s " MANAGER_LABEL "=divvy", s->node);
}

/* ---- what the cluster can do ---- */

static void old_kubelet(const struct kubelet_node *s, struct findings *ret)
{
    if (!kubelet_is_older(s->version, 1, 29))
        return;
    struct finding *x =
        kubelet_add_finding(ret, SEVERITY_BROKEN, "old-kubelet",
                            "kubelet %s does not hand CDI devices on to the runtime", s->version);
    finding_why(x, "That begins with 1.29. Until then annotations do it; write this into "
                   "/etc/divvy/kubernetes.env:");
    finding_next(x, "DEVICE_LIST_STRATEGY=cdi-annotations");
    finding_next(x, "sudo systemctl restart divvy-device-plugin");
}

static bool is_off(const struct kubelet_node *s, const char *feature)
{
    auto_free char *name = text_fmt("{name=\"%s\"", feature);
    const char *line = s->gates ? strstr(s->gates, name) : NULL;
    const char *value = line ? strchr(line, '}') : NULL;
    return value && value[1 + strspn(value + 1, " ")] == '0';
}

static void gates(const struct kubelet_node *s, struct findings *ret)
{
    static const struct {
        const char *id, *name, *without;
    } all[] = {
        { "gate-partitionable", "DRAPartitionableDevices",
          "slices are not cut for pods; only those that exist are offered" },
        { "gate-extended", "DRAExtendedResource",
          "pods that ask for nvidia.com/mig-… get nothing; only claims work" },
        { "gate-taints", "DRADeviceTaints", "pods are sent to sick cards as well" },
    };
    for (size_t i = 0; s->driver && i < sizeof all / sizeof *all; i++) {
        if (!is_off(s, all[i].name))
            continue;
        struct finding *x = kubelet_add_finding(ret, SEVERITY_NOTE, all[i].id, "%s is off: %s",
                                                all[i].name, all[i].without);
        finding_why(x, "Add this option to kube-apiserver, kube-scheduler, "
                       "kube-controller-manager and the kubelets:");
        finding_next(x, "--feature-gates=%s=true", all[i].name);
    }
}

/* Before 1.35 a resource that the node lists, even as 0, is never left to DRA (kubernetes#133784). */
static void stale_resources(const struct kubelet_node *s, struct findings *ret)
{
    if (!s->driver || s->theirs || !s->allocatable || !kubelet_is_older(s->version, 1, 35) ||
        is_off(s, "DRAExtendedResource"))
        return;
    auto_json json_t *all = json_loads(s->allocatable, 0, NULL);
    auto_json json_t *stale = json_object();
    const char *name;
    json_t *count;
    json_object_foreach(all, name, count)
    {
        bool gpu = strcmp(name, "nvidia.com/gpu") == 0 || text_starts(name, "nvidia.com/mig-");
        if (gpu && !strchr(name, '\'') && text_same(json_string_value(count), "0"))
            json_put(stale, name, json_null());
    }
    if (!json_object_size(stale))
        return;
    auto_free char *patch = json_dumps(stale, JSON_COMPACT);
    struct finding *x = kubelet_add_finding(
        ret, SEVERITY_TROUBLE, "stale-resources",
        "pods that request %s stay pending: a former device plugin left it at 0",
        json_object_iter_key(json_object_iter(stale)));
    finding_why(x, "Before Kubernetes 1.35, DRA does not serve a resource that the node lists. Use "
                   "claims, or drain the node and remove the old resources:");
    finding_next(x, "sudo rm /var/lib/kubelet/device-plugins/kubelet_internal_checkpoint");
    finding_next(x, "sudo systemctl restart kubelet");
    finding_next(x,
                 "kubectl patch node %s --subresource=status --type=merge -p "
                 "'{\"status\":{\"capacity\":%s,\"allocatable\":%s}}'",
                 s->node, patch, patch);
}

kubelet_rule *const kubelet_cluster_rules[] = { two_plugins, no_plugin, two_managers,
                                                old_kubelet, gates,     stale_resources,
                                                NULL };
