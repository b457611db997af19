/*
 * job_notes.h - the stored notes of a job's latest attempt (core/job/output/job_notes.h).
 *
 * They are a value in the table `meta`, so lists of jobs do not read them, and releases without
 * notes can open the database. store_prune deletes them with their job.
 */
#ifndef DIVVY_DAEMON_STORE_HISTORY_JOB_NOTES_H
#define DIVVY_DAEMON_STORE_HISTORY_JOB_NOTES_H

#include <jansson.h>

#include "daemon/store/store.h"

#define STORE_NOTES_PREFIX "job_notes." /* of a key; the job's ID follows */

/* Returns a new array, which is empty if that attempt has no notes that can be read. */
json_t *store_job_notes(struct store *s, uint64_t id, uint32_t attempt);
/* Replaces the job's notes, including those of an earlier attempt. */
int store_set_job_notes(struct store *s, uint64_t id, uint32_t attempt, json_t *notes,
                        struct err *e);

#endif
