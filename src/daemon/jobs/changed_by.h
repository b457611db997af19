/*
 * changed_by.h - records who has changed another user's job, in the log and for `divvy show`.
 *
 *     job 41 of anna: changed (limit_us, nice) by bob
 *
 * The log has every such request, and the job its last author. All functions do nothing if `by` is
 * the job's owner.
 */
#ifndef DIVVY_DAEMON_JOBS_CHANGED_BY_H
#define DIVVY_DAEMON_JOBS_CHANGED_BY_H

#include <jansson.h>
#include <sys/types.h>

#include "base/err.h"

struct job;

/* Logs what was done, such as "held", to the job or to `count` tasks of its array, and by whom. */
void job_log_author(const struct job *j, size_t count, uid_t by, const char *what);

/* Stores the author with the job, in this iteration's transaction. */
int job_set_changed_by(struct job *j, uid_t by, struct err *e);

/* Does both for an applied change (core/proto/job_change.h) of a job, or of an array's tasks. */
int job_record_change(struct job *const *jobs, size_t count, uid_t by, json_t *change,
                      struct err *e);

#endif
