/*
 * node.h - the object that the API server has of this machine. Pure, but for the machine's name.
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_NODE_H
#define DIVVY_KUBERNETES_TRANSPORT_NODE_H

#include <jansson.h>
#include <stdint.h>

#include "base/err.h"

/* The prefix of the resource names of GPU shares: "divvy/gpu-6gb". */
#define SHARES_DOMAIN "divvy/"

/*
 * Its name there: `named`, or, where that is NULL or "", the host's in small letters. Caller frees.
 * -EINVAL: no node can be called so.
 */
int node_name(const char *named, char **ret, struct err *e);

/* How many of a resource the scheduler may give to pods here; 0: it is not known there. */
int64_t node_allocatable(const json_t *node, const char *resource);

/*
 * "ml/train": a pod of this list that was sent here, wants a device of ours, and has not been
 * taken up by the kubelet; NULL: there is none. The kubelet writes when it began with a pod, and by
 * then the pod has its devices. Caller frees.
 */
char *node_unadmitted_pod(const json_t *pods);

#endif
