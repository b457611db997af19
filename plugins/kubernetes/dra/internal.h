/*
 * internal.h - the DRA driver's state, shared by driver.c and prepare.c.
 */
#ifndef DIVVY_KUBERNETES_DRA_INTERNAL_H
#define DIVVY_KUBERNETES_DRA_INTERNAL_H

#include "kubernetes/transport/divvyd_client.h"
#include "kubernetes/dra/driver.h"
#include "kubernetes/dra/publish.h"
#include "kubernetes/dra/lease_sweep.h"
#include "kubernetes/transport/dir_watch.h"
#include "kubernetes/transport/grpc.h"
#include "kubernetes/transport/inventory_watch.h"

struct driver {
    struct loop *loop;
    const struct driver_settings *settings;
    struct apiserver *api;
    int lock; /* the locked device plugin directory: one Divvy plugin or driver per kubelet */
    struct dir_watch dirs;
    char *registry, *calls; /* paths of the sockets */
    char *plugins;          /* the kubelet's device plugin directory */
    struct grpc_server *at_registry, *at_calls;
    bool lost, retired;
    char refusal[256];    /* the last registration error logged */
    char last_error[256]; /* the last socket error logged */

    struct inventory_watch *inventory_watch;
    struct divvyd_call *asking; /* the request for the lease list */
    struct inventory gpus;
    bool seen;         /* the inventory has been received */
    bool divvyd_down;  /* divvyd has not responded for a minute */
    bool taken;        /* NVIDIA's device plugin offers the GPUs */
    struct timer late; /* sets `divvyd_down` */
    uint64_t *leases;
    size_t lease_count, lease_alloc;
    struct publisher *publisher;
    struct sweep *sweep;
    struct assigned_slices *assigned;
};

/* The GPU of a DRA pool name, or NULL. */
const struct inventory_gpu *driver_gpu(const struct driver *d, const char *pool);

/* ---- prepare.c ---- */

/*
 * Handles a prepare call, or an unprepare call if `unprepare` is set. Responds when all its claims
 * are done.
 */
void prepare_begin(struct driver *d, struct grpc_call *c, const void *message, size_t len,
                   bool unprepare);

#endif
