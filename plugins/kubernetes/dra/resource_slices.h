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
struct slices_form {
    const char *node;
    const char *node_uid; /* its objects go with it; "": not known */
    bool apart;           /* counters in an object of their own */
    bool evict;           /* pods on what is sick are deleted */
};

/* "NODE/gpu-8932f937-…". Caller frees. */
char *slices_pool(const char *node, const struct inventory_card *c);

/* Adds the card's objects to the list `ret`. Nothing where nothing is offered. */
void slices_of_card(const struct inventory_card *c, const struct offers *o,
                    const struct slices_form *form, json_t *ret);

/* A small one that is never stored, to learn what an API server keeps. New reference. */
json_t *slices_sample(const struct slices_form *form);

/* What is there of a sample, or of any of ours. */
bool slices_have_counters(const json_t *object);
bool slices_have_taints(const json_t *object);

/* Do both say the same, whatever the server made of one of them? */
bool slices_same(const json_t *a, const json_t *b);

/*
 * Adds the DeviceClasses for a board that are not in the list yet: one for each profile, and first
 * that for whole cards. Pods name them, or "nvidia.com/mig-1g.10gb" as a resource.
 */
void slices_add_classes(const struct board *b, json_t *ret);

/* The DeviceClass divvy-mig: a slice of any profile, for claims only. Caller owns it. */
json_t *slices_any_mig_class(void);

#endif
