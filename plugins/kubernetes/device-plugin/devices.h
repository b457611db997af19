/*
 * devices.h - which cards and slices the kubelet is told of, under which names. Pure.
 *
 * What divvyd says of the cards becomes a list of devices; only cards of pool kubernetes
 * count. A strategy gives each a resource; what has none is not listed, and `remark` says
 * why. What a pod has stays on the list until that pod is gone, whatever became of the
 * slice: else the node would offer one too many. What divvyd wants back stays healthy here until
 * devices_withdraw takes it off the list: allocatable.h says when that harms nobody.
 *
 *     devices_from_inventory(&inventory, &now);
 *     devices_carry_over(&now, &before, &pods);
 *     devices_assign_resources(&now, &pods, &settings, &remark);
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_DEVICES_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_DEVICES_H

#include <stdint.h>

#include "base/text.h"
#include "core/gpu/inventory.h"
#include "kubernetes/device-plugin/pods.h"
#include "kubernetes/device-plugin/settings.h"

#define DEVICE_ID_SIZE 96u
#define DEVICE_NAME_SIZE 96u

struct device {
    char id[DEVICE_ID_SIZE];         /* its UUID */
    char gpu[DEVICE_ID_SIZE];        /* UUID of its card */
    char address[DEVICE_NAME_SIZE];  /* "gpu0", "gpu0/2g.20gb@4" */
    char kind[DEVICE_NAME_SIZE];     /* the profile, or the card's name */
    char resource[DEVICE_NAME_SIZE]; /* "nvidia.com/mig-1g.10gb"; "": not listed */
    uint32_t replicas;               /* with time-slicing (replicas.h); 0: exclusive */
    bool slice;
    bool share;   /* of a card that is shared (gpu_shares.h) */
    bool healthy; /* new pods may have it */
    bool leaves;  /* it is well, but divvyd wants it back: as long as it is healthy it is listed */
    bool elsewhere;   /* its card belongs to another pool by now */
    bool later;       /* its card is being cut: a slice that is new there may go again */
    bool gone;        /* it is not there, or does not answer, and stays listed */
    int numa;         /* -1: not known */
    uint32_t user;    /* a process that computes on it; 0: none */
    int64_t given_us; /* Allocate named it then (boot time); 0: it did not */
};

struct devices {
    struct device *list;
    size_t count, alloc;
    char (*silent)
        [DEVICE_ID_SIZE]; /* cards that do not answer: nobody knows what they are cut into */
    size_t silent_count, silent_alloc;
    int64_t taken_us; /* when the driver was looked at; boot time */
};

#define DEVICES_INIT                                                                               \
    {                                                                                              \
        .list = NULL                                                                               \
    }
void devices_done(struct devices *d);
struct device *devices_find(const struct devices *d, const char *id);

/* Lists the inventory's GPUs and slices, without resource names. Free it with devices_done. */
void devices_from_inventory(const struct inventory *inv, struct devices *ret);

/*
 * Takes over from the list before what was given out a moment ago, what is still offered of cards
 * that now belong to another pool or are not shared any more, what is gone though a pod has it,
 * and the slices of cards that do not answer. What pods have is known from them alone, too.
 */
void devices_carry_over(struct devices *d, const struct devices *before, const struct pods *pods);

/*
 * The same devices after the pods have changed: what is gone leaves with its pod.
 */
void devices_prune(struct devices *d, const struct pods *pods);

/* One of the kind of which there are most, the first of several; strategy single offers these. */
const struct device *devices_most_common(const struct devices *d);

/* How many of a resource new pods may have, once those that leave have left. */
size_t devices_offered(const struct devices *d, const char *resource);
/* Is one still listed that has to leave? */
bool devices_need_withdrawal(const struct devices *d);
/* All that take pods have to leave: nobody serves them soon. */
void devices_retire(struct devices *d);
/* They take no new pods from now on. Appends their addresses. */
void devices_withdraw(struct devices *d, struct text *ret);

/*
 * Their resources. One that a pod has keeps that under which the pod got it: else the kubelet would
 * give it out twice. Appends to `remark` what is not listed, and what would help; for the log.
 */
void devices_assign_resources(struct devices *d, const struct pods *pods, const struct settings *s,
                              struct text *remark);

#endif
