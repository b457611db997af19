/*
 * sched_policy.h - converts divvy.yaml to the scheduler's configuration.
 *
 * divvyd and `divvy replay` both use it, so a replay schedules as the daemon would.
 *
 *     struct sched_policy p = policy_from_config(&config);
 *     struct sched *s = sched_new(&p);
 *     policy_load(s, &config);
 *
 * To get only the accounts:
 *
 *     struct policy_accounts b;
 *     policy_accounts_init(&b, &config);
 */
#ifndef DIVVY_CONFIG_SCHED_POLICY_H
#define DIVVY_CONFIG_SCHED_POLICY_H

#include "config/divvyd_config.h"
#include "core/sched/sched.h"

/*
 * Returns priority weights, times, thresholds and reserves. Host resources are set only if the file
 * gives numbers; for "auto", the caller fills them in.
 */
struct sched_policy policy_from_config(const struct divvyd_config *c);

/* Loads limits, accounts and QOS into a scheduler that has no jobs. Keeps no pointers into `c`. */
void policy_load(struct sched *s, const struct divvyd_config *c);

/* The accounts, in the order of the file. Names and limits are borrowed from the configuration. */
struct policy_accounts {
    struct sched_account_config *list;
    size_t count;
};
void policy_accounts_init(struct policy_accounts *b, const struct divvyd_config *c);
void policy_accounts_done(struct policy_accounts *b);

#endif
