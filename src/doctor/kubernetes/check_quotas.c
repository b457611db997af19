/*
 * The rule about ResourceQuotas. Kubernetes counts each resource name and each device class
 * separately, so a namespace can use without limit whatever its quotas do not list.
 */
#include <string.h>

#include "base/cleanup.h"
#include "base/parse/json_fields.h"
#include "doctor/kubernetes/rule_helpers.h"

#define REQUESTS "requests."
#define LIMITS "limits."
#define CLASS_SUFFIX ".deviceclass.resource.k8s.io/devices"
/* With this label, the policy in examples/quota.yaml refuses what a quota does not list. */
#define UNLISTED_LABEL "divvy/unlisted-devices"

static const json_t *member(const json_t *object, const char *outer, const char *inner)
{
    return json_object_get(json_object_get(object, outer), inner);
}

/* New reference: for each namespace, the limits of all its quotas, and UNLISTED_LABEL if set. */
static json_t *limits_by_namespace(const json_t *quotas)
{
    json_t *all = json_object();
    const json_t *items = json_object_get(quotas, "items");
    for (size_t i = 0; i < json_array_size(items); i++) {
        const json_t *quota = json_array_get(items, i);
        const char *namespace = json_string_value(member(quota, "metadata", "namespace"));
        const json_t *unlisted =
            json_object_get(member(quota, "metadata", "labels"), UNLISTED_LABEL);
        if (!namespace)
            continue;
        if (!json_object_get(all, namespace))
            json_put(all, namespace, json_object());
        json_t *limits = json_object_get(all, namespace);
        /* fails only if the quota has no limits */
        (void)json_object_update(limits, json_object_get(json_object_get(quota, "spec"), "hard"));
        if (text_same(json_string_value(unlisted), "deny"))
            json_put_bool(limits, UNLISTED_LABEL, true);
    }
    return all;
}

/* Kubernetes accepts limits.NAME and NAME for a device, but enforces only requests.NAME. */
static const char *resource_of(const char *key)
{
    if (text_starts(key, REQUESTS))
        return key + strlen(REQUESTS);
    return text_starts(key, LIMITS) ? key + strlen(LIMITS) : key;
}

static bool names_gpus(json_t *limits)
{
    const char *key;
    json_t *unused;
    json_object_foreach(limits, key, unused)
    {
        if (kubelet_is_gpu_resource(resource_of(key)))
            return true;
        if (text_starts(key, "divvy-") && text_ends(key, CLASS_SUFFIX))
            return true;
    }
    return false;
}

/* New reference: an object whose keys are the resources that pods can get on this node. */
static json_t *obtainable_resources(const struct kubelet_node *s)
{
    json_t *resources = kubelet_gpu_resources(s);
    for (size_t i = 0; (s->driver || s->cut_after) && i < s->inv.gpu_count; i++) {
        const struct inventory_gpu *c = &s->inv.gpus[i];
        if (c->pool != POOL_KUBERNETES)
            continue;
        if (s->driver)
            json_put_bool(resources, "nvidia.com/gpu", true);
        for (uint32_t k = 0; gpu_mode_allows_slices(c->mode) && k < c->gpu.gpu_model.profile_count;
             k++) {
            auto_free char *name = text_fmt("nvidia.com/mig-%s", c->gpu.gpu_model.profiles[k].name);
            for (char *plus = name; (plus = strchr(plus, '+'));)
                *plus = '.';
            json_put_bool(resources, name, true);
        }
    }
    return resources;
}

static void add_if_unlisted(struct text *t, const json_t *limits, const char *key)
{
    if (!json_object_get(limits, key))
        text_addf(t, "%s%s", t->len ? ", " : "", key);
}

/* Appends the keys that these limits lack. */
static void add_unlisted(struct text *t, const struct kubelet_node *s, const json_t *limits)
{
    auto_json json_t *resources = obtainable_resources(s);
    bool claims_count_by_name = !kubelet_is_older(s->version, 1, 35), slices = false;
    const char *name;
    json_t *unused;
    json_object_foreach(resources, name, unused)
    {
        auto_free char *request = text_fmt(REQUESTS "%s", name);
        auto_free char *class = text_fmt("divvy-%s" CLASS_SUFFIX, strchr(name, '/') + 1);
        slices = slices || text_starts(name, "nvidia.com/mig-");
        if (!s->driver)
            add_if_unlisted(t, limits, request);
        else if (!claims_count_by_name || !json_object_get(limits, request))
            add_if_unlisted(t, limits, class);
    }
    if (s->driver && slices)
        add_if_unlisted(t, limits, "divvy-mig" CLASS_SUFFIX);
}

static void escaped_quotas(const struct kubelet_node *s, struct findings *ret)
{
    auto_json json_t *quotas =
        s->quotas ? json_loads(s->quotas, JSON_DISABLE_EOF_CHECK, NULL) : NULL;
    auto_json json_t *namespaces = limits_by_namespace(quotas);
    struct finding *x = NULL;
    const char *namespace;
    json_t *limits;
    json_object_foreach(namespaces, namespace, limits)
    {
        AUTO(text) struct text unlisted = TEXT_INIT;
        if (names_gpus(limits) && !json_object_get(limits, UNLISTED_LABEL))
            add_unlisted(&unlisted, s, limits);
        if (!unlisted.len)
            continue;
        if (!x) {
            x = kubelet_add_finding(ret, SEVERITY_TROUBLE, "quota-escaped",
                                    "pods in namespace %s can exceed its GPU quota", namespace);
            finding_why(x,
                        "A ResourceQuota counts only what it lists, and this one lacks %s. Add "
                        "limits for these, or follow docs/admin/kubernetes-teams.md. These "
                        "commands show the quotas of each affected namespace:",
                        unlisted.buf);
        }
        finding_next(x, "kubectl -n %s describe resourcequotas", namespace);
    }
}

kubelet_rule *const kubelet_quota_rules[] = { escaped_quotas, NULL };
