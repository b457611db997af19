/*
 * pending_pods.h - pods that no node has a slice for get one cut.
 *
 * Where it is switched on, a pod that has waited for a slice for so long gets it from the first node
 * that has room and that it may go to: idle slices of other kinds may go for it. A Lease object of
 * the pod's uid says which node it is, so that only one cuts. The scheduler then finds the slice as it
 * finds any other. Of several slices that a pod needs, and for several pods, one is cut after the
 * other; what was cut for one of them is left to it.
 *
 * No slice is created that the node would not offer under the requested name, as with strategy
 * single. The pod gets an event that says so; its name is fixed, so all nodes together create one.
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_PENDING_PODS_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_PENDING_PODS_H

struct plugin;
struct pending_pods;

struct pending_pods *pending_pods_new(struct plugin *p);
/* NULL is fine. */
void pending_pods_free(struct pending_pods *w);

#endif
