/*
 * pod_mig_plan.h - plans the MIG reconfiguration that a pending pod needs. No I/O.
 *
 * Slices in use stay where they are, and as few idle slices as possible are destroyed. MIG is
 * enabled on a GPU only if no MIG-enabled GPU has room, the GPU is unused and its mode allows
 * slices. Only GPUs of pool kubernetes are considered.
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_POD_MIG_PLAN_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_POD_MIG_PLAN_H

#include "base/text.h"
#include "core/gpu/inventory.h"

#define DEMAND_PREFIX "nvidia.com/mig-"
#define DEMAND_PROFILES_MAX 8u

/* All slices that a pod needs at the same time. */
struct demand {
    struct demand_entry {
        char profile[PROFILE_NAME_SIZE];
        uint32_t count;
        bool renamed; /* requested with REPLICAS_SUFFIX */
    } kinds[DEMAND_PROFILES_MAX];
    size_t count;
};

/* Converts "nvidia.com/mig-1g.10gb.me" to "1g.10gb+me". False if the resource is not a slice. */
bool demand_profile(const char *resource, char ret[PROFILE_NAME_SIZE]);

/* Adds `count` of a resource, if it is a slice. */
void demand_add(struct demand *d, const char *resource, uint32_t count);

/* Adds the slices of `more` to `d`. */
void demand_merge(struct demand *d, const struct demand *more);
bool demand_has(const struct demand *d, const char *profile);

/* Returns a profile with too few idle slices, or NULL if the pod is pending for another reason. */
const char *demand_missing(const struct inventory *inv, const struct demand *d);

/*
 * False if the whole demand cannot fit next to the slices in use, so that creating part of it would
 * be useless. This is an upper bound: it does not check placements of different profiles against
 * each other.
 */
bool demand_may_fit(const struct inventory *inv, const struct demand *d);

/* The demands of the other pending pods, in the order in which they will be served. */
struct waiting_demands {
    const struct demand *list;
    size_t count;
};

/*
 * Appends a layout file that adds one slice of `profile`, at a position that leaves room for the
 * rest of `d` and for the waiting pods (core/plan/fit_together.h). False if no GPU has room.
 */
bool demand_layout(const struct inventory *inv, const struct demand *d, const char *profile,
                   struct waiting_demands waiting, struct text *ret);

/* True if a layout for a pod could enable MIG on a GPU that needs a reset for it. */
bool demand_may_need_reset(const struct inventory *inv);

/* True if a GPU is being reconfigured or is about to be, so that there may soon be room. */
bool demand_may_change(const struct inventory *inv);

#endif
