/* state.h - what device_sync.c, allocatable.c, plugin.c, reconcile.c and offers.c share. */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_STATE_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_STATE_H

#include "kubernetes/transport/divvyd_client.h"
#include "kubernetes/device-plugin/labels/node_labeller.h"
#include "kubernetes/device-plugin/devices.h"
#include "kubernetes/device-plugin/endpoint.h"
#include "kubernetes/transport/dir_watch.h"
#include "kubernetes/device-plugin/labels/mig_config_label.h"
#include "kubernetes/transport/inventory_watch.h"
#include "kubernetes/device-plugin/allocatable.h"
#include "kubernetes/device-plugin/plugin.h"
#include "kubernetes/device-plugin/kubelet_checkpoint.h"
#include "kubernetes/device-plugin/pending_pods.h"

/* A container that waits in PreStartContainer. */
struct prestart_call {
    struct plugin *plugin;
    struct grpc_call *call;
    char **ids;
    int64_t since_us;
    struct timer late;
    char why[ERR_TEXT_MAX]; /* it waits */
    struct prestart_call *next;
};

/* What divvyd was told last. */
struct offers_state {
    struct divvyd_call *asking;
    char *offer;
    bool basic; /* an older divvyd rejects "warning" and "containers" */
    int64_t since_us;
    char trouble[256]; /* told already */
};

struct plugin {
    struct loop *loop;
    struct settings settings;
    int lock; /* the kubelet's folder, which only one of us has */
    struct dir_watch dir;
    char *sockets, *pod_socket;
    bool lost, retired;

    struct endpoint **endpoints;
    size_t endpoint_count, endpoint_alloc;
    struct devices devices;
    struct pods pods;
    struct pod_leases leases;

    struct apiserver *api; /* NULL: there is no access */
    char *node;
    struct allocatable numbers;
    struct offers_state telling;
    struct mig_config_label *label;
    struct node_labeller *describe; /* NULL: as api */
    struct pending_pods *waiting;

    /* device_sync.c */
    struct inventory_watch *look;
    char remark[512]; /* told already */

    /* reconcile.c */
    struct kubelet_checkpoint *unlisted;
    struct timer round;
    struct grpc_client_call *listing;
    struct divvyd_call *asking;
    int64_t asked_us;
    size_t at;
    bool running, again; /* another one is wanted after it */
    bool stepped;
    char step_device[DEVICE_ID_SIZE];                  /* being leased */
    char refused_device[DEVICE_ID_SIZE], refusal[512]; /* the last that could not be */
    struct prestart_call *starts;
    char silence[256]; /* why the kubelet does not tell of its pods; told already */
};

/* ---- plugin.c ---- */

/* What the kubelet asks of any resource; the calls end in `name`. */
endpoint_handler_fn plugin_handle_request;

/* ---- device_sync.c ---- */

void device_sync_start(struct plugin *p);
void device_sync_stop(struct plugin *p);
/* An answer to GET /v1/inventory. False: it was none. */
bool device_sync_update(struct plugin *p, const char *json);
/* Pods, devices or settings have changed: names, and the lists of all resources. */
void device_sync_publish(struct plugin *p);

/* ---- offers.c ---- */

/* What may be given to pods has changed, or has not been told for a while. */
void offers_send(struct plugin *p);
void offers_stop(struct plugin *p);

/* ---- reconcile.c ---- */

void reconcile_start(struct plugin *p);
void reconcile_stop(struct plugin *p);
/* A round is wanted so soon; one that runs is followed by another. */
void reconcile_schedule(struct plugin *p, int64_t span_us);
/* A container waits from now on; takes the ids. */
void reconcile_add_prestart(struct plugin *p, struct grpc_call *call, char **ids);

#endif
