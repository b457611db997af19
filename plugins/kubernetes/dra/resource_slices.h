/*
 * resource_slices.h - the ResourceSlice objects that tell Kubernetes of a card. Pure.
 *
 * A card is a pool of its own, "NODE/gpu-UUID", so that a change of one card leaves the others alone.
 * Until Kubernetes 1.34 its counters and devices stand in one object, from 1.35 on in two.
 *
 * An object carries a sum of what it says: one that an API server has changed, in form or
 * by leaving out what it doesn't know, is still known as ours.
 */
#ifndef DIVVY_KUBERNETES_DRA_RESOURCE_SLICES_H
#define DIVVY_KUBERNETES_DRA_RESOURCE_SLICES_H

#include <jansson.h>

#include "kubernetes/dra/offer.h"

#define DRA_DRIVER "gpu.divvy"
#define DRA_API "/apis/resource.k8s.io/v1"

/* For whom, and in which form. */
struct resource_slices_format {
    const char *node;
    const char *node_uid; /* its objects go with it; "": not known */
    bool apart;           /* counters in an object of their own */
    bool evict;           /* pods on what is sick are deleted */
};

/* "NODE/gpu-8932f937-…". Caller frees. */
char *resource_slices_pool_name(const char *node, const struct inventory_gpu *c);

/* Adds the card's objects to the list `ret`. Nothing where nothing is offered. */
void resource_slices_of_gpu(const struct inventory_gpu *c, const struct offers *o,
                            const struct resource_slices_format *form, json_t *ret);

/* A small one that is never stored, to learn what an API server keeps. New reference. */
json_t *resource_slices_sample(const struct resource_slices_format *form);

/* What is there of a sample, or of any of ours. */
bool resource_slices_have_counters(const json_t *object);
bool resource_slices_have_taints(const json_t *object);

/* Do both say the same, whatever the server made of one of them? */
bool resource_slices_equal(const json_t *a, const json_t *b);

/*
 * Adds the DeviceClasses for a board that are not in the list yet: one for each profile, and first
 * that for whole cards. Pods name them, or "nvidia.com/mig-1g.10gb" as a resource.
 */
void device_classes_add(const struct gpu_model *b, json_t *ret);

/* The DeviceClass divvy-mig: a slice of any profile, for claims only. Caller owns it. */
json_t *device_class_any_mig(void);

#endif
