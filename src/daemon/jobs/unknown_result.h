/*
 * unknown_result.h - holds the jobs of a restored database, which may have run since the backup.
 *
 * Nothing starts from such a record until it is released, not even a notification command. If a
 * job's result is lost, only the owner can tell whether `afterok` or `afternotok` was met. So that
 * dependency becomes `afterany`, and the hold is the owner's own, with a stored reason.
 */
#ifndef DIVVY_DAEMON_JOBS_UNKNOWN_RESULT_H
#define DIVVY_DAEMON_JOBS_UNKNOWN_RESULT_H

struct daemon;
struct job;

/* Call in a transaction, once the attempts that have a job directory are watched. */
void unknown_result_hold_jobs(struct daemon *d);
/* Call in a transaction, before the end of `lost` is recorded. */
void unknown_result_hold_dependents(const struct job *lost);

#endif
