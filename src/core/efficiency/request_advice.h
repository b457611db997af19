/*
 * request_advice.h - advice to a user on what to request, with its evidence.
 *
 * The evidence is the user's last RECENT_JOBS completed GPU jobs that ran for at least a minute. A
 * job that failed early says nothing about its needs, and a short one may have been sampled before
 * its peak. There is no advice from fewer than five jobs, and no lower limit is suggested after a
 * recent job exceeded its own.
 *
 *     "9 of your last 10 completed jobs used under 8 GiB of GPU memory; ask for --gpu-mem 9G.
 *     They may then be slower, and take up to 1.7 times as long"
 *
 * The size is that of right_size.h. Every advised time limit allows for its slowdown, and for that on
 * the smallest fit of a job that happened to get more.
 *
 * An unknown load counts as 100%. After a job runs out of memory or time, no less of that is
 * suggested until RECENT_JOBS more have completed.
 */
#ifndef DIVVY_CORE_EFFICIENCY_REQUEST_ADVICE_H
#define DIVVY_CORE_EFFICIENCY_REQUEST_ADVICE_H

#include "core/efficiency/right_size.h"
#include "core/job/job.h"

#define RECENT_JOBS 10u

/* What one attempt had and used. */
struct job_evidence {
    enum job_state outcome;
    int64_t run_us;
    int64_t limit_us;    /* 0: none */
    uint64_t held_bytes; /* GPU memory; 0: unknown, or it could not have had less */
    uint64_t peak_bytes; /* 0: unknown */
    double fraction;     /* of a GPU that it had, as in struct measured_use; above 0 */
    /* Its request by size, if it got a slice or a whole GPU; otherwise both are 0. */
    uint64_t asked_bytes;
    uint32_t asked_ppm;
    bool load_known;
    uint32_t load_percent;
    double seen_us, idle_us; /* as in core/proto/gpu_usage_totals.h */
};

/* Zero-initialize. */
struct recent_jobs {
    struct job_evidence jobs[RECENT_JOBS]; /* a ring */
    size_t completed;
    size_t memory_from, time_from; /* no such advice until this many have completed */
};

/* Add the attempts in the order in which they ended. */
void recent_jobs_add(struct recent_jobs *r, const struct job_evidence *job);

enum advice_kind { ADVICE_GPU_MEMORY, ADVICE_TIME_LIMIT, ADVICE_IDLE, ADVICE_KINDS };
/* "gpu_memory", "time_limit", "idle". */
const char *advice_kind_name(enum advice_kind kind);

struct request_advice {
    enum advice_kind kind;
    uint32_t jobs, of_jobs; /* how many of the recent jobs are evidence */
    uint64_t under_bytes;   /* ADVICE_GPU_MEMORY: what they stayed under */
    int64_t under_us;       /* ADVICE_TIME_LIMIT: likewise */
    double idle_us;         /* ADVICE_IDLE: their idle GPU time */
    double slowdown;        /* at worst, if they follow ADVICE_GPU_MEMORY; 1 if there is none */
    bool had_more;   /* ADVICE_TIME_LIMIT: `slowdown` is instead that on their smallest fit */
    char option[80]; /* "--gpu-mem 9G --time 2h"; "" for ADVICE_IDLE */
};

/*
 * Returns false if the evidence supports no advice of this kind. Jobs are sized for the largest
 * GPU; without a GPU, there is no advice on memory.
 */
bool request_advice_of(const struct recent_jobs *r, const struct inventory *inv,
                       enum advice_kind kind, struct request_advice *ret);
/* Appends the sentence. `whose` is "your" or "alice's". */
void request_advice_add_text(struct text *t, const struct request_advice *a, const char *whose);

#endif
