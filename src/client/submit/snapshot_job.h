/*
 * snapshot_job.h - `divvy submit --snapshot`: moves jobs into a snapshot of their project.
 *
 * A job gets the snapshot's counterpart of its directory, of absolute paths on its command line, and
 * of the directories from which Python would import the project. Its output files stay as they are.
 *
 * Some paths still lead to the working copy: absolute paths in --param values, in `sh -c` or in a
 * script, and an editable installation in an environment that only the job's script activates.
 * Linked files, such as installed packages and ignored build products, are not frozen. A copy stays
 * frozen even if a job outside the snapshot writes the project's file. Python's shutil.rmtree refuses
 * a link, and git in a job reports the project's current commit.
 *
 *     AUTO(job_snapshot) struct job_snapshot snapshot = { .dir = NULL };
 *     job_snapshot_apply(session, &snapshot, &spec, e);   // for each job; the first copies the files
 *
 * Editable installations are looked for in the command's own environment, the active one, the
 * project's .venv and ~/.local. Their copies are added to PYTHONPATH, which precedes them.
 */
#ifndef DIVVY_CLIENT_SUBMIT_SNAPSHOT_JOB_H
#define DIVVY_CLIENT_SUBMIT_SNAPSHOT_JOB_H

#include "client/command/subcommand.h"
#include "core/job/job.h"
#include "host/snapshot/project_files.h"

struct job_snapshot {
    char *dir; /* NULL: not created yet */
    struct project_files project;
    bool warned;     /* --snapshot: of a path that leads to the working copy */
    char **unfrozen; /* --freeze: the files that were named as not frozen */
};

/* Says on standard error where a new snapshot is. Errors begin with "--snapshot". */
int job_snapshot_apply(const struct session *session, struct job_snapshot *s, struct job_spec *spec,
                       struct err *e);
/*
 * For the copy of a job that runs in the directory `cwd` of a snapshot: creates a new snapshot of that
 * project, and adds the key "snapshot" to `change`.
 */
int job_snapshot_renew(struct job_snapshot *s, const char *cwd, json_t *change, struct err *e);

/* The rest also serves --freeze (freeze_job.h). */

/* Copies the project that contains `cwd`, sets s->dir, and says on standard error where that is. */
int job_snapshot_create(struct job_snapshot *s, const char *cwd, struct err *e);
/* Records which queue the script that removes the snapshot `dir` must ask about a new job. */
int job_snapshot_record_server(const char *dir, struct err *e);
/* The same for the snapshot, if any, of a job that was copied from another server. */
int job_snapshot_adopt(const struct job_command *job, struct err *e);
/* Fails if the job had a snapshot that was removed. */
int job_snapshot_check_kept(const struct job_command *job, struct err *e);
/* Says on standard error which files the job's copy runs, if the job has a snapshot. */
void job_snapshot_note_copy(const struct job_snapshot *s, const struct job_command *job);
/* True if the job has --freeze or --snapshot. */
bool job_snapshot_is_used(const struct job_command *job);
/* The files stay. */
void job_snapshot_done(struct job_snapshot *s);

#endif
