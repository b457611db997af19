/*
 * next_job.h - `divvy change --next`: puts pending jobs first.
 *
 * The owner's request puts a job first among their own jobs, and an operator's first of all;
 * core/sched/order/next_job.h has the rules. The owner's choice lasts as long as the job. An
 * operator's covers one start of the job as it was requested, so that its owner cannot reuse it:
 * after a requeue, or if the owner requests more, the job is only first among its owner's.
 *
 * A single task that is put first also gets the next free slot of its array.
 */
#ifndef DIVVY_DAEMON_QUEUE_NEXT_JOB_H
#define DIVVY_DAEMON_QUEUE_NEXT_JOB_H

#include "daemon/jobs/jobs.h"

/*
 * `jobs` are one or more pending jobs of one submission. Returns -EPERM if the caller is not an
 * operator and the account orders the jobs of all its users together.
 */
int next_job_request(struct job *const *jobs, size_t count, const struct api_caller *who,
                     struct err *e);

/*
 * Withdraws what a change from `old` to `changed` ends: a nice value undoes --next. `jobs` as above.
 * Requires an open transaction. Returns 1 if the owner has lost an operator's choice.
 */
int next_job_after_change(struct job *const *jobs, size_t count, const struct api_caller *who,
                          const json_t *change, const struct job_spec *old,
                          const struct job_spec *changed, struct err *e);

#endif
