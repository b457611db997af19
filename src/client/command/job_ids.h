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
    char *indices; /* task indices, as in core/job/job_array.h; NULL: the job or the whole array */
    bool by_index; /* set by job_ids_resolve: the argument named a task, as in 41_0 */
    bool sweep;    /* set by job_ids_for_each: --sweep was given */
    bool next_run_only; /* for divvy cancel: it was selected with FILTER_MATCHES_NEXT_RUN */
};

struct job_ids {
    struct job_id_arg *items;
    size_t count, alloc;
    const char *subcommand; /* its name, for usage errors */
    bool sweep;             /* --sweep was given */
    bool after_restore;     /* --after-restore was given */
    bool takes_mine, mine;  /* the subcommand has --mine; it was given */
    bool optional;          /* the parser accepts a call without IDs */
};

void job_ids_done(struct job_ids *l);

/*
 * Appends an argument; call it on ARGP_KEY_ARG. Exits through subcommand_reject_args if `word` is
 * not a job ID.
 */
void job_ids_parse_arg(struct job_ids *l, const char *word);
/* The same, but it returns false for such a word. */
bool job_ids_add_arg(struct job_ids *l, const char *word);
void job_ids_add(struct job_ids *l, uint64_t id);
/* True for "1-4" or "1,3", which cmd/divvy/guesses.h expands. */
bool job_ids_is_range(const char *word);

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

/* Calls `fn` for the jobs of `member`'s batch file that match `f`, in ID order. */
int job_ids_each_of_batch(struct client *c, const struct job_view *member, struct job_filter f,
                          void (*fn)(const struct job_view *v, void *arg), void *arg,
                          struct err *e);

/* Handles one job: appends its output to `ret`, or prints JSON. Returns an exit status. */
typedef int (*job_ids_fn)(const struct session *s, struct client *c, const struct job_id_arg *id,
                          struct text *ret);

/*
 * Implements a subcommand whose only arguments are job IDs: parses them, calls `fn` for each and
 * prints the output. Without an ID, the default is the caller's
 * latest job (own_jobs.h, also for `pending_task`, without which it accepts --sweep).
 * Returns the status of the first failure.
 */
int job_ids_for_each(struct session *s, int argc, char **argv, const char *subcommand,
                     const char *doc, bool pending_task, job_ids_fn fn);

/* The same for an action that divvyd performs, which needs an ID or, to hold or
 * release, --mine. An array takes one request. */
int job_ids_run_action(struct session *s, int argc, char **argv, const char *subcommand,
                       const char *doc, enum job_action what);

#endif
