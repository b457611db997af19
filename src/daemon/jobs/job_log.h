/*
 * job_log.h - what happened to each job, in divvyd's log.
 *
 *     job_log(j, LOG_NOTE, "started on %s", where);   // job 41 of anna: started on gpu1
 */
#ifndef DIVVY_DAEMON_JOBS_JOB_LOG_H
#define DIVVY_DAEMON_JOBS_JOB_LOG_H

#include "base/log.h"

struct job;

/*
 * Logs one line that begins with "job 41 of anna: ", or "job 41_7 of anna: " for an array task.
 * Control characters are replaced, so the text may contain a user's words, but no command line.
 */
void job_log(const struct job *j, enum log_level level, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

#endif
