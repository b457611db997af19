/*
 * node_resources.h - accounting of the node's CPUs and RAM. Private to core/sched.
 *
 * A job needs what it requests for each task. Without a request, and if the policy enables
 * defaults, it needs a fraction of the node in proportion to its GPU allocation. The minimum that
 * divvyd gives such a task in any case is not counted, so defaults alone never exceed the node. The
 * running jobs together need more than the node has only if one borrows RAM (node/ram_growth.h).
 *
 * A default that does not fit beside the running jobs shrinks to what is free, down to half. It
 * never shrinks in order to backfill, and stays that small while the job runs.
 *
 * With unified memory (core/gpu/unified_memory.h), --gpu-mem counts as node RAM, in addition to
 * --mem and in place of the default.
 *
 * A job without a GPU needs a slot instead, since otherwise a burst of them would all start at
 * once. Interactive jobs and jobs that only notify their owner need none. A job without a GPU has
 * no default, so only the CPUs and RAM that it requests are counted.
 *
 * A reservation (reservation.h) also reserves the job's node resources. As long as one more job
 * fits beside all running and reserved jobs, every check costs a single comparison.
 */
#ifndef DIVVY_CORE_SCHED_NODE_RESOURCES_H
#define DIVVY_CORE_SCHED_NODE_RESOURCES_H

#include "core/plan/place.h"
#include "core/sched/sched.h"

struct entry;
struct fit_query;
struct window_user;

/* The needs of all tasks of a job, or a sum over several jobs. */
struct node_need {
    uint64_t cpu_milli, mem_bytes; /* requested explicitly */
    uint64_t cpu_ppm, mem_ppm;     /* proportional defaults, in ppm of one GPU */
    uint64_t jobs;                 /* slots for jobs without a GPU */
};

/* The time at which a running job releases its resources. */
struct node_end {
    int64_t at_us;          /* INT64_MIN: is being stopped; INT64_MAX: no limit */
    struct node_need still; /* sum over this job and all that end later */
};

struct node {
    struct node_need held;      /* by running jobs */
    struct node_need reserved;  /* by jobs with a reservation, and by time windows */
    uint32_t gpus;              /* in the last inventory seen */
    uint64_t unified_bytes;     /* its unified_budget_bytes */
    uint64_t unavailable_bytes; /* see sched_ram_set_unavailable */
    bool recount;               /* the needs of running jobs are out of date */
    bool stale;                 /* `ends` is out of date */
    struct node_end *ends;      /* ascending */
    size_t end_count, end_alloc;
};

/* Selects the reservations to count. */
struct node_view {
    size_t without;                 /* exclude this index */
    size_t first;                   /* count only indices below this */
    bool with_untimed;              /* also count the untimed reservation */
    const struct window_user *user; /* whose time windows do not count; may be NULL */
};
#define NODE_VIEW_ALL                                                                              \
    (struct node_view)                                                                             \
    {                                                                                              \
        .without = SIZE_MAX, .first = SIZE_MAX, .with_untimed = true                               \
    }

void node_done(struct node *n);
/* Bases the proportional defaults on the GPUs of this inventory. */
void node_refresh(struct sched *s, const struct inventory *inv);
/* Recomputes the needs of the running jobs; for node_refresh. */
void node_recount(struct sched *s);

void node_add(struct node_need *sum, const struct node_need *n);
void node_sub(struct node_need *sum, const struct node_need *n);
/* True if both need some of the same resource. */
bool node_needs_overlap(const struct node_need *a, const struct node_need *b);
bool node_needs_equal(const struct node_need *a, const struct node_need *b);

/* Returns the job's explicit request, for the resources that the policy counts. */
struct node_need node_need_requested(const struct sched *s, const struct sched_job *job);
/* Returns the minimum need of a job with this query. Requires fit_query_refresh. */
struct node_need node_need_min(const struct sched *s, const struct fit_query *q);
/* Returns its need on that placement, which may be NULL. */
struct node_need node_need_for_placement(const struct sched *s, const struct fit_query *q,
                                         const struct placement *p);

/* The same need with its defaults at their minimum. */
struct node_need node_need_floor(const struct sched *s, const struct node_need *n);
/* The same need with its defaults reduced to what `used` leaves, but not below that minimum. */
struct node_need node_need_shrink(const struct sched *s, const struct node_need *n,
                                  const struct node_need *used);

/* Converts a need to absolute amounts on this node. */
struct sched_amount node_amount(const struct sched *s, const struct node_need *n);
/* True if the need does not fit even on an idle node. */
bool node_exceeds_capacity(const struct sched *s, const struct node_need *n);

/* Called when a job starts, which sets run->need, and when it ends. */
void node_job_started(struct sched *s, const struct entry *e);
void node_job_ended(struct sched *s, const struct entry *e);

/* True if the need fits beside the running jobs. Reservations are ignored. */
bool node_fits_now(const struct sched *s, const struct node_need *n);
/* The same beside jobs that need `used` together. */
bool node_fits_beside(const struct sched *s, const struct node_need *n,
                      const struct node_need *used);
/* Returns what remains held once the jobs that are being stopped (run->leaving) are gone. */
struct node_need node_without_leaving(const struct sched *s);
/* Like node_fits_now, once those jobs are gone. */
bool node_fits_without_leaving(const struct sched *s, const struct node_need *n);
/*
 * Returns how long it may run from now without delaying a reservation; INT64_MAX: unlimited; 0: not
 * at all.
 */
int64_t node_max_runtime_us(struct sched *s, const struct node_need *n, struct node_view v,
                            struct now now);
/* True if it fits for `limit_us` from that time, assuming that running jobs end at their limits. */
bool node_fits_from(struct sched *s, const struct node_need *n, struct node_view v, int64_t at_us,
                    int64_t limit_us);
/*
 * If the defaults of a start at that time may shrink, returns when the next running job ends, after
 * which they may shrink less. Otherwise returns INT64_MAX.
 */
int64_t node_shrinks_until_us(struct sched *s, const struct node_need *n, int64_t at_us);
/* True if it fits at that instant with its defaults as they are, like those of a running job. */
bool node_fits_unshrunk_at(struct sched *s, const struct node_need *n, struct node_view v,
                           int64_t at_us);
/* True if running jobs without a time limit block it. */
bool node_blocked_indefinitely(struct sched *s, const struct node_need *n);
/* Returns how long the oldest of those jobs has run; 0 if there is none. */
int64_t node_oldest_unlimited_us(const struct sched *s, int64_t now_us);

/*
 * The times at which the need may start to fit. The first function returns an upper bound on their
 * number, 0 if it fits beside all jobs. The second writes them to `ret`.
 */
size_t node_release_time_count(struct sched *s, const struct node_need *n);
size_t node_release_times(const struct sched *s, size_t count, int64_t *ret);

#endif
