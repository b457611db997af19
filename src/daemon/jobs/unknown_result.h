/*
 * unknown_result.h - the dependents of a job whose result a restored database lacks.
 *
 * Nobody but their owner can tell whether `afterok` or `afternotok` was met. So the dependency
 * becomes `afterany`, and the pending jobs are held, with a stored reason.
 */
#ifndef DIVVY_DAEMON_JOBS_UNKNOWN_RESULT_H
#define DIVVY_DAEMON_JOBS_UNKNOWN_RESULT_H

#include <stdbool.h>

struct job;
struct reason;

/* Call in a transaction, before the end of `lost` is recorded. */
void unknown_result_hold_dependents(const struct job *lost);
/* Was the job held in this way? If so, fills in the reason. */
bool unknown_result_reason(const struct job *j, struct reason *ret);
/* Call when a job is not held any more. */
void unknown_result_released(struct job *j);

#endif
