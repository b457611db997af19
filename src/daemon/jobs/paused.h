/*
 * paused.h - the pause that a job's owner has asked for.
 *
 * It is a stored fact of a job that has started, and lasts through the end of an attempt and a restart
 * of divvyd. Meanwhile the job's processes are suspended, and a pending job does not start.
 *
 *     job_pause(j, false, e);
 *     job_resume(j, e);
 */
#ifndef DIVVY_DAEMON_JOBS_PAUSED_H
#define DIVVY_DAEMON_JOBS_PAUSED_H

#include "daemon/jobs/jobs.h"

/* Errors are failed writes, which reload the state. */
int job_pause(struct job *j, bool keeps_gpu, struct err *e);
int job_resume(struct job *j, struct err *e);

/* What the views call paused. */
static inline bool job_is_paused(const struct job *j)
{
    return j->paused_by_owner;
}

#endif
