/*
 * start_retries.h - jobs that the host has kept from starting (core/job/start/start_retry.h).
 *
 * Such a job returns to the queue, and is set aside like a held job until its next try: it has no
 * reservation, and no slot of its array or of its owner's notification commands. A try is an
 * ordinary start. divvyd never looks at the job's paths, which may hang, or differ for its user.
 *
 * A batch job's failed try is withdrawn, and the next one gets the same attempt number. Nothing that
 * counts attempts therefore sees it. Only the time of the first failure and the reason are stored,
 * so a restart of divvyd tries every job at once. A slow failure also delays its owner's other
 * jobs (outages.h).
 *
 *     start_retries_on_fault(j);
 *     …
 *     if (j->attempt->later && job_runs_again(j))
 *         start_retries_delay(j);     // instead of JOB_EV_CLEARED
 *
 * An empty working directory that is not writable counts as a missing mount. A full disk keeps only
 * jobs with a GPU waiting if the output can be created, since another job may be the one that frees
 * space. A job with --wait, or from `divvy run`, waits only for a PAM session or for a slice that
 * replaces a vanished one. With --wait, it also waits for a file system that does not respond.
 *
 * When one of a user's delayed jobs starts, the failures of the others are forgotten, and they are
 * tried at once.
 */
#ifndef DIVVY_DAEMON_JOBS_START_RETRIES_H
#define DIVVY_DAEMON_JOBS_START_RETRIES_H

#include "core/job/reason.h"

struct api_caller;
struct config_warnings;
struct daemon;
struct job;

/* The host kept the attempt from starting. Sets its `later` and `requeue`, if the job may wait. */
void start_retries_on_fault(struct job *j);
/* Returns such an ending job to the queue. A failed write reloads the state. */
void start_retries_delay(struct job *j);

/* Call when a job is added to the table. */
void start_retries_add_job(struct job *j);
/* Call when a job's state has changed, in the same transaction. */
void start_retries_on_state_change(struct job *j);
/* Lets a pending job start afresh, and ends its owner's outage. Requires an open transaction. */
void start_retries_release(struct job *j);

/* Makes the jobs whose delay is over eligible. */
void start_retries_tick(struct daemon *d);

/* True if any job has failed to start, and has neither started nor ended since. */
bool start_retries_exist(const struct daemon *d);
/* The reason of a job with `retry_delayed`. */
struct reason_clause start_retries_clause(const struct job *j);
/* Adds a warning for each user who has such jobs, with one job's cause if `who` may see it. */
void start_retries_add_warnings(const struct daemon *d, const struct api_caller *who,
                                struct config_warnings *ret);

#endif
