/*
 * job_entry.h - the compact record of one job, and the tree that orders a group's pending jobs.
 * Private to core/sched.
 *
 * The tree is a treap. It is ordered by level or time limit, then by queue position, and balanced by a hash of
 * the job ID, so its form depends only on its content. Each node stores the shortest time limit in
 * its subtree, so one descent finds the first job with a limit of at most X.
 */
#ifndef DIVVY_CORE_SCHED_JOB_ENTRY_H
#define DIVVY_CORE_SCHED_JOB_ENTRY_H

#include <stddef.h>
#include <stdint.h>

#include "core/job/job.h"
#include "core/sched/node/dominant_share.h"
#include "core/sched/node/ram_growth.h"
#include "core/sched/node_resources.h"
#include "core/sched/overtime/overtime.h"

enum entry_state : uint8_t { ENTRY_PENDING = 0, ENTRY_HELD, ENTRY_RUNNING };

/* What a job loses when it is stopped, in ascending order. */
enum entry_loss : uint8_t { LOSS_SINCE_CHECKPOINT = 0, LOSS_RUN, LOSS_SESSION };

/* State that only a running job has. */
struct running_job {
    struct placement place; /* empty: no GPU */
    uint64_t share_ppm;     /* ppm of a GPU, as charged to its account */
    uint64_t cost_ppm;      /* of its GPUs alone, before the cost of its QOS */
    uint64_t held_ppm;      /* dominant share of its placement; the rate of attained service */
    int64_t since_us;
    struct node_need need;       /* node resources */
    struct sched_amount granted; /* upper bounds of its defaults in `need`; 0: none */
    struct ram_growth ram;       /* included in `need` */
    struct node_share surplus;   /* see headroom.h */
    struct node_share counted;   /* its CPUs and RAM in the limit counters */
    struct sched_overtime overtime;
    int64_t move_down_us, move_up_us; /* it does not move that way before this */
    bool movable;                     /* see sched_set_movable */
    bool leaving;                     /* is being stopped */
    uint64_t leaves_for;              /* the job that it is stopped for in overtime; 0: none */
};

struct entry {
    uint64_t id;
    uint64_t order;
    int64_t limit_us;   /* the most that it can run; INT64_MAX: unlimited */
    int64_t nominal_us; /* see job_nominal_us; at most limit_us */
    struct job_group *group;
    struct entry *next;         /* hash chain, or free list */
    struct entry *left, *right; /* pending: children in the tree; running: list links */
    union {
        int64_t shortest_us;     /* pending: the shortest time limit in this subtree */
        int64_t held_until_us;   /* held */
        struct running_job *run; /* running: owned */
    };
    int64_t submit_us;      /* start of its age */
    double attained_gpu_us; /* attained service of earlier attempts */
    union {
        uint32_t size; /* pending: number of nodes in this subtree */
        uint32_t slot; /* held: index in the heap of held jobs */
    };
    uint8_t level; /* thresholds of attained service passed; 0 without LAS */
    enum entry_state state;
    bool shortest_first : 1; /* its leaf is ordered by time limit */
    bool may_grow : 1;       /* see larger_allocation.h */
    bool may_stretch : 1;    /* as a share with --time it would have a bound (share_time.h) */
    bool soft_time : 1;      /* it has no --time; see extension/default_time.h */
    bool notifies : 1;       /* it runs a notification command, for which no job moves */
    bool parked : 1;         /* held by the scheduler itself; see moves/claim.h */
    bool doubtful : 1;       /* see sched_set_doubtful */
    bool backs_off : 1;      /* held by the scheduler itself; see preemption_backoff.h */
    bool has_deadline : 1;
    enum entry_loss loss : 2;
};

/* True if it can start in a booking, where it is not preempted and so needs no back-off. */
static inline bool entry_may_start_booked(const struct entry *e)
{
    return e && (e->state == ENTRY_PENDING || e->backs_off);
}

/* Both return the new root. `e` is in no tree before an insertion or after a removal. */
struct entry *job_tree_insert(struct entry *root, struct entry *e);
struct entry *job_tree_remove(struct entry *root, struct entry *e);

struct entry *job_tree_first(struct entry *root); /* NULL: empty */
/* Returns the first job with a time limit of at most `limit_us`, or NULL. */
struct entry *job_tree_first_within(struct entry *root, int64_t limit_us);
/* Returns the job at this zero-based position, or NULL. */
struct entry *job_tree_at(struct entry *root, uint32_t before);
/* Counts the jobs that precede `e`. */
uint32_t job_tree_count_before(const struct entry *root, const struct entry *e);
static inline uint32_t job_tree_size(const struct entry *root)
{
    return root ? root->size : 0;
}

/*
 * The order of shortest_first: by submission, with each doubling of the nominal length counted as a day
 * later. It does not change as time passes. Negative: `a` goes first; 0: a tie, or it does not apply.
 */
int entry_compare_shortest(const struct entry *a, const struct entry *b);
/* The order of two jobs with the same queue position, as retries can have. */
bool entry_wins_tie(const struct entry *a, const struct entry *b);
bool entry_before(const struct entry *a, const struct entry *b);
/* Returns when a running job reaches its time limit; INT64_MAX if it has none. */
int64_t entry_ends_us(const struct entry *e);
/* Returns when a running job has run for its nominal length; INT64_MAX if it has none. */
int64_t entry_nominal_ends_us(const struct entry *e);
/* True if a running job can be stopped for other work before its time limit (job_can_yield). */
bool entry_can_yield(const struct entry *e);
/* Copies the job's time limit and nominal length. `e` must be in no tree. */
void entry_set_lengths(struct entry *e, const struct job_attrs *job);

/* A hash table of all entries by job ID. It owns their memory. */
struct entries {
    struct entry **buckets;
    size_t bucket_count; /* a power of two, or 0 */
    size_t count;
    struct entry *free;
    struct entry **blocks;
    size_t block_count, block_alloc;
};

void entries_done(struct entries *t);
struct entry *entries_get(const struct entries *t, uint64_t id);
struct entry *entries_add(struct entries *t, uint64_t id); /* zeroed except for the ID */
void entries_drop(struct entries *t, struct entry *e);
size_t entries_bytes(const struct entries *t);

#endif
