/*
 * objects.h - the tree of objects through which a process talks to the module.
 *
 *     client                        one for each session, and one for many a query
 *         config session            the right to change instances
 *         monitor session           the right to see all instances
 *         device                    counts as a use of the GPU
 *             subdevice             takes most requests
 *                 event
 *                 GPU instance subscription         keeps the instance from being destroyed,
 *                     compute instance subscription and limits the subdevice's answers to it
 *
 * Objects are private to a process. Others see only their references (usage.h). Freeing an object
 * frees those below it, and closing a descriptor frees the clients that were made through it.
 */
#ifndef STANDIN_OBJECTS_H
#define STANDIN_OBJECTS_H

#include <stdbool.h>
#include <stdint.h>

#include "nvidia_headers.h"

/* An event object's position in the machine's events; see events.h. */
struct listener {
    int fd; /* the descriptor that is polled */
    NvU32 notifier;
    bool enabled;
    uint64_t seen; /* the sequence number of the last event that it has passed */
};

struct object {
    struct object *next; /* of all objects; older ones come later */
    struct object *parent;
    NvHandle client, handle;
    NvU32 class;
    uint32_t gpu;    /* NO_GPU above a device */
    uint32_t gi, ci; /* SIM_NO_INSTANCE above a subscription */
    int reference;   /* -1: none */
    int fd;          /* through which it was made */
    struct listener listener;
};

/* NV_ESC_RM_ALLOC. Sets p->hObjectNew if that is 0, and *ret_gpu even on failure. */
NV_STATUS objects_allocate(int fd, NVOS21_PARAMETERS *p, uint32_t *ret_gpu);
void objects_free(struct object *o);
void objects_free_descriptor(int fd);

struct object *objects_first(void);
struct object *objects_find(NvHandle client, NvHandle handle);

/* The instances that the object's device is subscribed to (kmigmgrGetInstanceRefFromDevice). */
struct scope {
    uint32_t gi, ci; /* SIM_NO_INSTANCE: none */
};
struct scope objects_scope(const struct object *o);

/* Whether its client is an administrator or has a config session. */
bool objects_may_configure(const struct object *o);
bool objects_has_monitor_session(const struct object *o);

#endif
