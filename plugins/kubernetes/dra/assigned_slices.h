/*
 * assigned_slices.h - the slices that pods got from an earlier device plugin.
 *
 * Such a pod has no lease and may have no process, so only the kubelet knows of it. The kubelet is
 * asked every five seconds, and the result is sent to divvyd as an offer (daemon/offers/offers.h).
 * divvyd then keeps those slices, and lets claims replace the others that it has adopted. It keeps
 * all adopted slices while the kubelet does not answer or NVIDIA's plugin is running.
 */
#ifndef DIVVY_KUBERNETES_DRA_ASSIGNED_SLICES_H
#define DIVVY_KUBERNETES_DRA_ASSIGNED_SLICES_H

#include "kubernetes/transport/pod_resources.h"

struct driver;
struct assigned_slices;

/* `changed` is called with `d` after each attempt to ask the kubelet. */
struct assigned_slices *assigned_slices_new(struct driver *d, void (*changed)(void *d));
/* Accepts NULL. */
void assigned_slices_free(struct assigned_slices *a);

/* Asks the kubelet now, unless that is under way. The first call starts the rounds. */
void assigned_slices_refresh(struct assigned_slices *a);
/* The kubelet's last answer, which is empty if there was none. NULL until the first attempt ends. */
const struct pods *assigned_slices_pods(const struct assigned_slices *a);

#endif
