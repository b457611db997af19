/*
 * node_object.h - this machine's Node object and pods in the API server. No I/O except gethostname.
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_NODE_OBJECT_H
#define DIVVY_KUBERNETES_TRANSPORT_NODE_OBJECT_H

#include <jansson.h>
#include <stdint.h>

#include "base/err.h"

/* The prefix of the resource names of GPU shares: "divvy/gpu-6gb". */
#define SHARES_DOMAIN "divvy/"

/*
 * Returns the node name: `named`, or the lowercase host name if that is NULL or "". Caller frees.
 * -EINVAL: it is not a valid node name.
 */
int node_name(const char *named, char **ret, struct err *e);

/* Returns the node's allocatable count of a resource; 0 if it has no such resource. */
int64_t node_allocatable(const json_t *node, const char *resource);

/*
 * Returns "namespace/name" of a pod in the list that requests a GPU resource and that the kubelet
 * has not admitted yet, or NULL. A pod with status.startTime already has its devices. Caller frees.
 */
char *node_unadmitted_pod(const json_t *pods);

#endif
