/*
 * gather.h - looks at this node, for check.h.
 *
 *     AUTO(kubelet_site) struct kubelet_node s = KUBELET_NODE_INIT;
 *     r = kubelet_node_gather(&(struct kubelet_options){ .folder = "/var/lib/kubelet" }, &s, e);
 *
 * Reads files and the list of processes, and starts the container runtime's program and
 * kubectl to ask for their settings and for the node. Changes nothing. What does not answer
 * stays unknown. The cards are the caller's to fill in (`inv`).
 */
#ifndef DIVVY_DOCTOR_KUBERNETES_GATHER_H
#define DIVVY_DOCTOR_KUBERNETES_GATHER_H

#include "doctor/kubernetes/check.h"

struct kubelet_options {
    const char *dir;  /* the kubelet's; NULL: /var/lib/kubelet */
    const char *node; /* its name in the cluster; NULL: as the kubelet was told, else the host's */
    const char *root; /* Divvy's; NULL: "/" */
    /* Read instead of running kubectl: the node as JSON, then the API server's metrics. "-": stdin */
    const char *input;
};

/* -ENOENT: there is no kubelet here. -EINVAL: `input` has no node. */
int kubelet_node_gather(const struct kubelet_options *place, struct kubelet_node *ret,
                        struct err *e);

#endif
