/*
 * publish.h - the ResourceSlices of this node in the API server, as they shall be.
 *
 * An API server may leave out fields that it does not know, or whose gate is off, without a
 * word. So a sample is sent first that is not stored, and what comes back says what can be
 * told to this server; each object that is written is looked at in the same way.
 *
 * The kubelet deletes the objects when it starts, and 30 s after its driver has gone. They
 * are watched, and made again; but only once it knows its driver: it turns away a pod that comes
 * earlier ("DRA driver gpu.divvy is not registered"), and tries again after more than a minute.
 *
 *     const struct publisher_callbacks user = { .known = known, .serves = serves, .arg = me };
 *     struct publisher *p = publish_new(loop, api, "n1", false, &user);
 *     static void known(void *arg)         // what the server keeps is known, or has changed
 *     {
 *         publish_set(p, objects);         // for publish_format(p), and what publish_server_features says
 *     }
 */
#ifndef DIVVY_KUBERNETES_DRA_PUBLISH_H
#define DIVVY_KUBERNETES_DRA_PUBLISH_H

#include "kubernetes/transport/apiserver.h"
#include "kubernetes/dra/resource_slices.h"

struct publisher;

struct publisher_callbacks {
    void (*known)(void *arg);  /* is called in the loop */
    bool (*serves)(void *arg); /* would the kubelet bring us a pod that came now? */
    void *arg;
};

/* `node` is borrowed for as long as this lives. */
struct publisher *publish_new(struct loop *l, struct apiserver *api, const char *node, bool evict,
                              const struct publisher_callbacks *user);
/* The objects stay. NULL is fine. */
void publish_free(struct publisher *p);

/* NULL: nobody knows yet what the server keeps. */
const struct resource_slices_format *publish_format(const struct publisher *p);
/* Fills in what the server keeps; the leases are the caller's. */
void publish_server_features(const struct publisher *p, struct offer_rules *ret);

/* These are wanted from now on, and no others; a list, which is taken. */
void publish_set(struct publisher *p, json_t *take_objects);
/* The server has them as they were wanted last, as far as anybody knows. */
bool publish_is_done(const struct publisher *p);

/* A kubelet has started, perhaps after an upgrade: asks again what the server keeps. */
void publish_recheck_features(struct publisher *p);

#endif
