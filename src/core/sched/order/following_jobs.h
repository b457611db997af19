/*
 * following_jobs.h - the pending jobs that could start after the one that starts now, by priority.
 * Private to core/sched.
 *
 * Of jobs with equivalent requests, it lists only as many as the room could hold, so its cost does
 * not depend on the number of pending jobs. It omits jobs with a timed reservation, those that a
 * limit blocks, and those that would not end before their GPUs, CPUs or RAM are reserved.
 *
 *     AUTO(following_jobs) struct following_jobs f = following_jobs_list(s, inv, e, 0, PPM, now);
 *     for (struct entry *next; (next = following_jobs_next(s, &f, now));)
 */
#ifndef DIVVY_CORE_SCHED_ORDER_FOLLOWING_JOBS_H
#define DIVVY_CORE_SCHED_ORDER_FOLLOWING_JOBS_H

#include "core/sched/internal.h"

struct following_jobs {
    struct equivalent_followers *lists;
    size_t count, alloc;
};

/*
 * `movable` is a bit mask of the reservations whose GPUs are no obstacle. `room_ppm` is the memory that
 * is left beside `starting`, in ppm of a GPU.
 */
struct following_jobs following_jobs_list(struct sched *s, const struct inventory *inv,
                                          const struct entry *starting, uint64_t movable,
                                          uint64_t room_ppm, struct now now);
/* Removes and returns the first job; NULL at the end. */
struct entry *following_jobs_next(const struct sched *s, struct following_jobs *f, struct now now);
void following_jobs_done(struct following_jobs *f);

#endif
