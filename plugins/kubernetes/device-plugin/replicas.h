/*
 * replicas.h - time-slicing and MPS: several containers use one GPU or MIG device. Pure.
 *
 * As with NVIDIA's plugin, the kubelet sees a device as `replicas` devices with the IDs "UUID::0",
 * "UUID::1" and so on. Everywhere else it stays one device: it has one health state, is withdrawn
 * as a whole, and has one lease from its first pod to its last. Shares (gpu_shares.h) have IDs of
 * the same form, but are devices of their own and are never replicated.
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_REPLICAS_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_REPLICAS_H

#include "kubernetes/device-plugin/kubelet_device_list.h"

#define REPLICAS_SUFFIX ".shared" /* of a resource, with renameByDefault */

/* How many replicas each device of a resource has, with or without the suffix; 0: not shared. */
uint32_t replicas_of(const struct time_slicing *t, const char *resource);

/* Does it end in REPLICAS_SUFFIX? */
bool replicas_is_renamed(const char *resource);

/* Applies the settings to an unused device that has just got its resource name. */
void replicas_apply(struct device *x, const struct time_slicing *t);

/* For a device that pods hold: an exclusive one stays exclusive, and held replicas stay listed. */
void replicas_keep(struct device *x, const struct pods *pods, const struct time_slicing *t);

/* The device for an ID of the kubelet, which may be that of a replica. NULL: unknown. */
struct device *replicas_find(const struct devices *d, const char *id);

/* What the lease of a replicated device names in place of a pod. */
static inline const char *replicas_holder(const struct pod_device *p)
{
    return p->mps ? "mps" : "time-slicing";
}

/* How many IDs the kubelet has for it. */
static inline uint32_t replicas_listed(const struct device *x)
{
    return x->replicas ? x->replicas : 1;
}

#endif
