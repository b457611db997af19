/*
 * paused.h - whether a running job is paused.
 *
 * A job is paused from a SIGSTOP to the next SIGCONT that divvyd passes on. The record is a file in
 * the job directory, so it outlives divvyd and ends with the attempt.
 */
#ifndef DIVVY_DAEMON_JOBS_PAUSED_H
#define DIVVY_DAEMON_JOBS_PAUSED_H

#include "daemon/jobs/jobs.h"

/* Call it after a signal was requested in the job directory `dir`. */
void job_record_pause(const struct job *j, int dir, int signal);
/* `j` may be NULL. */
bool job_is_paused(const struct job *j);

#endif
