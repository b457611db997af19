/*
 * kept_places.h - the placements that a service keeps while no replica of its own runs there.
 *
 * Each is a time window (windows/time_window.h) from now on, without an end. So no other job starts
 * or gets a reservation there, and the service's next replica finds it free. It also passes the
 * untimed reservation of that GPU. A place stops no job, and is no holder of the GPU. The caller
 * decides how long it lasts, and charges for it.
 *
 *     struct kept_place p = { .number = 1, .placement = &last, .limited = true };
 *     if (sched_keep_places(s, inv, &replica, &p, 1, now)) … run a cycle …
 */
#ifndef DIVVY_CORE_SCHED_SERVICES_KEPT_PLACES_H
#define DIVVY_CORE_SCHED_SERVICES_KEPT_PLACES_H

#include "core/sched/sched.h"

struct kept_place {
    uint32_t number; /* of the replica that it is for; at least 1 */
    const struct placement *placement;
    bool lent;    /* the first replica of another service of the owner may start there */
    bool limited; /* it counts against the owner's limits, except for a replica that may fill it */
};

/*
 * Replaces the places of the job's service; they are copied. One ends by itself when a replica with
 * its number starts on a placement of that size. Returns true if anything changed.
 */
bool sched_keep_places(struct sched *s, const struct inventory *inv, const struct sched_job *job,
                       const struct kept_place *places, size_t count, struct now now);

/* True if both have the same number of GPUs, slices of the same profiles, or equal shares. */
bool placements_have_same_size(const struct placement *a, const struct placement *b);
/* True if they are also at the same positions on the same GPUs. */
bool placements_are_at_same_place(const struct placement *a, const struct placement *b);

#endif
