/*
 * on_demand_slices.h - creates slices on demand for pods that no node can run.
 *
 * With --cut-after, a pod that has been unschedulable for that long gets its slice from the first
 * eligible node that has room. Idle slices of other profiles may be destroyed for it. A Lease
 * object named after the pod's UID elects that node, so that only one acts. The scheduler then
 * finds the slice like any other. Slices are created one at a time, and a slice created for one pod
 * is not counted or destroyed for another.
 *
 * The election is a race, which ignores the cost, free CPUs and pod priorities, so the feature is
 * for single nodes. A warning is logged if another node has the plugin's label or holds a Lease.
 *
 * No slice is created that the node would not offer under the requested name, as with strategy
 * single. The pod gets an event that says so; its name is fixed, so all nodes together create one.
 *
 * A pod gets no slice if it has a scheduling gate, is terminating, or was nominated for a node.
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_ON_DEMAND_SLICES_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_ON_DEMAND_SLICES_H

struct plugin;
struct pending_pods;

struct pending_pods *pending_pods_new(struct plugin *p);
/* Accepts NULL. */
void pending_pods_free(struct pending_pods *w);

#endif
