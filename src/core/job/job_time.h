/*
 * job_time.h - a job's time limit.
 */
#ifndef DIVVY_CORE_JOB_JOB_TIME_H
#define DIVVY_CORE_JOB_JOB_TIME_H

#include "core/job/job.h"

/*
 * The length by which a job is admitted, classed as short or long, and fitted to deadlines and time
 * windows; 0: unlimited. Its time limit, on which reservations and backfill rely, may be longer.
 */
static inline int64_t job_nominal_us(const struct job_attrs *f)
{
    return f->nominal_us ? f->nominal_us : f->limit_us;
}

/*
 * Did more than `us` of its nominal length remain when its time limit was last set? A job without
 * --time that had run for that length by then is judged by its whole time limit.
 */
static inline bool job_is_longer(const struct job_attrs *f, int64_t us)
{
    if (f->soft_time && f->nominal_us && f->spent_us >= f->nominal_us)
        return f->limit_us <= 0 || f->limit_us > us;
    return job_nominal_us(f) <= 0 || job_nominal_us(f) - f->spent_us > us;
}

/* True for a job without --time that may run beyond its nominal length. */
static inline bool job_has_overtime(const struct job_attrs *f)
{
    return f->soft_time && job_nominal_us(f) != f->limit_us;
}

/* True if the job's time limit is longer than `length_us`, or if it has none. */
static inline bool job_limit_exceeds(const struct job_attrs *f, int64_t length_us)
{
    return !f->limit_us || f->limit_us > length_us;
}

#endif
