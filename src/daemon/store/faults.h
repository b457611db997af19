/*
 * faults.h - what happened to cards and slices, and what ended it.
 *
 * A row lasts, and counts until it is ended, or it is history at once. The oldest of
 * those that are over go when there are more than STORE_FAULTS_KEPT.
 */
#ifndef DIVVY_DAEMON_STORE_FAULTS_H
#define DIVVY_DAEMON_STORE_FAULTS_H

#include "core/gpu/health.h"
#include "daemon/store/store.h"

#define STORE_FAULTS_KEPT 10000

struct fault_row {
    uint64_t seq;
    struct fault fault;
    bool lasts;          /* until it is ended */
    uint64_t generation; /* of the slice that it names; 0: none, or not known */
    uint64_t job_id;     /* that ran there; 0: none */
    uid_t uid;           /* whose job; (uid_t)-1: nobody's */
    char user[64];
    int64_t over_wall_us; /* 0: it is not */
    char over[64];        /* what ended it: "a reset" */
};

/* Gives it its number: row->seq. */
int store_add_fault(struct store *s, struct fault_row *row, struct err *e);
/* More is known of it now. -ENOENT. */
int store_update_fault(struct store *s, const struct fault_row *row, struct err *e);

typedef int (*store_fault_fn)(const struct fault_row *row, void *arg);
/* Those that count still, and all since then; the oldest first. */
int store_each_open_fault(struct store *s, int64_t since_wall_us, store_fault_fn fn, void *arg,
                          struct err *e);
/* Those of a card, the newest first. */
int store_each_fault_of(struct store *s, const char *gpu_uuid, uint32_t limit, store_fault_fn fn,
                        void *arg, struct err *e);

#endif
