/*
 * slice_demand.h - what a card has to become for a pod that waits. Pure.
 *
 * What somebody has stays where it is, and so do idle slices, but for the fewest that are in the way.
 * MIG is turned on only where no card that has it on has room, and on a card that nobody has and
 * whose mode allows it. Only cards of pool kubernetes are looked at.
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_SLICE_DEMAND_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_SLICE_DEMAND_H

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

/* "nvidia.com/mig-1g.10gb.me" means "1g.10gb+me". False: it is no slice. */
bool demand_profile(const char *resource, char ret[PROFILE_NAME_SIZE]);

/* Adds `count` of a resource, if it is a slice. */
void demand_add(struct demand *d, const char *resource, uint32_t count);

/* What another one needs as well. */
void demand_merge(struct demand *d, const struct demand *more);
bool demand_has(const struct demand *d, const char *profile);

/* A profile of which too few slices are idle; NULL: the pod waits for something else. */
const char *demand_missing(const struct inventory *inv, const struct demand *d);

/*
 * False: all of it cannot fit beside the slices in use, so creating a part would help nobody. This
 * is an upper bound: it does not try placements of different profiles against each other.
 */
bool demand_may_fit(const struct inventory *inv, const struct demand *d);

/* Appends the layout file that makes one more of that profile. False: no card has room. */
bool demand_layout(const struct inventory *inv, const struct demand *d, const char *profile,
                   struct text *ret);

/* Is a card being cut, or is one to be? Then there may be room in a moment. */
bool demand_may_change(const struct inventory *inv);

#endif
