/* Rules about GPUs and slices that work, but are not offered to pods. */
#include "base/cleanup.h"
#include "base/parse/json_fields.h"
#include "core/gpu/gpu_address.h"
#include "doctor/kubernetes/rule_helpers.h"

#define WHOLE "whole GPUs"

/* ---- slices of an earlier manager ---- */

/*
 * True if the GPU has a slice that another program created and that Divvy cannot replace now. The
 * DRA driver clears `adopted` once it can replace a slice; the device plugin does not.
 */
static bool keeps_old_slice(const struct kubelet_node *s, const struct inventory_gpu *c)
{
    for (size_t i = 0; i < c->gpu.slice_count; i++) {
        const struct inventory_allocation *slice = &c->slices[i];
        if (!slice->adopted || slice->holder.kind == HOLDER_LEASE)
            continue;
        /* not `in_use`, which is set for every slice that the device plugin offers */
        if (s->driver || c->mode != MODE_AUTO || slice->holder.kind != HOLDER_NOBODY)
            return true;
    }
    return false;
}

static void old_slices(const struct kubelet_node *s, struct findings *ret)
{
    for (size_t i = 0; (s->driver || s->cut_after) && i < s->inv.gpu_count; i++) {
        const struct inventory_gpu *c = &s->inv.gpus[i];
        if (c->pool != POOL_KUBERNETES || c->has_layout || !keeps_old_slice(s, c))
            continue;
        struct finding *x = kubelet_add_finding(
            ret, SEVERITY_NOTE, "old-slices",
            "gpu%u keeps slices that another program created, so pods that need other sizes wait",
            c->gpu.ordinal);
        if (c->mode == MODE_AUTO) {
            finding_why(x, "Divvy replaces such a slice when it has no process, and the kubelet "
                           "confirms that it has no pod. Drain the node. If the slices remain, "
                           "apply Divvy's current manifests, which give access to the kubelet.");
            finding_next(x, "divvy gpus");
        } else {
            finding_why(x, "Divvy replaces such slices, for example those of MIG Manager, only in "
                           "mode auto:");
            finding_next(x, "sudo divvy mode gpu%u auto", c->gpu.ordinal);
        }
    }
}

/* ---- the MIG strategy single ---- */

/* gpu-feature-discovery may have written the label for NVIDIA's plugin, so it is not proof. */
static bool uses_single(const struct kubelet_node *s)
{
    auto_free char *label = kubelet_label(s, "nvidia.com/mig.strategy");
    auto_json json_t *resources = kubelet_gpu_resources(s);
    const char *name;
    json_t *unused;
    json_object_foreach(resources, name, unused)
    {
        if (text_starts(name, "nvidia.com/mig-"))
            return false;
    }
    return text_same(s->mig_strategy ? s->mig_strategy : label, "single");
}

static void count_kind(json_t *kinds, const char *kind)
{
    json_put_i64(kinds, kind, json_integer_value(json_object_get(kinds, kind)) + 1);
}

/* New reference: the number of devices of each profile, and of whole GPUs, in the GPUs' order. */
static json_t *device_kinds(const struct inventory *inv)
{
    json_t *kinds = json_object();
    for (size_t i = 0; i < inv->gpu_count; i++) {
        const struct inventory_gpu *c = &inv->gpus[i];
        if (c->pool != POOL_KUBERNETES || c->mode == MODE_SHARED)
            continue;
        if (!c->gpu.mig_now)
            count_kind(kinds, WHOLE);
        for (size_t k = 0; k < c->gpu.slice_count; k++) {
            AUTO(text) struct text profile = TEXT_INIT;
            const struct slice *slice = &c->gpu.slices[k];
            slice_add_profile(&profile, &c->gpu, slice);
            if (slice->full)
                count_kind(kinds, profile.buf);
        }
    }
    return kinds;
}

static void omitted_by_single(const struct kubelet_node *s, struct findings *ret)
{
    AUTO(text) struct text omitted = TEXT_INIT;
    auto_json json_t *kinds = device_kinds(&s->inv);
    const char *kind, *offered = NULL;
    json_int_t most = 0;
    json_t *count;
    if (!s->plugin || json_object_size(kinds) < 2 || !uses_single(s))
        return;
    json_object_foreach(kinds, kind, count)
    {
        if (json_integer_value(count) > most) {
            most = json_integer_value(count);
            offered = kind;
        }
    }
    json_object_foreach(kinds, kind, count)
    {
        if (kind != offered)
            text_addf(&omitted, "%s%s (%" JSON_INTEGER_FORMAT ")", omitted.len ? ", " : "", kind,
                      json_integer_value(count));
    }
    struct finding *x = kubelet_add_finding(
        ret, SEVERITY_TROUBLE, "single-omits",
        "the MIG strategy single does not offer these devices: %s", omitted.buf);
    finding_why(x,
                "It offers only the most common type, %s. Give all GPUs slices of one profile, or "
                "use this setting, with which pods request nvidia.com/mig-PROFILE:",
                offered);
    finding_next(x, "MIG_STRATEGY=mixed");
}

kubelet_rule *const kubelet_offer_rules[] = { old_slices, omitted_by_single, NULL };
