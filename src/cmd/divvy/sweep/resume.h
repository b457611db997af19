/*
 * resume.h - the steps of a rerun, such as `divvy submit --again ID --sweep --failed`.
 *
 * The command copies the latest run of each unsuccessful task, so an earlier correction stays. It then
 * gives the same options to the tasks that --max-failures holds, and releases them.
 */
#ifndef DIVVY_CMD_DIVVY_SWEEP_RESUME_H
#define DIVVY_CMD_DIVVY_SWEEP_RESUME_H

#include "client/command/sweep_targets.h"
#include "client/submit/snapshot_job.h"

/* What --again selects, beside the job that it names. */
struct resume_selection {
    bool batch;        /* the whole batch file */
    bool failed;       /* only what did not complete in its latest run */
    const char *tasks; /* as in --array; NULL: all */
};

/*
 * Appends the jobs and arrays that have the latest runs of the selected tasks of `v`, with the tasks'
 * indices where they are needed. For all of a batch file, a line with an array stays that array.
 */
int resume_find_sources(struct client *c, const struct job_view *v,
                        const struct resume_selection *wanted, struct job_ids *ret, struct err *e);
/* Returns a copy of `change` that selects the tasks of one of these sources. */
json_t *resume_change_for(const struct job_view *v, const struct job_id_arg *source,
                          json_t *change);

/* Returns the items for POST /v1/batch/again: `change` for each job or array of `failed`. */
json_t *resume_copies(const struct job_ids *failed, json_t *change);

/*
 * Says once if a copy keeps an old snapshot, and once if it keeps an old job script. `first` is the
 * view of the first of `sources`, which may be NULL if there is no other.
 */
void resume_note_old_code(struct client *c, const struct job_snapshot *snapshot,
                          const struct job_view *first, const struct job_ids *sources,
                          const json_t *change);
/* Says that `latest` is copied in place of the job that the user has named. */
void resume_note_latest_run(const struct job_view *latest);

/* Changes and releases the jobs of `held`. Prints errors and returns an exit status. */
int resume_held(const struct session *s, struct client *c, const struct job_ids *held,
                json_t *change);

#endif
