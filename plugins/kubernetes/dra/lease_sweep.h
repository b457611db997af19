/*
 * lease_sweep.h - garbage collection of leases whose claims have ended.
 *
 * The kubelet unprepares the claims of its pods, unless it has lost its state; their slices would
 * then stay leased forever. So each lease's claim is looked up in the API server whenever a kubelet
 * registers, and every ten minutes. A failed sweep is retried with a back-off that starts at one
 * second. A process that still runs on such a slice keeps it until it exits.
 */
#ifndef DIVVY_KUBERNETES_DRA_LEASE_SWEEP_H
#define DIVVY_KUBERNETES_DRA_LEASE_SWEEP_H

#include "kubernetes/transport/apiserver.h"

struct sweep;

/* `root` is Divvy's root directory, borrowed. The first sweep is in ten minutes. */
struct sweep *sweep_new(struct loop *l, struct apiserver *api, const char *root);
/* Accepts NULL. */
void sweep_free(struct sweep *s);

/* Starts a sweep now, or after the one that is running. */
void sweep_begin(struct sweep *s);

#endif
