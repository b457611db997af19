/*
 * driver.h - the DRA driver, which connects divvyd, the kubelet and the API server.
 *
 * The Kubernetes scheduler chooses a placement on a GPU, and Divvy creates the slice when the pod
 * arrives. Five parts share one event loop:
 *
 *     driver.c           turns divvyd's inventory into ResourceSlices
 *     publish.c          keeps those objects up to date in the API server
 *     prepare.c          acquires and releases leases for the kubelet's claims
 *     lease_sweep.c      releases leases that the kubelet forgot to unprepare
 *     assigned_slices.c  finds the slices that pods got from an earlier device plugin
 *
 * The driver keeps nothing on disk: the API server has the claims, and divvyd the leases and GPUs.
 * The kubelet discovers it by a socket in `plugins_registry`.
 * It refuses to start while Divvy's device plugin serves the kubelet, so after a switch to DRA its
 * pod restarts until that plugin has stopped.
 */
#ifndef DIVVY_KUBERNETES_DRA_DRIVER_H
#define DIVVY_KUBERNETES_DRA_DRIVER_H

#include "kubernetes/transport/apiserver.h"

struct driver;

struct driver_settings {
    const char *kubelet; /* the kubelet's root directory; absolute */
    const char *root;    /* of a private instance; "": the system instance */
    const char *node;    /* the node name */
    bool evict;          /* evict pods from unhealthy devices */
};

/*
 * Starts serving. `s` and `api` are borrowed. -ENOENT: there is no kubelet. -EBUSY: another driver
 * or divvy-device-plugin already serves it.
 */
int driver_open(struct loop *l, const struct driver_settings *s, struct apiserver *api,
                struct driver **ret, struct err *e);
/* True if the kubelet's directory was removed, so that no request can arrive. */
bool driver_is_lost(const struct driver *d);
/*
 * Begins the shutdown by withdrawing all devices, so that the scheduler sends no more pods. A pod
 * that arrived without a driver would wait over a minute for the kubelet's next attempt.
 */
void driver_retire(struct driver *d);
/* True once the devices have been withdrawn from the API server. */
bool driver_is_retired(const struct driver *d);
/* Running pods are unaffected; new ones wait for the next driver. Accepts NULL. */
void driver_close(struct driver *d);

#endif
