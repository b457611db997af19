/*
 * sched_policy.h - what divvy.yaml says of the queue, as sched/ takes it. divvyd and
 * `divvy replay` read it through here, so that a replay is of the same queue.
 *
 *     struct sched_policy p = policy_from_config(&config);
 *     struct sched *s = sched_new(&p);
 *     policy_load(s, &config);
 *
 * Who wants the accounts themselves takes them as branches:
 *
 *     struct policy_accounts b;
 *     policy_accounts_init(&b, &config);
 */
#ifndef DIVVY_CONFIG_SCHED_POLICY_H
#define DIVVY_CONFIG_SCHED_POLICY_H

#include "config/divvyd_config.h"
#include "core/sched/sched.h"

/*
 * Order, times, thresholds, what is kept; where the file is silent, its defaults.
 * Of the machine what the file says in numbers: "auto" is not counted, and is
 * for the caller to fill in who knows a machine.
 */
struct sched_policy policy_from_config(const struct divvyd_config *c);

/* Limits, accounts and classes into a queue without jobs. Nothing of `c` is kept. */
void policy_load(struct sched *s, const struct divvyd_config *c);

/* The accounts, in the order of the file. Names and limits are borrowed from the configuration. */
struct policy_accounts {
    struct sched_account_config *list;
    size_t count;
};
void policy_accounts_init(struct policy_accounts *b, const struct divvyd_config *c);
void policy_accounts_done(struct policy_accounts *b);

#endif
