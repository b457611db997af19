/*
 * mps_replicas.h - sharing.mps: replicas (replicas.h) that are clients of an MPS server. Pure.
 *
 * The plugin asks for a GPU's server in its offer, and for as long as pods use it, in their lease.
 * A client that finds no server runs without limits and without a message, so the replicas are
 * healthy, and a container starts, only while divvyd reports a server for their number.
 *
 * Replacing a server would end its clients. After a change of the settings, a GPU with pods
 * therefore stays as its lease says, and accepts no new pods until they have ended.
 *
 * The containers of gpuN share /dev/shm with its server. On the node, that is /dev/shm/divvy-mps/N.
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_MPS_REPLICAS_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_MPS_REPLICAS_H

#include "kubernetes/device-plugin/kubelet_device_list.h"

/* Sets `mps` of the devices and of their pods. Call it after devices_assign_resources. */
void mps_replicas_assign(struct devices *d, struct pods *pods, const struct pod_leases *leases,
                         const struct time_slicing *t);

#endif
