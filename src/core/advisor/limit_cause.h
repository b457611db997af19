/*
 * limit_cause.h - which limits of the policy make jobs wait, from replays without them.
 *
 * The jobs are replayed without any limit. If that helps enough, and the policy has several, each is
 * lifted alone. The causes are those that thus give half of the gain, or else all of them together.
 *
 * It helps enough if jobs end 20 % sooner, or no longer wait for more than 12 hours.
 */
#ifndef DIVVY_CORE_ADVISOR_LIMIT_CAUSE_H
#define DIVVY_CORE_ADVISOR_LIMIT_CAUSE_H

#include "core/advisor/prediction.h"

enum policy_limit {
    POLICY_LONG_JOBS = 0,
    POLICY_KEEP,
    POLICY_LIMITS,
    POLICY_USER_LIMITS,
    POLICY_ACCOUNTS, /* the limits of any account */
    POLICY_QOS,      /* likewise */
    POLICY_NODE,     /* CPUs and RAM */
    POLICY_LIMIT_KINDS
};

/* Its key in divvy.yaml. */
const char *policy_limit_name(enum policy_limit limit);

/* A copy of a policy without some limits. It borrows everything else from the original. */
struct lifted_policy {
    struct replay_policy policy;
    struct sched_account_config *branches;
    struct qos *qos;
};

#define POLICY_ALL_LIMITS UINT32_MAX

/* `limits` has the bits 1u << enum policy_limit. */
struct lifted_policy lifted_policy_of(const struct replay_policy *p, uint32_t limits);
void lifted_policy_done(struct lifted_policy *l);

struct limit_cause {
    uint32_t limits;            /* bits, as above; 0: limits make little difference */
    struct waits with, without; /* with the policy's limits, and without any */
};

/* `with` is the candidate's slow replay if `slow` is set, and otherwise its fast one. */
struct limit_cause limit_cause_find(const struct study *s, const struct candidate *c,
                                    const struct inventory *current, const struct waits *with,
                                    bool slow);

#endif
