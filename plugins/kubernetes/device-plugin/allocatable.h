/*
 * allocatable.h - how many devices the scheduler believes this node to have.
 *
 * It learns that from the kubelet's next report, up to 10 s late. Growing is harmless. But a pod
 * that it sends here to a device that is off the kubelet's list is rejected for good. So before
 * one leaves the list:
 *
 *     1  the node's number is lowered at the API server, and the scheduler stops at once
 *     2  half a second later the number is looked at again: the kubelet's report may have come
 *        in between, and then it begins anew
 *     3  what the scheduler had sent before has been taken up by the kubelet
 *     4  the kubelet gets the shorter list, and the number is looked at once more
 *     5  divvyd is told that nobody can get it any more (offers.c), and cuts
 *
 * What grows is told at once, too: pods that wait for it start up to 10 s earlier.
 *
 * Without access to the API server 4 and 5 are done at once, and the log says what that means.
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_ALLOCATABLE_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_ALLOCATABLE_H

#include <stdbool.h>
#include <stdint.h>

#include "kubernetes/transport/apiserver.h"

struct plugin;

struct allocatable {
    struct apiserver_call *asking;
    struct timer timer;
    char *path;        /* of the node */
    char *wanted;      /* what the node was last compared with */
    bool busy;         /* from the first step to the last */
    bool told;         /* that there is no access */
    int64_t since_us;  /* it began */
    int64_t retry_us;  /* after a failure, only a withdrawal is attempted before this time */
    char trouble[256]; /* told already */
};

void allocatable_start(struct plugin *p);
void allocatable_stop(struct plugin *p);

/* The devices have changed: takes the steps that follow, if any do. */
void allocatable_sync(struct plugin *p);

#endif
