/* Rules about the node in its cluster: device plugins, labels and feature gates. */
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/macros.h"
#include "doctor/kubernetes/rule_helpers.h"
#include "base/parse/json_fields.h"

#define OWN_LABEL "divvy/plugin"
#define PLUGIN_LABEL "nvidia.com/gpu.deploy.device-plugin"
#define MANAGER_LABEL "nvidia.com/gpu.deploy.mig-manager"

/* The value of a label; "" where there is none. Caller frees. */
static char *label(const struct kubelet_node *s, const char *name)
{
    auto_json json_t *all = s->labels ? json_loads(s->labels, 0, NULL) : NULL;
    const char *value = json_string_value(json_object_get(all, name));
    return text_dup(value ? value : "");
}

static void suggest_labels(const struct kubelet_node *s, struct finding *x)
{
    auto_free char *own = label(s, OWN_LABEL);
    finding_next(
        x, "kubectl label --overwrite node %s " PLUGIN_LABEL "=divvy " MANAGER_LABEL "=divvy%s",
        s->node, text_same(own, "dra") ? "" : " " OWN_LABEL "=device");
}

/* ---- device plugins ---- */

static void two_plugins(const struct kubelet_node *s, struct findings *ret)
{
    auto_free char *value = label(s, PLUGIN_LABEL);
    if (!s->theirs || !kubelet_count_gpus(s))
        return;
    struct finding *x = kubelet_add_finding(
        ret, SEVERITY_TROUBLE, "two-plugins",
        "NVIDIA's device plugin runs on this node, and offers its GPUs instead of Divvy");
    if (strcmp(value, "true") == 0) {
        finding_why(x,
                    "The GPU Operator runs it on nodes with its label. Assign the node to Divvy:");
        suggest_labels(s, x);
        return;
    }
    finding_why(x, "Exclude Divvy's nodes from its DaemonSet (adjust the name if necessary):");
    finding_next(x, "kubectl -n kube-system patch daemonset nvidia-device-plugin-daemonset -p "
                    "'{\"spec\":{\"template\":{\"spec\":{\"affinity\":{\"nodeAffinity\":{"
                    "\"requiredDuringSchedulingIgnoredDuringExecution\":{\"nodeSelectorTerms\":[{"
                    "\"matchExpressions\":[{\"key\":\"" PLUGIN_LABEL "\",\"operator\":\"NotIn\","
                    "\"values\":[\"divvy\",\"divvy-dra\"]}]}]}}}}}}}'");
}

static void no_plugin(const struct kubelet_node *s, struct findings *ret)
{
    auto_free char *value = label(s, PLUGIN_LABEL), *own = label(s, OWN_LABEL);
    if (s->plugin || s->driver || s->theirs || !kubelet_count_gpus(s))
        return;
    struct finding *x = kubelet_add_finding(ret, SEVERITY_TROUBLE, "no-plugin",
                                            "no plugin offers this node's GPUs to pods");
    if (own[0] ? text_same(own, "device") || text_same(own, "dra") : text_starts(value, "divvy")) {
        finding_why(x, "The node has Divvy's label. Check why the plugin's pod is not running:");
        finding_next(x, "kubectl -n divvy get pods --field-selector spec.nodeName=%s", s->node);
        finding_next(x, "kubectl apply -k /usr/share/divvy/kubernetes/host");
        return;
    }
    finding_why(x, "Start Divvy's device plugin on the node or, if the cluster has Divvy's "
                   "manifests, label the node:");
    finding_next(x, "sudo systemctl enable --now divvy-device-plugin");
    suggest_labels(s, x);
}

static void two_managers(const struct kubelet_node *s, struct findings *ret)
{
    auto_free char *value = label(s, MANAGER_LABEL);
    if (strcmp(value, "true") != 0 || !kubelet_count_gpus(s) || s->theirs)
        return;
    struct finding *x =
        kubelet_add_finding(ret, SEVERITY_TROUBLE, "two-managers",
                            "the GPU Operator's mig-manager would also partition this node's GPUs");
    finding_why(x, "It acts on the label nvidia.com/mig.config, and then restarts NVIDIA's device "
                   "plugin. Assign the node to Divvy:");
    finding_next(x, "kubectl label --overwrite node %s " MANAGER_LABEL "=divvy", s->node);
}

static void cut_after_on_several_nodes(const struct kubelet_node *s, struct findings *ret)
{
    if (!s->cut_after || s->plugin_nodes < 2)
        return;
    struct finding *x = kubelet_add_finding(
        ret, SEVERITY_ADVICE, "cut-after",
        "CUT_AFTER is meant for a single node, but %zu nodes run the device plugin",
        s->plugin_nodes);
    finding_why(x, "Nodes that use it race for each pod, and can partition GPUs needlessly or "
                   "delay pods. Remove the setting, or move each node to the DRA driver as "
                   "docs/admin/kubernetes-dra.md describes.");
}

/* ---- cluster features ---- */

static void old_kubelet(const struct kubelet_node *s, struct findings *ret)
{
    if (!kubelet_is_older(s->version, 1, 29))
        return;
    struct finding *x =
        kubelet_add_finding(ret, SEVERITY_BROKEN, "old-kubelet",
                            "kubelet %s does not pass CDI devices to the runtime", s->version);
    finding_why(x, "That requires 1.29. With older versions, use annotations; add this to "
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
          "slices are not created on demand; only existing ones are offered" },
        { "gate-extended", "DRAExtendedResource",
          "pods that request nvidia.com/mig-… get nothing; only claims work" },
        { "gate-taints", "DRADeviceTaints", "pods are also scheduled on unhealthy GPUs" },
    };
    for (size_t i = 0; s->driver && i < ARRAY_LEN(all); i++) {
        if (!is_off(s, all[i].name))
            continue;
        struct finding *x = kubelet_add_finding(ret, SEVERITY_NOTE, all[i].id, "%s is off: %s",
                                                all[i].name, all[i].without);
        finding_why(x, "Add this option to kube-apiserver, kube-scheduler, "
                       "kube-controller-manager and the kubelets:");
        finding_next(x, "--feature-gates=%s=true", all[i].name);
    }
}

/*
 * Before 1.35 a resource that the node lists, even as 0, is never left to DRA (kubernetes#133784).
 * The remedy also removes shares, which DRA does not serve: a kubelet without its checkpoint would
 * offer them again, and start their pods without a GPU.
 */
static void stale_resources(const struct kubelet_node *s, struct findings *ret)
{
    if (!s->driver || s->theirs || !s->allocatable || !kubelet_is_older(s->version, 1, 35) ||
        is_off(s, "DRAExtendedResource"))
        return;
    auto_json json_t *all = json_loads(s->allocatable, 0, NULL);
    auto_json json_t *stale = json_object();
    const char *name, *blocked = NULL;
    json_t *count;
    json_object_foreach(all, name, count)
    {
        bool gpu = strcmp(name, "nvidia.com/gpu") == 0 || text_starts(name, "nvidia.com/mig-");
        bool share = strcmp(name, "nvidia.com/gpu.shared") == 0 || text_starts(name, "divvy/gpu-");
        if ((!gpu && !share) || strchr(name, '\'') || !text_same(json_string_value(count), "0"))
            continue;
        json_put(stale, name, json_null());
        if (gpu && !blocked)
            blocked = name;
    }
    if (!blocked)
        return;
    auto_free char *patch = json_dumps(stale, JSON_COMPACT);
    struct finding *x = kubelet_add_finding(
        ret, SEVERITY_TROUBLE, "stale-resources",
        "pods that request %s stay pending: a former device plugin left it at 0", blocked);
    finding_why(x, "Before Kubernetes 1.35, DRA does not serve a resource that the node lists. Use "
                   "claims, or keep the node drained while you remove the old resources:");
    finding_next(x, "sudo rm /var/lib/kubelet/device-plugins/kubelet_internal_checkpoint");
    finding_next(x, "sudo systemctl restart kubelet");
    finding_next(x,
                 "kubectl patch node %s --subresource=status --type=merge -p "
                 "'{\"status\":{\"capacity\":%s,\"allocatable\":%s}}'",
                 s->node, patch, patch);
}

kubelet_rule *const kubelet_cluster_rules[] = { two_plugins,     no_plugin,
                                                two_managers,    cut_after_on_several_nodes,
                                                old_kubelet,     gates,
                                                stale_resources, NULL };
