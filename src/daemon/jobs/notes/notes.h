/*
 * notes.h - records notes for the owner of a job (core/job/output/job_notes.h).
 *
 *     job_add_note(j, (struct job_note){ .text = text, .topic = "ram" });
 *
 * A note belongs to the job's latest attempt, and is written in this iteration's transaction. A
 * failure is only logged. A warning that work will be stopped goes to attempt_note instead.
 */
#ifndef DIVVY_DAEMON_JOBS_NOTES_NOTES_H
#define DIVVY_DAEMON_JOBS_NOTES_NOTES_H

#include "core/job/output/job_notes.h"

struct job;
struct jobdir_spec;

/* The topic of the only note that passes from one attempt to the next. */
#define NOTE_LOWERED_LIMIT "lowered_limit"

/* New advice also goes to `divvy run` on a terminal. */
void job_add_note(const struct job *j, struct job_note note);
/* For both, the note may be from an earlier divvyd. */
bool job_has_note(const struct job *j, const char *topic);
void job_remove_note(const struct job *j, const char *topic);
/* True if the attempt before the present one has such a note. */
bool job_had_note(const struct job *j, const char *topic);
/* Adds the supervisor's notes from the job directory `dir`. It may be called repeatedly. */
void job_import_notes(const struct job *j, int dir);
/* Notes the ways in which the attempt that is being launched differs from the request. */
void job_add_launch_notes(const struct job *j, const struct jobdir_spec *spec);

/* Says why the job runs again on a whole GPU, for its output and its notes. NULL: it does not. */
const char *job_rerun_notice(const struct job *j);

#endif
