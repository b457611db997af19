/*
 * job_ids.h - job ID arguments of subcommands.
 *
 * A job is written as "41" or "#41", and array tasks as "41_7" or "41_[3-9]". A subcommand may take
 * several.
 */
#ifndef DIVVY_CLIENT_COMMAND_JOB_IDS_H
#define DIVVY_CLIENT_COMMAND_JOB_IDS_H

#include "client/command/subcommand.h"

struct job_id_arg {
    uint64_t id;
    uint64_t last; /* the end of a range, until job_selection_find replaces it; 0: no range */
    char *indices; /* task indices, as in core/job/job_array.h; NULL: the job or the whole array */
    uint64_t batch_id; /* it stands for this whole batch file, which has job `id`; 0: no */
    bool by_index;     /* set by job_ids_resolve: the argument named a task, as in 41_0 */
    bool was_found;    /* by a range or a filter, which also set the next */
    bool is_pending;   /* when it was listed */
};

struct job_ids {
    struct job_id_arg *items;
    size_t count, alloc;
    bool sweep;         /* --sweep was given */
    bool names_tasks;   /* the runs that replace a sweep get by_index */
    bool takes_batches; /* the subcommand can send an item with a batch_id */
};

void job_ids_done(struct job_ids *l);

/*
 * Appends an argument; call it on ARGP_KEY_ARG. Exits through subcommand_reject_args if `word` is
 * not a job ID.
 */
void job_ids_parse_arg(struct job_ids *l, const char *word);
/* The same, but returns false. */
bool job_ids_add_word(struct job_ids *l, const char *word);
/* Returns the new item, which is valid until the next one is added. */
struct job_id_arg *job_ids_add(struct job_ids *l, uint64_t id);
void job_ids_add_copy(struct job_ids *l, const struct job_id_arg *item);
/* Moves the items to the result. Both lists have the flags. */
struct job_ids job_ids_take_items(struct job_ids *l);
/* True if an item stands for `v`, which is a single job or task. */
bool job_ids_include(const struct job_ids *l, const struct job_view *v);

/* Adds the keys with which a request selects the item's tasks or its batch file. */
void job_ids_put_tasks(json_t *body, const struct job_id_arg *item);
#define JOB_IDS_CANCEL_MAX ((size_t)1000) /* divvyd's limit of jobs per request */
/* Returns a new body for POST /v1/cancel. */
json_t *job_ids_cancel_body(const struct job_id_arg *items, size_t count);

/* Converts divvyd's {"code": …, "message": …} for one of several jobs. NULL gives 0. */
int job_ids_read_refusal(const json_t *refusal, struct err *e);

/* On a terminal, prints one line such as "held #3, #4_[1-2]". `rest` follows the IDs. */
void job_ids_confirm(const struct session *s, const char *action, const struct job_ids *l,
                     const char *rest);

/*
 * Queries divvyd to replace task indices with job IDs; afterwards no item has indices. With
 * `whole`, the ID of an array expands to all its tasks. Prints errors and returns an exit status.
 */
int job_ids_resolve(const struct session *s, struct client *c, bool whole, struct job_ids *l);

#define JOB_IDS_KEY_SWEEP 0x1702
#define JOB_IDS_SWEEP_HELP "an ID means the whole batch file or array that the job belongs to"

#define JOB_STATES_ALL ((1u << JOB_STATES) - 1)

/*
 * Visits the jobs that match a filter, in ID order and a page at a time.
 *
 *     AUTO(job_walk) struct job_walk walk = { c, filter, e };
 *     for (const struct job_view *v; (v = job_walk_next(&walk));)
 *         …
 *     return walk.error;
 */
struct job_walk {
    struct client *client;
    struct job_filter filter;
    struct err *err;
    int error; /* negative if a request has failed */
    struct job_list page;
    size_t next;
    bool is_last_page;
};

void job_walk_done(struct job_walk *w);
/* The job is valid until the next call. NULL at the end, or after an error. */
const struct job_view *job_walk_next(struct job_walk *w);

#endif
