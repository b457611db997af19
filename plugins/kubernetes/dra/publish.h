/*
 * publish.h - keeps this node's ResourceSlices in the API server up to date.
 *
 * An API server silently drops fields that it does not know or whose feature gate is off. So a
 * sample is first sent as a dry run, and the response shows which features the server supports.
 * Each written object is checked in the same way.
 *
 * The kubelet deletes the objects when it starts, and 30 s after its driver has gone. They are
 * watched and re-created, but only once the kubelet has registered the driver: it rejects a pod
 * that arrives earlier ("DRA driver gpu.divvy is not registered") and retries only after more than
 * a minute.
 *
 *     const struct publisher_callbacks user = { .known = known, .serves = serves, .arg = arg };
 *     struct publisher *p = publish_new(loop, api, "n1", false, &user);
 *
 *     static void known(void *arg)
 *     {
 *         publish_set(p, objects);   // built for publish_format and publish_server_features
 *     }
 */
#ifndef DIVVY_KUBERNETES_DRA_PUBLISH_H
#define DIVVY_KUBERNETES_DRA_PUBLISH_H

#include "kubernetes/transport/apiserver.h"
#include "kubernetes/dra/resource_slices.h"

struct publisher;

struct publisher_callbacks {
    /* the server's features are known or have changed; called from the loop */
    void (*known)(void *arg);
    bool (*serves)(void *arg); /* true if the kubelet has registered the driver */
    void *arg;
};

/* `node` must outlive the publisher. */
struct publisher *publish_new(struct loop *l, struct apiserver *api, const char *node, bool evict,
                              const struct publisher_callbacks *user);
/* Leaves the objects in the API server. Accepts NULL. */
void publish_free(struct publisher *p);

/* NULL until the server's features are known. */
const struct resource_slices_format *publish_format(const struct publisher *p);
/* Sets `counters` and `taints` in `ret`; the other members are left alone. */
void publish_server_features(const struct publisher *p, struct offer_rules *ret);

/* Replaces the wanted objects. Takes the array. */
void publish_set(struct publisher *p, json_t *take_objects);
/* True if the server is known to have the objects of the last publish_set. */
bool publish_is_done(const struct publisher *p);

/* Probes the server's features again. Call it when a kubelet starts, as after an upgrade. */
void publish_recheck_features(struct publisher *p);

#endif
