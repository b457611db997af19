/*
 * lease_sweep.h - leases whose claims are over, though nobody gave them back.
 *
 * The kubelet gives back what its pods had, unless it has lost its memory: then the slice would be
 * taken for good. So the claim of each lease is looked for in the API server, when a kubelet
 * registers and every ten minutes; where somebody did not answer, at growing distances from a
 * second on. What still runs on such a slice keeps it until it ends.
 */
#ifndef DIVVY_KUBERNETES_DRA_LEASE_SWEEP_H
#define DIVVY_KUBERNETES_DRA_LEASE_SWEEP_H

#include "kubernetes/transport/apiserver.h"

struct sweep;

/* `root` is Divvy's, and borrowed. The first one is in ten minutes. */
struct sweep *sweep_new(struct loop *l, struct apiserver *api, const char *root);
/* NULL is fine. */
void sweep_free(struct sweep *s);

/* Begins at once, or when the one that is under way has ended. */
void sweep_begin(struct sweep *s);

#endif
