/*
 * share_time.h - the time limit of a batch share, which allows for its neighbors.
 *
 * Jobs on a shared GPU take turns, so a limit that suffices for a job alone may not suffice beside
 * jobs that start later. The time in which other jobs' kernels run while the job uses the GPU counts
 * as lost, and is added to the limit. The driver does not say whether the job had work waiting at
 * those moments, so that is the most that it can have lost, with or without compute guarantees.
 *
 * The scheduler reserves the bound, up to which the limit can grow, and otherwise judges the job by
 * its stated limit. divvyd and replay use the same functions:
 *
 *     struct share_time t = { .stated_us = 12 * CLOCK_HOUR, .most_us = 36 * CLOCK_HOUR };
 *     share_time_count(&t, 2 * CLOCK_HOUR, share_time_loss(&load));   // t.lost_us: 1 h at 50 %
 *     share_time_end_us(&t, t.recent_loss);                           // 24 h if that continues
 *
 * All times are run times of one attempt.
 */
#ifndef DIVVY_CORE_JOB_SHARE_TIME_H
#define DIVVY_CORE_JOB_SHARE_TIME_H

#include "core/gpu/inventory.h"
#include "core/job/job.h"

/* The bound, in stated limits: enough for a GPU that has all the busy batch shares that it takes. */
#define SHARE_TIME_FACTOR SHARE_BATCH_MAX
/* A job that is being slowed down survives an absence of divvyd for this long. */
#define SHARE_TIME_LEAD_US (15 * CLOCK_MINUTE)

/* True for a batch job with --time that requests GPU memory. */
bool share_time_applies(const struct job_attrs *job);
/* True if a shared GPU could serve the request, now or when it is free. */
bool share_time_may_share(const struct inventory *inv, const struct request *r);
/* Returns the bound, which is at least `stated_us`. `allowed_us` caps it; 0: nothing does. */
int64_t share_time_bound_us(int64_t stated_us, int64_t allowed_us);

/* The load of one GPU that the job shares with others, in percent. */
struct share_load {
    bool split_known; /* the driver tells the job's load from that of the others */
    uint32_t own, others;
    uint32_t total; /* without split_known; 100 if that is unknown too */
};

/* Returns the fraction of the time that the job loses. Load of unknown origin is the others'. */
double share_time_loss(const struct share_load *l);

struct share_time {
    int64_t stated_us;
    int64_t most_us; /* the bound, or less if something else needs the GPU earlier */
    int64_t ran_us;  /* when it was last counted */
    int64_t lost_us;
    double recent_loss; /* smoothed, since samples vary */
};

/* Counts the time until `ran_us`, of which the job lost the fraction `loss`. */
void share_time_count(struct share_time *t, int64_t ran_us, double loss);
/* Returns how much of the stated limit is used at that run time; all of it at `most_us`. */
int64_t share_time_used_us(const struct share_time *t, int64_t ran_us);
/* Returns the limit at which the job ends if it loses that fraction from now on. */
int64_t share_time_end_us(const struct share_time *t, double loss);

/*
 * Returns the limit to enforce in place of `limit_us`; never less. It includes the time lost, in
 * whole minutes, or seconds for short limits. Near the end it also includes the loss that is expected
 * until SHARE_TIME_LEAD_US before the job's --signal, which comes `signal_us` before the end, so that
 * neither comes early. Once the signal is due, the limit never moves so far that it is sent again.
 */
int64_t share_time_limit_us(const struct share_time *t, int64_t limit_us, int64_t signal_us);

#endif
