/*
 * stop.h - the one path by which divvyd stops a job, or lets it run again.
 *
 * The caller says which rule applies and why. stop_decide (core/job/stop.h) says whether that is
 * allowed, and whether the job runs again. The stop is then committed and logged, and after the commit
 * the supervisor gets it with the same sentence, for the job's output.
 *
 *     struct stop s = stop_by_rule(STOP_IDLE);
 *     (void)job_stop(j, &s, &why, NULL);
 *
 * The stop is stored with the attempt, and whether the job runs again as enum job_next_run. What
 * somebody has asked for stands. What divvyd has decided, job_stop_settle decides again once the exit
 * is known.
 */
#ifndef DIVVY_DAEMON_JOBS_STOP_H
#define DIVVY_DAEMON_JOBS_STOP_H

#include "core/job/reason.h"
#include "core/job/stop.h"
#include "core/job/sweep/withdrawal.h"
#include "host/jobdir/jobdir.h"

struct job;

/* Does the job return to the queue after its attempt, apart from --retries? */
bool job_runs_again(const struct job *j);
/* True if a move has ended its attempt, and nobody has requeued or cancelled it meanwhile. */
bool job_has_stopped_for_move(const struct job *j);
/* For a job in any state: is it ending, and likely to run again? Its exit may not be known yet. */
bool job_expects_rerun(const struct job *j);
/* Would the job run again after this stop? For warnings and reasons. */
bool job_would_rerun(const struct job *j, const struct stop *s);

/*
 * Stops a starting or running job. -ECANCELED: the stop is not allowed, and nothing has changed.
 * -EBUSY: the job is in another state. Other errors are failed writes, which reload the state.
 */
int job_stop(struct job *j, const struct stop *s, const struct reason *why, struct err *e);

/*
 * Ends a job in any live state, for good. `who` is shown as "cancelled by WHO". A job that was
 * ending anyway keeps its result. False: a write has failed.
 */
bool job_cancel(struct job *j, enum stop_rule rule, const char *who, struct err *e);
/* The same, with the `name` and the `text` of the clause REASON_CANCELLED. */
bool job_cancel_for(struct job *j, const struct stop *stop, const char *who, const char *purpose,
                    const char *text, struct err *e);

/* As job_cancel, for the owner of a sweep who gives up this task. */
bool job_withdraw(struct job *j, enum withdrawal how, struct err *e);

/*
 * `divvy requeue`, for a job that has started. If it is being preempted, this ends its grace period.
 * -EBUSY: it has not started, or was cancelled. -EINVAL: it may not run twice.
 */
int job_requeue(struct job *j, const char *who, struct err *e);

/* For an attempt that `s` has ended already: decides whether the job runs again, and returns that. */
bool job_rerun_after(struct job *j, const struct stop *s);
/* The same for a rule as such. */
bool job_rerun_after_rule(struct job *j, enum stop_rule rule);

/*
 * Call with the exit of an attempt, before its verdict is written. A job that ended before the stop
 * reached it keeps its result, and one that was preempted before it started stays in the queue.
 */
void job_stop_settle(struct job *j, const struct job_exit *x);

/* Logs the sentence of a stop that did not pass through job_stop, since no supervisor is left. */
void job_stop_log(const struct job *j, enum stop_rule rule, const struct reason *why);

/* What the supervisor of a job that is being stopped is to do. */
enum jobdir_stop job_stop_request(const struct job *j, struct jobdir_notice *ret_notice);

#endif
