/*
 * job_ids.h - verbs whose arguments are jobs: "41", "#41", "41_7" and "41_[3-9]" for
 * tasks of an array, several of them.
 */
#ifndef DIVVY_CLIENT_COMMAND_JOB_IDS_H
#define DIVVY_CLIENT_COMMAND_JOB_IDS_H

#include "client/command/subcommand.h"

struct job_id_arg {
    uint64_t id;
    char *indices; /* of tasks, as in core/job/array.h; NULL: the job, or the whole array */
    bool by_index; /* after job_ids_resolve: it was written as a task, as in 41_0 */
};

struct job_ids {
    struct job_id_arg *items;
    size_t count, alloc;
    const char *subcommand; /* job_ids_for_each's */
};

void job_ids_done(struct job_ids *l);

/* For a verb's parser, on ARGP_KEY_ARG: appends; what is no job ends in subcommand_reject_args. */
void job_ids_parse_arg(struct job_ids *l, const char *word);
void job_ids_add(struct job_ids *l, uint64_t id);

/*
 * Asks the daemon which jobs the tasks are: afterwards no item has indices.
 * With `whole`, the number of an array becomes all its tasks. Prints what is wrong.
 */
int job_ids_resolve(const struct session *s, struct client *c, bool whole, struct job_ids *l);

/* What a verb does about one job: adds to `ret` or prints JSON. Gives the exit status. */
typedef int (*job_ids_fn)(const struct session *s, struct client *c, const struct job_id_arg *id,
                          struct text *ret);

/*
 * All of a verb that only takes jobs: reads them, calls `fn` for each, prints.
 * Without any it asks "which job? divvy VERB 41". The first failure's status.
 */
int job_ids_for_each(struct session *s, int argc, char **argv, const char *subcommand,
                     const char *doc, job_ids_fn fn);

/* The same for a verb that the daemon carries out, on arrays at once. */
int job_ids_run_action(struct session *s, int argc, char **argv, const char *subcommand,
                       const char *doc, enum job_action what);
/* One of them. `jobs` (may be NULL) gets its number, when it was done. */
int job_ids_send_action(const struct session *s, struct client *c, const struct job_id_arg *id,
                        enum job_action what, json_t *jobs);

#endif
