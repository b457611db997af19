/*
 * replica_room.h - whether a replica could start if certain other replicas were stopped.
 *
 * A service asks this before it gives up its replicas, while it sleeps, and before another service
 * yields to it. The answer is a forecast: nothing is reserved, and the scheduler is unchanged.
 *
 *     struct room_query q = { .job = &job, .hints = &hints, .gone = ids, .gone_count = 2 };
 *     if (sched_replica_room(s, inv, &q, now) == ROOM_NOW) … stop those jobs …
 */
#ifndef DIVVY_CORE_SCHED_SERVICES_REPLICA_ROOM_H
#define DIVVY_CORE_SCHED_SERVICES_REPLICA_ROOM_H

#include "core/sched/sched.h"
#include "core/sched/services/replica_hints.h"

struct room_query {
    const struct sched_job *job;       /* a pending replica; with ID 0, one that is submitted now */
    const struct replica_hints *hints; /* for ID 0 */
    const uint64_t *gone;              /* distinct jobs to do without, running or pending */
    size_t gone_count;
    bool ignore_queue; /* no reservation or place of the owner counts, and nothing is preempted */
    struct placement *ret_place; /* ROOM_NOW: gets where, unless it has to preempt; may be NULL */
};

enum room {
    ROOM_NOW = 0, /* once those jobs, the jobs that are ending and any preempted ones are gone */
    ROOM_LATER,   /* it would wait for running jobs, a limit, a reservation or a time window */
    ROOM_NONE,    /* no open GPU can serve it beside the remaining replicas */
};

/*
 * Earlier reservations count, but jobs without one do not: the replica is next in line, or the
 * caller keeps the placement for it (kept_places.h).
 */
enum room sched_replica_room(struct sched *s, const struct inventory *inv,
                             const struct room_query *q, struct now now);

#endif
