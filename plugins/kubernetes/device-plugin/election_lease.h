/*
 * election_lease.h - the Lease object that elects the node which creates a pod's slice.
 *
 * It is named after the pod's UID, so only one node can create it. Another node may take it over
 * once it has expired. It has nothing to do with divvyd's leases (pod_device_leases.h).
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_ELECTION_LEASE_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_ELECTION_LEASE_H

#include "kubernetes/transport/apiserver.h"

/* The path of a pod's Lease; with the `uid` "", where new ones are posted. The caller frees. */
char *election_lease_path(const struct apiserver *api, const char *uid);

/* A new Lease that `node` holds from now on, and only its spec. The caller decrefs. */
json_t *election_lease_new(const char *node, const char *uid);
json_t *election_lease_spec(const char *node);

/* True if `node` holds the Lease, or it has expired. */
bool election_lease_may_take(const char *node, const json_t *lease);

/* Starts the deletion, and ignores its result. */
void election_lease_delete(struct apiserver *api, const char *uid);

#endif
