/*
 * soft_limit.h - a per-user GPU limit that applies only while other users wait. Private to
 * core/sched.
 *
 * Each user may hold a percentage of the GPUs (compute_part_ppm in the per-user limits; at least
 * one GPU). The limit applies only while another user who is within it has a pending job. Then:
 * - a job that would exceed it starts after all other jobs that can start now, and only if it
 *   delays no reservation;
 * - such a job has no reservation of its own;
 * - no job is rejected or stopped because of it.
 *
 * A user whose jobs are all blocked by other limits does not count as waiting. A slice counts as
 * its fraction of the GPU's compute, whatever its memory.
 *
 * A waiting user therefore gets capacity only when a running job ends, and max_time bounds how long
 * that takes.
 *
 * A user who holds nothing may run one job of any size, so no job waits forever because of its
 * size, and their later jobs leave room for it (limits/first_job.h). If all waiting users are over
 * the limit, it has no effect.
 *
 * A cycle passes over the queue twice: first without the jobs that exceed the limit, and then, once
 * no other job can start, with them (`open`).
 */
#ifndef DIVVY_CORE_SCHED_SOFT_LIMIT_H
#define DIVVY_CORE_SCHED_SOFT_LIMIT_H

#include "core/sched/limit_counter.h"

struct soft_limit {
    uint64_t max_ppm;                     /* the limit, in ppm of one GPU; 0: none */
    const struct limit_counter *waits[2]; /* up to two users with a pending job within the limit */
    bool up_to_date;                      /* `waits` is up to date */
    bool open;                            /* second pass: jobs over the limit may start */
};

/* Sizes the limit from the GPUs that accept jobs, and calls long_jobs_update. */
void soft_limit_refresh(struct sched *s, const struct inventory *inv);
/* Updates `waits`, which soft_limit_exceeded otherwise does on demand. */
void soft_limit_find_waiting(struct sched *s, const struct inventory *inv);
/* True if another job of this group would exceed its user's limit while another user waits. */
bool soft_limit_exceeded(struct sched *s, const struct inventory *inv, const struct job_group *sh,
                         struct limit_excess *ret_over);
/* The same with the usage in `use`. False unless that is a copy of the counter of this limit. */
bool soft_limit_lacks_room(struct sched *s, const struct inventory *inv,
                           const struct limit_counter *use, const struct job_group *sh,
                           struct limit_excess *ret_over);
/* Like soft_limit_exceeded, but false during the second pass. */
bool soft_limit_defers(struct sched *s, const struct inventory *inv, const struct job_group *sh);
/* True if the group's user would be within the limit with this placement, whoever waits. */
bool soft_limit_allows(const struct sched *s, const struct job_group *sh,
                       const struct placement *p);
/* Begins the second pass. Returns false if it has already begun or does not apply. */
bool soft_limit_relax(struct sched *s);
#endif
