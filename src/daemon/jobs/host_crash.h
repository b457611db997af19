/*
 * host_crash.h - after a crash of the host, names the jobs that had ended in the minute before it.
 *
 * Divvy syncs a job's result, but the kernel writes the job's own files up to half a minute later.
 * Syncing these would make each job wait for other users' writes. So such jobs keep their state, get
 * a note, and are listed in a warning for three days.
 *
 * While jobs start and end, divvyd records every ten seconds that the host is alive. It deletes that
 * record when it stops, so one from an earlier boot shows a crash, and gives its time.
 */
#ifndef DIVVY_DAEMON_JOBS_HOST_CRASH_H
#define DIVVY_DAEMON_JOBS_HOST_CRASH_H

struct api_caller;
struct config_warnings;
struct daemon;
struct job;

/* The first call after the jobs were loaded looks for a crash. */
void host_crash_tick(struct daemon *d);
/* Call when a job has started or ended, in the same transaction, while it has its attempt. */
void host_crash_on_state_change(const struct job *j);
/* Call when the database was restored from a backup, whose record shows no crash. */
void host_crash_on_restore(struct daemon *d);
/* Records an orderly stop of divvyd, and commits that. */
void host_crash_on_stop(struct daemon *d);

/* Lists the caller's own jobs, or all of them for an operator. */
void host_crash_add_warning(const struct daemon *d, const struct api_caller *who,
                            struct config_warnings *ret);

#endif
