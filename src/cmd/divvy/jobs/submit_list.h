/*
 * submit_list.h - `divvy submit --batch FILE`, which submits one job per line.
 *
 *   # options, then -- and a command; or only a command
 *   --slice 1g.10gb --name first -- python3 train.py --seed 1
 *   ./evaluate.sh "all of it"
 *
 * Lines are split like #DIVVY directives (config/script_directives.h). The whole file is validated
 * before the first job is sent. Hundreds of jobs then share one request and one database
 * transaction, with the same durability as a single submit. If divvyd refuses a job, submission
 * stops, and a message says which of the earlier lines are queued.
 */
#ifndef DIVVY_CMD_DIVVY_JOBS_SUBMIT_LIST_H
#define DIVVY_CMD_DIVVY_JOBS_SUBMIT_LIST_H

#include "client/submit/submission.h"

/*
 * Submits `file` ("-": stdin). The options in `all` are defaults that a line can override. Returns
 * the exit status. A terminal gets a one-line confirmation, and a pipe one job ID per line. `quiet`
 * prints the IDs on a terminal too, and omits the hint for jobs without a GPU.
 */
int batch_submit(const struct session *s, const char *file, const struct submission *all,
                 bool quiet);

/*
 * Submits copies as a new batch, and prints their IDs. `jobs` is a list of changes, each with the "id"
 * of the job or array to copy. Returns an exit status.
 */
int batch_submit_copies(const struct session *s, struct client *c, const json_t *jobs, bool quiet,
                        uint64_t *ret_batch_id);

#define BATCH_VISITED_MAX 5000u

/* Calls `fn` for the first BATCH_VISITED_MAX jobs of `file`, until it fails. Submits nothing. */
int batch_for_each(const struct session *s, const char *file, const struct submission *all,
                   int (*fn)(const struct job_spec *spec, void *arg, struct err *e), void *arg,
                   struct err *e);

#endif
