/*
 * holds.h - sets and explains the hold of a job (enum job_hold).
 *
 * A hold can be set in every unfinished state, and takes effect whenever the job is pending,
 * except in a move. A job that is preparing gives up its placement. One that runs is not disturbed.
 *
 *     job_set_hold(j, JOB_HOLD_USER, NULL, e);
 *     job_set_hold(j, JOB_HOLD_NONE, NULL, e);
 */
#ifndef DIVVY_DAEMON_JOBS_HOLDS_H
#define DIVVY_DAEMON_JOBS_HOLDS_H

#include "core/job/job.h"

struct job;
struct reason;

/*
 * Replaces the job's hold and its cause. `cause` is a sentence for the reason of a pending job, or
 * NULL. Errors are failed writes, which reload the state.
 */
int job_set_hold(struct job *j, enum job_hold hold, const char *cause, struct err *e);

/* Fills in the reason of a job that is held. */
void job_hold_reason(const struct job *j, struct reason *ret);

#endif
