/* state.h - what driver.c and prepare.c share. */
#ifndef DIVVY_KUBERNETES_DRA_STATE_H
#define DIVVY_KUBERNETES_DRA_STATE_H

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
    int lock; /* the kubelet's folder for plugins, which only one of us has */
    struct dir_watch dirs;
    char *registry, *calls; /* paths of the sockets */
    char *plugins;          /* the kubelet's device plugin directory */
    struct grpc_server *at_registry, *at_calls;
    bool lost, retired;
    char refusal[256]; /* the kubelet's, told already */
    char trouble[256]; /* with the sockets, told already */

    struct inventory_watch *look;
    struct divvyd_call *asking; /* for leases */
    struct inventory gpus;
    bool seen;         /* the cards are known */
    bool away;         /* divvyd has not answered for long */
    bool taken;        /* NVIDIA's device plugin offers the cards */
    struct timer late; /* it is away then */
    uint64_t *leases;
    size_t lease_count, lease_alloc;
    struct publisher *publisher;
    struct sweep *sweep;
};

/* The card behind a pool's name, or NULL. */
const struct inventory_gpu *driver_gpu(const struct driver *d, const char *pool);

/* ---- prepare.c ---- */

/* Answers the call when all its claims have their slices, or have given them back. */
void prepare_begin(struct driver *d, struct grpc_call *c, const void *message, size_t len,
                   bool back);

#endif
