/*
 * qos.h - quality of service (QOS): the priority, cost, limits and preemption rules of a job.
 *
 * Every job has one QOS (--qos). Priority takes precedence over fair-share. Without configuration
 * there is a single QOS, "normal", which has no effect.
 *
 * `preempts` lists the QOS whose jobs this one may preempt. How a job is preempted is set by its
 * own QOS (`preempt`).
 */
#ifndef DIVVY_CORE_JOB_QOS_H
#define DIVVY_CORE_JOB_QOS_H

#include "core/job/job.h"
#include "core/job/account_limits.h"

#define QOS_NAME_MAX 32u /* bytes */
#define QOS_MAX 64u      /* QOS definitions */
#define QOS_DEFAULT "normal"
#define QOS_GRACE_MAX_US CLOCK_DAY

/* What happens when a job of this QOS is preempted. */
enum qos_preempt {
    PREEMPT_NEVER = 0, /* not preemptible, even if listed in `preempts` */
    PREEMPT_REQUEUE,   /* SIGTERM, then SIGKILL; it keeps its queue position */
    PREEMPT_CANCEL,    /* SIGTERM, then SIGKILL; it ends as preempted */
    PREEMPT_SIGNAL,    /* `signal`, then `grace_us` to checkpoint, then requeue */
    PREEMPT_PAUSE,     /* it leaves its GPU and continues later; if it cannot, as PREEMPT_REQUEUE */
};

struct qos {
    char *name;
    uint32_t priority;         /* the tier: higher goes first */
    double charge;             /* usage multiplier; 0 or more */
    struct limits limits;      /* of all its jobs together */
    struct limits user_limits; /* of each user's jobs in it */
    char **preempts;           /* QOS names, or NULL */
    enum qos_preempt preempt;
    int signal;       /* PREEMPT_SIGNAL */
    int64_t grace_us; /* from that signal to SIGTERM; at most QOS_GRACE_MAX_US */
    /* Access list: a match in any of the three suffices. All NULL: everyone. */
    char **accounts, **groups, **users;
};

void qos_init(struct qos *q, const char *name);
void qos_done(struct qos *q);

/* 1 to QOS_NAME_MAX letters, digits, '.', '_' and '-', not beginning with '-' or '.'. */
bool qos_is_name(const char *s);

/* Parses "never", "pause", "requeue", "cancel" or "signal:USR1". -EINVAL. */
int qos_preempt_parse(const char *word, enum qos_preempt *ret_preempt, int *ret_signal,
                      struct err *e);

/* True if jobs of `q` may preempt jobs of `other`. */
bool qos_may_preempt(const struct qos *q, const struct qos *other);

#endif
