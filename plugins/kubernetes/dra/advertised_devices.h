/*
 * advertised_devices.h - the devices that a GPU offers to the Kubernetes scheduler, and their
 * conflicts. No I/O.
 *
 * A GPU is offered as a whole and as every profile at every placement. Counters express which
 * offers can coexist: each memory unit is a counter of 1, and compute slices, media engines and the
 * like are sums. Each offer consumes its part, so any combination that the scheduler picks can be
 * created; the counters admit exactly the sets of slices that core/plan does. The scheduler takes
 * the first fit, so placements that leave the most room come first.
 *
 * Some slices are fixed: those of an administrator's layout, adopted ones (assigned_slices.h), and
 * those of other holders. Their part is subtracted from the counters' totals. An idle fixed slice is offered
 * as it is and consumes none of them. If the API server does not support counters, nothing would
 * keep overlapping slices apart, so all existing slices are fixed and no others are offered.
 *
 * One more counter, "memory", is for quotas: Kueue charges a claim what its device consumes of one
 * named counter, and does not admit it if the device consumes none. So every offer, also a fixed
 * slice or a GPU without MIG, consumes its size. The total is large enough never to limit placement.
 *
 * A device stays offered while a claim holds it, whatever happens to the GPU, because the scheduler
 * forgets the allocation of a device that is no longer published.
 */
#ifndef DIVVY_KUBERNETES_DRA_ADVERTISED_DEVICES_H
#define DIVVY_KUBERNETES_DRA_ADVERTISED_DEVICES_H

#include "core/gpu/inventory.h"
#include "kubernetes/transport/pod_resources.h"

#define OFFER_NAME_SIZE 64u /* a DNS label, with the NUL */
#define OFFERS_MAX 64u      /* the limit of a ResourceSlice with counters */
#define COUNTERS_MAX 31u    /* likewise, less one for "memory" */

enum offer_state {
    OFFER_HEALTHY = 0,
    OFFER_CLOSED, /* temporarily accepts no pods: maintenance, a new layout */
    OFFER_UNHEALTHY,
};

struct offer {
    char name[OFFER_NAME_SIZE];    /* "2g-20gb-4", "card" */
    const struct profile *profile; /* in the GPU's model; NULL: the whole GPU */
    uint32_t start;
    uint64_t mem_bytes;
    enum offer_state state;
    bool stays; /* fixed: consumes only "memory" */
    bool held;  /* a claim holds it */
};

struct counter {
    char name[OFFER_NAME_SIZE]; /* "memory-3", "compute" */
    uint32_t total;             /* excluding fixed slices */
};

struct offers {
    struct offer list[OFFERS_MAX];
    uint32_t count;
    struct counter counters[COUNTERS_MAX];
    uint32_t counter_count; /* 0: the offers cannot conflict */
    uint64_t mem_bytes;     /* the total of "memory"; 0: there is no such counter */
};

struct offer_rules {
    bool counters, taints;  /* the API server supports them */
    bool closed;            /* accept no new pods: divvyd is down, or NVIDIA's plugin is running */
    const uint64_t *leases; /* IDs of the leases that belong to claims */
    size_t lease_count;
    const struct pods *assigned; /* by a device plugin, so not offered; may be NULL */
};

/* `ret` borrows from `c`. */
void offers_of_gpu(const struct inventory_gpu *c, const struct offer_rules *rules,
                   struct offers *ret);

/* How much of the counter at `index` an offer consumes. */
uint32_t offer_counter_usage(const struct inventory_gpu *c, const struct offer *o, uint32_t index);

/* Translates an offer's name into an allocation. -ENOENT: this GPU has no such offer. */
int offer_find(const struct inventory_gpu *c, const char *name, struct allocation *ret,
               struct err *e);

#endif
