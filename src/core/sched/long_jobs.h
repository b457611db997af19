/*
 * long_jobs.h - inside sched/: the per-user limit on long jobs (divvy.yaml's long_jobs).
 *
 * A job is long if its time limit exceeds policy.long_jobs.over_us and an ordinary job cannot
 * preempt it. One user's long jobs together hold at most a fraction of the GPUs (at least one GPU),
 * even on an idle server, so whatever a user holds beyond that comes back soon.
 *
 * On a small server that minimum can be everything. Jobs longer than a day therefore also count
 * against a second fence, multiday_jobs, which has the same fraction without the minimum.
 *
 * Each is a meter like any other (limit_counter.h), with two rules that prevent starvation:
 *   - a user with no long job running may start one of any size;
 *   - smaller jobs leave enough of the limit for the user's first pending long job.
 */
#ifndef DIVVY_CORE_SCHED_LONG_JOBS_H
#define DIVVY_CORE_SCHED_LONG_JOBS_H

#include "core/plan/place.h"
#include "core/sched/limit_counter.h"

void long_jobs_init(struct sched *s);
/* Does the job count against `f`, one of the two fences? `c` may be NULL. */
bool long_jobs_counts(const struct sched *s, const struct limit_scope *f, const struct sched_qos *c,
                      const struct sched_job *job);
/* Sizes the limit for this inventory, and finds each user's first pending long job. */
void long_jobs_update(struct sched *s, const struct inventory *inv);
/* Would a job's compute or GPU memory exceed the user's meter `m`? Fills `ret` if so. */
bool long_jobs_exceeded(const struct limit_counter *m, uint64_t compute_ppm, uint64_t mem_ppm,
                        struct limit_excess *ret);
/*
 * Sets RESTRICT_ALL for the GPUs to which a share of this shape must not spread: all but those of its
 * user's long jobs, if these are on as many GPUs as the limit allows. `bans` has one item per GPU.
 */
void long_jobs_confine(const struct sched *s, const struct inventory *inv,
                       const struct job_group *sh, enum gpu_restriction *bans);

#endif
