/*
 * dependency.h - parsing and evaluation of --dependency, in Slurm's syntax.
 *
 *     afterok:41:42_7,afterany:43     all must be satisfied (,)
 *     afterok:41?afternotok:42        any may be satisfied (?)
 *     after:41+10                     ten minutes after job 41 starts
 *     aftercorr:41                    each task after the task of array 41 with its index
 *     singleton                       after earlier jobs with the same user and name
 *
 * The ID of an array means all its tasks; 42_7 is one task. A dependency must name an existing job,
 * so cycles cannot occur.
 */
#ifndef DIVVY_CORE_JOB_DEPENDENCY_H
#define DIVVY_CORE_JOB_DEPENDENCY_H

#include "base/cleanup.h"
#include "base/text.h"

#define DEPEND_MAX 64           /* per job */
#define DEPEND_TEXT_MAX 4096    /* bytes in a specification */
#define DEPEND_DELAY_MAX 525600 /* minutes: a year */

enum depend_kind {
    DEPEND_AFTER = 0,  /* the job has started at least once, or has ended */
    DEPEND_AFTEROK,    /* it completed successfully */
    DEPEND_AFTERNOTOK, /* it ended unsuccessfully */
    DEPEND_AFTERANY,   /* it has ended */
    DEPEND_SINGLETON,
    DEPEND_AFTERCORR, /* per task: afterok on the task with the same index */
};

static inline bool depend_needs_success(enum depend_kind kind)
{
    return kind == DEPEND_AFTEROK || kind == DEPEND_AFTERCORR;
}

struct depend {
    enum depend_kind kind;
    uint64_t id;            /* 0: singleton */
    int64_t index;          /* task index in the array `id`; -1: the whole job or array */
    uint32_t delay_minutes; /* DEPEND_AFTER only; 0: no delay */
    /* Set during evaluation, not stored: when the delay ends; 0: not known yet. */
    int64_t due_wall_us;
    uint64_t rerun_id; /* likewise: the rerun that it waits for; 0: none */
    bool dropped;      /* the delay counts from the end of a job that never started */
};

struct depend_list {
    struct depend *items;
    size_t count, alloc;
    bool any; /* true for '?', false for ',' */
};

void depend_list_done(struct depend_list *l);
size_t depend_list_count(const struct depend_list *l, enum depend_kind kind);

/* Returns -EINVAL, -ERANGE or -E2BIG for an invalid specification. */
int depend_parse(const char *words, struct depend_list *ret, struct err *e);
/* Append the syntax that depend_parse accepts. */
void depend_add_text(struct text *t, const struct depend *d);
void depend_list_add_text(struct text *t, const struct depend_list *l);

/* The states of the jobs that one dependency names: a job, a task or a whole array. */
struct depend_counts {
    uint64_t count;     /* total; 0: no longer in the database */
    uint64_t unstarted; /* never started */
    uint64_t live;      /* not ended */
    uint64_t not_ok;    /* ended unsuccessfully */
    uint64_t failed;    /* of those, the ones that were neither cancelled nor preempted */
    uint64_t dropped;   /* ended without starting */
    /* The latest time at which one first started, or ended without starting; 0: none has. */
    int64_t begun_wall_us;
    uint64_t last_live; /* the highest ID among the live ones; 0: none */
    uint64_t reruns;    /* how many of the live ones are reruns of the named jobs */
};

enum depend_status { DEPEND_WAITS, DEPEND_MET, DEPEND_NEVER };

/* Not for DEPEND_SINGLETON. Jobs that are no longer known have ended with an unknown result. */
enum depend_status depend_evaluate(enum depend_kind kind, const struct depend_counts *f);
/* Like depend_evaluate, but applies the delay and sets d->due_wall_us and d->dropped. */
enum depend_status depend_evaluate_with_delay(struct depend *d, const struct depend_counts *f,
                                              int64_t now_wall_us);

#endif
