/*
 * pods.h - which pod has which device, and what follows for divvyd's leases. Pure.
 *
 * The kubelet knows the pods, divvyd the leases. Both survive whatever happens to this
 * program, so it keeps nothing: it compares the two and takes the next step. A lease
 * names its device and its pod in its id. It is given back when its pod is gone and a
 * look at the card that is younger than that shows no process there.
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_PODS_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_PODS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

#define LEASE_ID_SIZE 129u

struct pod_device {
    char *resource, *id;
    char *pod;        /* "namespace/name" */
    char *container;  /* its name there */
    char *uid;        /* only from kubelet_checkpoint.h; replaces `pod` in the lease id */
    bool unconfirmed; /* the pod may have ended: it keeps a lease, but gets no new one */
    uint32_t replica; /* which replica of `id` it holds, from 1 (replicas.h); 0: all of it */
};

struct pods {
    struct pod_device *list;
    size_t count, alloc;
    int64_t asked_us; /* boot time; 0: the kubelet has not answered yet */
};

#define PODS_INIT                                                                                  \
    {                                                                                              \
        .list = NULL                                                                               \
    }
void pods_done(struct pods *p);
/* The first container that has it, or NULL. */
const struct pod_device *pods_find(const struct pods *p, const char *id);
/* What PodResources List answered. -EPROTO. `ret` is filled only on success. */
int pods_read(const void *message, size_t len, int64_t asked_us, struct pods *ret, struct err *e);

/* ---- leases ---- */

struct pod_lease {
    uint64_t number;
    char id[LEASE_ID_SIZE]; /* of its holder, as pod_lease_id makes it */
    bool held;              /* its slice is there */
};

struct pod_leases {
    struct pod_lease *list;
    size_t count, alloc;
};

void pod_leases_done(struct pod_leases *l);
/* From the answer to GET /v1/leases: those of this program. -EPROTO. */
int pod_leases_read(const char *json, struct pod_leases *ret, struct err *e);

/* "DEVICE/NAMESPACE/POD"; of a long name the end, in which pods differ. */
void pod_lease_id(const struct pod_device *p, char ret[LEASE_ID_SIZE]);
/* Is it a lease of that device? */
bool pod_lease_is_of(const struct pod_lease *l, const char *device);

struct devices;

enum pod_step {
    POD_DONE = 0,
    POD_LEASE,   /* `device` is to be leased for `holder` */
    POD_RELEASE, /* `lease`; it is out of the list then */
};

struct pod_next {
    enum pod_step step;
    const struct pod_device *holder;
    const struct device *device;
    struct pod_lease lease;
};

/*
 * The next step; begin with *at 0 and call it until POD_DONE. Each is given once, so that one which
 * fails keeps no other back.
 */
struct pod_next pods_next_step(const struct pods *p, struct pod_leases *l, const struct devices *d,
                               size_t *at);

/* Is there a lease whose pod is gone, and nobody has looked at the cards since? */
bool pods_need_inventory_refresh(const struct pods *p, const struct pod_leases *l,
                                 const struct devices *d);

/*
 * May a container that was given this device start, as it asked at `since_us`? Else `ret_why` says
 * what is missing. `cdi` is the file that describes the devices; NULL: it is not known.
 */
bool pods_may_start(const struct pods *p, const struct pod_leases *l, const struct devices *d,
                    const char *id, int64_t since_us, const char *cdi, struct err *ret_why);

#endif
