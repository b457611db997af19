/*
 * retries.h - --retries: a job runs again after every end other than completed and cancelled.
 *
 * A retry keeps the job's ID, output and dependents, and gains nothing over a new job. It waits
 * behind the jobs that were submitted before it, and loses a place at the front and a time limit
 * beyond the maximum. The reruns of core/job/stop.h come first: they use up no retry, and keep the
 * job's place.
 *
 *     bool is_retry = !job_runs_again(j) && retries_apply(j);   // in attempts/attempt_end.c
 */
#ifndef DIVVY_DAEMON_JOBS_RETRIES_H
#define DIVVY_DAEMON_JOBS_RETRIES_H

#include "daemon/jobs/jobs.h"

/* True if the job is retried after its attempt, judging by the verdict so far. */
bool retries_apply(const struct job *j);
/* Call it before the job is requeued, which saves the count and any delay (retry_delay.h). */
void retries_use_one(struct job *j);
/* Lets a pending job with retry_wall_us start. Requires an open transaction. */
void retries_end_delay(struct job *j);
/* A forecast for an attempt that starts now: is the job retried if it reaches this time limit? */
bool retries_apply_at_limit(const struct job *j, int64_t limit_us);

/*
 * True if --max-failures could still hold another job of its sweep. Its retry then keeps its place
 * and has no delay, or all of them would start before the first final failure.
 */
bool retries_keep_place(const struct job *j);

#endif
