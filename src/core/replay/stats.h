/*
 * stats.h - what a schedule was like, in numbers that can be compared.
 *
 *   wait        from submission to the first start
 *   completion  from submission to the end
 *   slowdown    completion over the time it ran, that at least 600 s, and no
 *               less than 1 (bounded slowdown): a job of a second that waits
 *               a minute is no disaster
 *   allocated   what was held of all compute and memory from the first
 *               submission to the last end
 *   fairness    by account, of the mean slowdowns of its jobs: the worst (of
 *               accounts with 10 jobs or more, while there are any), and
 *               Jain's index (Σx)² / (n Σx²) of what each account got, x being
 *               1 / slowdown: 1 is all alike, 1/n is one has all
 *
 * Jobs that can never start are in none of them.
 */
#ifndef DIVVY_CORE_REPLAY_STATS_H
#define DIVVY_CORE_REPLAY_STATS_H

#include "core/replay/replay.h"

#define SLOWDOWN_MIN_RUN_US (600 * CLOCK_SECOND)

/* The mean of fewer jobs is luck: such an account is never called the worst. */
#define REPLAY_STATS_JOBS_MIN 10

struct replay_account {
    const char *name; /* borrowed from the trace */
    size_t jobs;
    double wait_s, completion_s; /* means */
    double slowdown;             /* mean */
    double gpu_hours;
};

struct replay_stats {
    size_t jobs, never, over_limit, cut_short;
    double wait_mean_s, wait_p50_s, wait_p95_s, wait_max_s;
    double completion_mean_s, completion_p50_s, completion_p95_s;
    double slowdown_mean, slowdown_p95;
    double compute, mem;   /* allocated parts, 0 to 1 */
    double worst_slowdown; /* of an account */
    const char *worst;     /* its name, borrowed from the trace; NULL: no jobs */
    double jain;           /* 0 to 1 */
    double span_s;         /* first submission to last end */
    uint64_t recuts, preemptions;
    uint64_t told, late;             /* starts that were told, and those that came later */
    struct replay_account *accounts; /* in the order of the trace's names */
    size_t account_count;
};

#define REPLAY_STATS_INIT                                                                          \
    {                                                                                              \
        .accounts = NULL                                                                           \
    }

void replay_stats_done(struct replay_stats *f);
void replay_stats_compute(const struct trace *t, const struct replay_result *r,
                          struct replay_stats *ret);

/* Bounded slowdown of one job that was done after this long. */
double replay_slowdown(int64_t completion_us, int64_t run_us);

#endif
