/*
 * job_query.h - the jobs that squeue, sacct, scontrol and scancel are asked about.
 *
 *     AUTO(jobs) struct job_query all = { .list = NULL };
 *     jobs_add_by_id(c, "41,42_[3-9]", true, &all, &e);
 *
 * Each job is in the list once, whoever found it: what was found last counts.
 */
#ifndef DIVVY_CMD_SLURM_JOB_QUERY_H
#define DIVVY_CMD_SLURM_JOB_QUERY_H

#include "client/rpc/client.h"
#include "slurm/format/columns.h"

struct job_query {
    struct job_view *list;
    size_t count, alloc;
    bool older;   /* there are older ones that ended, which were not told */
    bool details; /* set before: lists are to tell what was submitted, too */
};

void jobs_done(struct job_query *l);

/*
 * Each number of "41,42_3,42_[1-5]"; that of an array is all of its tasks. `fold`: those that
 * wait alike are one. With all that their owner sees. -ENOENT: there is none of the last one.
 * -EINVAL: that is no number. What was found before stays.
 */
int jobs_add_by_id(struct client *c, const char *words, bool fold, struct job_query *ret,
                   struct err *e);

/* All that a filter finds. */
int jobs_add_by_filter(struct client *c, const struct job_filter *f, struct job_query *ret,
                       struct err *e);

/* It as a row of this machine's, to be used before the next one is made. */
struct slurm_job jobs_row(const struct job_view *v, int64_t now_wall_us);

/* Writes `answer` with them in its list, each as `make` has it; 1 when that fails. */
int jobs_print_json(const struct job_query *l, int64_t now_wall_us, json_t *take_answer,
                    json_t *(*make)(const struct slurm_job *row));

/* Tasks of an array that never started are one line of squeue, with the reason of the first. */
void jobs_merge_pending_tasks(struct job_query *l);

/* Leaves out those of which `keep` says no. */
void jobs_keep(struct job_query *l, bool (*keep)(const struct job_view *v, const void *arg),
               const void *arg);

/* "41", "41_7", "41_[3-9]", "41_*": the number, and the indices (NULL: all of it). -EINVAL. */
int jobs_parse_id(const char *word, size_t len, uint64_t *ret_id, char **ret_indices,
                  struct err *e);

/* Is a word in a list "ann,bob"? An empty list has every one. */
bool jobs_list_has(const char *list, const char *word);
/* The same of a job's owner, who may be named by his number. */
bool jobs_match_user(const char *users, const struct job_view *v);
/* Asks for the jobs of one alone, where the list has one name. */
void jobs_filter_by_user(const char *users, struct job_filter *ret);

#endif
