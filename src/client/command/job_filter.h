/*
 * job_filter.h - options that select jobs by user, account and state.
 *
 *   static const struct argp_option options[] = { FILTER_OPTIONS('m'), …, { 0 } };
 *   …in the parser:  if (filter_parse(key, arg, &c->filter)) return 0;
 */
#ifndef DIVVY_CLIENT_COMMAND_JOB_FILTER_H
#define DIVVY_CLIENT_COMMAND_JOB_FILTER_H

#include "client/command/subcommand.h"

struct filter {
    bool mine;                         /* only the caller's jobs */
    char user[33];                     /* "": any */
    char account[JOB_ACCOUNT_MAX + 1]; /* "": any */
    uint32_t states;                   /* bits 1 << enum job_state; 0: not given */
};

/* clang-format off: rows of a table */
/*
 * `letter` is the short option for --mine: 'm', or 'M' if DATE_RANGE_OPTIONS uses 'm' for --month.
 */
#define FILTER_OPTIONS(letter)                                                                     \
    { "mine", (letter), NULL, 0, "only your jobs", 1 },                                            \
        { "me", 0, NULL, OPTION_ALIAS | OPTION_HIDDEN, NULL, 1 },                                  \
        { "user", 'u', "NAME", 0, "only this user's jobs", 1 },                                    \
    {                                                                                              \
        "account", 'A', "NAME", 0, "only this account's jobs", 1                                   \
    }
#define FILTER_STATES                                                                              \
    {                                                                                              \
        "state", 't', "STATE,...", 0, "only jobs in these states", 1                               \
    }
/* clang-format on */

/*
 * Returns true if `key` is one of these options. Exits through subcommand_reject_args on an invalid
 * value or conflicting options.
 */
bool filter_parse(int key, const char *arg, struct filter *f);

/*
 * Adds a list such as "waiting,running" to *states. -EINVAL for an unknown state, with a
 * suggestion.
 */
int filter_add_states(const char *words, uint32_t *states, struct err *e);

/*
 * Convert to request filters. divvyd matches --mine by UID in the queue, and by user name in the
 * history.
 */
void filter_to_job_filter(const struct filter *f, struct job_filter *ret);
void filter_to_history_filter(const struct session *s, const struct filter *f,
                              struct history_filter *ret);

#endif
