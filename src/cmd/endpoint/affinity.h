/*
 * affinity.h - remembers which replica each client, or each conversation, last used.
 *
 * A table, not a hash of the client onto the replicas: a new client can then go to the least busy
 * replica, and a new replica takes no client away from its session. When the table is full, a
 * client that has long been silent is forgotten. No I/O.
 */
#ifndef DIVVY_CMD_ENDPOINT_AFFINITY_H
#define DIVVY_CMD_ENDPOINT_AFFINITY_H

#include <stddef.h>

#include "base/clock.h"

#define AFFINITY_CLIENTS_MAX 4096
#define AFFINITY_BUCKETS 1024
#define AFFINITY_IDLE_US CLOCK_HOUR

struct affinity_entry {
    uint64_t client, serial;
    int64_t used_us;
    unsigned open; /* requests of a conversation; the caller counts them */
    uint16_t next; /* private: in its bucket */
};

/* Starts as all zeros. */
struct affinity {
    struct affinity_entry *entries;
    size_t count, alloc, next_candidate;
    uint16_t buckets[AFFINITY_BUCKETS]; /* entries are numbered from 1 */
};

void affinity_done(struct affinity *a);

/* The serial of the client's replica; 0 if it has none, or was silent for AFFINITY_IDLE_US. */
uint64_t affinity_get(const struct affinity *a, uint64_t client, int64_t now_us);
/* Keeps `open`. An entry is valid until the next call of this function. */
struct affinity_entry *affinity_set(struct affinity *a, uint64_t client, uint64_t serial,
                                    int64_t now_us);
/* NULL if there is none, or if it has been silent for AFFINITY_IDLE_US without an open request. */
struct affinity_entry *affinity_find(const struct affinity *a, uint64_t client, int64_t now_us);
/* Gives the entry to another client, for which affinity_find has found none. */
void affinity_rename(struct affinity *a, struct affinity_entry *entry, uint64_t client);

#endif
