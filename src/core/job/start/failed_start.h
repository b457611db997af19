/*
 * failed_start.h - keeps the cause of a failed start from other users.
 *
 * The cause is free text that can name the job's directory, output, command or files, which are
 * private. A failed start is recognized by its code: the exit kind EXIT_NOT_STARTED, or the reasons
 * REASON_NOT_STARTED and REASON_START_FAILED. Other users get none of its text:
 *
 *     cannot enter the working directory /home/anna/model: Stale file handle
 *     it could not be started
 */
#ifndef DIVVY_CORE_JOB_START_FAILED_START_H
#define DIVVY_CORE_JOB_START_FAILED_START_H

#include "core/job/api_views.h"

#define FAILED_START_PUBLIC_TEXT "it could not be started"

/* Returns the job's reason as other users may see it, or NULL if it has none. */
const char *failed_start_public_reason(const struct job_view *v);

/* Hides the cause in `job`, which is the JSON form of `v`. */
void failed_start_hide_in_job(json_t *job, const struct job_view *v);

/* Hides the cause in `why`, which comes from why_view_to_json. */
void failed_start_hide_in_why(json_t *why);

#endif
