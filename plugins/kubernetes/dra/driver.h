/*
 * driver.h - the DRA driver as a whole: divvyd, the kubelet and the API server.
 *
 * The scheduler picks a place on a card, and Divvy cuts the slice when the pod comes.
 * Four things go on beside each other in one loop:
 *
 *     driver.c    what divvyd says of the cards becomes objects of the API server
 *     publish.c   these are kept as they shall be
 *     prepare.c   the kubelet brings claims, each of which gets leases, and gives them back
 *     lease_sweep.c     what it forgot to give back is given back
 *
 * Nothing is kept on disk: claims, leases and cards are known to others, who outlive it. The
 * kubelet finds its driver by a socket in `plugins_registry`, so this one only serves.
 */
#ifndef DIVVY_KUBERNETES_DRA_DRIVER_H
#define DIVVY_KUBERNETES_DRA_DRIVER_H

#include "kubernetes/transport/apiserver.h"

struct driver;

struct driver_settings {
    const char *kubelet; /* its folder, absolute */
    const char *root;    /* Divvy's; "": this machine's own */
    const char *node;    /* as the cluster calls this machine */
    bool evict;          /* pods on sick slices are deleted */
};

/*
 * Begins to serve; the settings and the API server are borrowed. -ENOENT: there is no kubelet; -EBUSY:
 * another driver, or divvy-device-plugin, serves it.
 */
int driver_open(struct loop *l, const struct driver_settings *s, struct apiserver *api,
                struct driver **ret, struct err *e);
/* The kubelet's folder went away: nothing more can come. */
bool driver_is_lost(const struct driver *d);
/*
 * It is about to end: nothing is offered from now on. A pod that came while nobody serves would wait
 * for more than a minute, since the kubelet tries again only then; so the scheduler keeps it.
 */
void driver_retire(struct driver *d);
/* The API server knows of it. */
bool driver_is_retired(const struct driver *d);
/* Pods run on; new ones wait until the next one begins. NULL is fine. */
void driver_close(struct driver *d);

#endif
