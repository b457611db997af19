/*
 * job_filter.h - options that select jobs by user, account, name and state.
 *
 *   const struct option_row rows[] = { FILTER_OPTIONS(&filter, 'm'), …, { 0 } };
 *   …after parsing:  filter_check(&filter);
 */
#ifndef DIVVY_CLIENT_COMMAND_JOB_FILTER_H
#define DIVVY_CLIENT_COMMAND_JOB_FILTER_H

#include "client/command/option_rows.h"

struct filter {
    bool mine;                         /* only the caller's jobs */
    char user[33];                     /* "": any */
    char account[JOB_ACCOUNT_MAX + 1]; /* "": any */
    const char *name;                  /* of the job; NULL: any */
    uint32_t states;                   /* bits 1 << enum job_state; 0: not given */
};

/* clang-format off */
/*
 * `letter` is the short option for --mine: 'm', or 'M' if DATE_RANGE_OPTIONS uses 'm' for --month.
 */
#define FILTER_OPTIONS(f, letter)                                                                  \
    { "mine", letter, NULL, "only your jobs", OPTION_FLAG(&(f)->mine), .aliases = { "me" } },      \
    { "user", 'u', "NAME", "only this user's jobs", OPTION_NAME((f)->user) },                      \
    { "account", 'A', "NAME", "only this account's jobs", OPTION_NAME((f)->account) }
/* clang-format on */
/* Completion recognizes the option by its help: elsewhere, --name gives a job a new name. */
#define FILTER_NAME_HELP "only jobs with this name"
/* The members of one row. */
#define FILTER_STATES(f)                                                                           \
    "state", 't', "STATE,...", "only jobs in these states", OPTION_CALL(filter_parse_states, f)

option_fn filter_parse_states, filter_parse_name;

/* Exits through subcommand_reject_args if the options conflict. */
void filter_check(const struct filter *f);

/*
 * Adds a list such as "waiting,running" to *states. -EINVAL for an unknown state, with a
 * suggestion.
 */
int filter_add_states(const char *words, uint32_t *states, struct err *e);

/*
 * `pending` and `running` together cover every unfinished job. The first stands for
 * job_awaits_first_run, and the second for every job that has started.
 *
 * Returns the states that a command has to list. 0, for all, stays 0.
 */
uint32_t filter_states_to_list(uint32_t named);

bool filter_matches_state(uint32_t named, const struct job_view *v);
bool filter_matches_name(const struct filter *f, const struct job_view *v);

/*
 * Convert to request filters. divvyd matches --mine by UID in the queue, and by user name in the
 * history.
 */
void filter_to_job_filter(const struct filter *f, struct job_filter *ret);
void filter_to_history_filter(const struct filter *f, struct history_filter *ret);

#endif
