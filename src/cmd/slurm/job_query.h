/*
 * job_query.h - fetches and filters jobs for squeue, sacct, scontrol and scancel.
 *
 *     AUTO(jobs) struct job_query all = {};
 *     jobs_add_by_id(c, "41,42_[3-9]", true, &all, &e);
 *
 * The list is sorted by job ID and has each job once. A job that is fetched again replaces its
 * earlier entry.
 */
#ifndef DIVVY_CMD_SLURM_JOB_QUERY_H
#define DIVVY_CMD_SLURM_JOB_QUERY_H

#include "client/rpc/client.h"
#include "slurm/format/columns.h"

struct job_query {
    struct job_view *list;
    size_t count, alloc;
    bool details; /* input: also fetch the submission details */
};

void jobs_done(struct job_query *l);

/*
 * Adds the jobs of "41,42_3,42_[1-5]", with the details that their owner sees. An array's ID means
 * all its tasks. With `fold`, pending tasks in the same state are one entry. -ENOENT: a job does
 * not exist; the others are still added. -EINVAL: malformed ID; the jobs before it stay.
 */
int jobs_add_by_id(struct client *c, const char *words, bool fold, struct job_query *ret,
                   struct err *e);

/* Adds all jobs that match the filter. */
int jobs_add_by_filter(struct client *c, const struct job_filter *f, struct job_query *ret,
                       struct err *e);

/*
 * Adds one page of the jobs that match the filter and did not end before `from_wall_us`. Returns 1
 * if there are more, and advances `f`.
 */
int jobs_add_page(struct client *c, struct job_filter *f, int64_t from_wall_us,
                  struct job_query *ret, struct err *e);

/* Wraps a job as an output row for this host. Use it before creating the next. */
struct slurm_job jobs_row(const struct job_view *v, int64_t now_wall_us);

/* Prints `take_answer` with the jobs, converted by `make`, in its list. Returns 1 on failure. */
int jobs_print_json(const struct job_query *l, int64_t now_wall_us, json_t *take_answer,
                    json_t *(*make)(const struct slurm_job *row));

/* Merges an array's never-started tasks into one squeue row, with the reason of the first. */
void jobs_merge_pending_tasks(struct job_query *l);

/* Removes the jobs for which `keep` returns false. */
void jobs_keep(struct job_query *l, bool (*keep)(const struct job_view *v, const void *arg),
               const void *arg);

/* Returns the end of the job ID at `p`, in a list such as "41,42_[1,3]". */
char *jobs_id_end(const char *p);

/* Splits "41", "41_7", "41_[3-9]" or "41_*" into job ID and indices (NULL: all). -EINVAL. */
int jobs_parse_id(const char *word, size_t len, uint64_t *ret_id, char **ret_indices,
                  struct err *e);

/* Is `word` in a list such as "ann,bob"? An empty list matches everything. */
bool jobs_list_has(const char *list, const char *word);
/* The same for a job's owner, by name or UID. */
bool jobs_match_user(const char *users, const struct job_view *v);
/* A job without a QOS matches "normal", which is how it is shown. */
bool jobs_match_qos(const char *list, const struct job_view *v);
/* If `users` is a single name, restricts the filter to that user. */
void jobs_filter_by_user(const char *users, struct job_filter *ret);

#endif
