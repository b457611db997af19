/*
 * internal.h - the scheduler's accounts, job groups, queries and per-cycle state. Private to
 * core/sched.
 *
 * A query (struct fit_query) is a distinct request, shared by all accounts. It includes the
 * requested CPUs and RAM, which core/plan ignores. A job group is the jobs of one fair-share leaf
 * with the same query, QOS, limits, nice value and next_wall_us. Both exist as long as a job refers
 * to them.
 *
 * A query that does not fit is evaluated at most twice per cycle. Requests that resolve to the same
 * profiles on the installed GPU models have the same signature and the same result, so core/plan is
 * called for only one of them (`refused` caches the result). Once all reservation slots are taken,
 * one query that was tried represents all equivalent ones. So a thousand different sizes cost about
 * as many searches as there are profiles, plus a brief check of each group of the leaf that is
 * next. While reservation slots remain, each size is tried, because it may get one.
 *
 * sched_next (cycle.c) sizes the limits for the inventory, and then makes these passes until one
 * finds a job to start. allocation_grow may enlarge that job's placement.
 *
 *   1. move_claim_try_members   the jobs that move, and the one that they move for; or
 *      pass_try_preemptor       the job for which others are being stopped
 *   2. try_timed_reservations   jobs with a reserved start, in the order of their reservations
 *   3. try_untimed_reservation  the job for which GPUs drain without a known end
 *   4. pass_try_all             all jobs, by priority; blocked ones reserve
 *   5. pass_reserve_more        starts nothing; back to 1 after on_refusals_outdated
 *   6. whole_gpu_fallback       --gpu-mem jobs on GPUs that cannot be partitioned now
 *
 * The caches, and the events (on_... in cache/events.h) that invalidate them. cycle_start also
 * invalidates those with a star.
 *
 *   tree                        weights_changed
 *   ranking of the tree *       jobs_changed, job_end_moved
 *   line (heap of leaves) *     as the ranking; cycle_restart, the loss of all representatives
 *   first jobs of limits *      as the ranking; cycle_restart, reservation_created,
 *                               first_jobs_outdated
 *   oversized, has_prospect *   (they hold the number of their cycle)
 *   answer, undated, limited *  cycle_restart (they hold the number of their cycle)
 *   gpu_models *                cycle_restart, gpus_reopened,
 *                               reservation_pass after refusals_outdated
 *   refused, representatives *  as gpu_models; reservation_created
 *   a query's signature, need   another value of gpu_models
 *   levels of reservations *    timeline_changed
 *   starts of reservations      reservation_note_freed, gpus_reopened, another digest of the GPUs
 *   node.ends *                 node_use_changed, job_leaving, job_end_moved
 *   holdings of leaves and QOS  holdings_changed, job_leaving, weights_changed
 *   windows of replicas *       replicas_changed
 *   estimates *                 cycle_restart; start_estimate_drop for one job
 */
#ifndef DIVVY_CORE_SCHED_INTERNAL_H
#define DIVVY_CORE_SCHED_INTERNAL_H

#include "base/heap.h"
#include "base/map.h"
#include "core/sched/cache/events.h"
#include "core/sched/reservation.h"
#include "core/sched/job_entry.h"
#include "core/sched/fairtree.h"
#include "core/sched/start_estimate.h"
#include "core/sched/limit_counter.h"
#include "core/sched/limits/first_job.h"
#include "core/sched/moves/claim.h"
#include "core/sched/node/headroom.h"
#include "core/sched/node_resources.h"
#include "core/sched/preemption_backoff.h"
#include "core/sched/sched.h"
#include "core/sched/services/replica_placement.h"
#include "core/sched/spare/last_gpu.h"
#include "core/sched/spare/spare_demand.h"
#include "core/sched/victim_search.h"

enum fit_result {
    FIT_UNKNOWN = 0, /* not evaluated in this cycle, or it fitted */
    FIT_SHORT_ONLY,  /* fits only briefly: time limits up to short_us may be tried */
    FIT_NOT_NOW,
    FIT_NEVER,
};

/* The least that a request can consume on the installed GPU models. */
struct gpu_demand {
    uint64_t compute_ppm, mem_ppm, dominant_ppm; /* of one GPU, summed over all tasks */
    uint64_t cpu_ppm; /* likewise, for default CPUs (charge_default_cpu_ppm) */
    uint32_t gpus;    /* whole GPUs */
};

struct fit_query {
    struct request request;
    struct node_need requested; /* the node resources requested explicitly */
    uint64_t hash;
    struct fit_query *same_hash;     /* the next query with the same hash */
    struct fit_query *next, *before; /* list of all queries */
    uint32_t groups;                 /* number of groups that use it */
    struct heap waiting;             /* its groups with pending jobs, by shortest time limit */
    uint32_t reserved_jobs;          /* number of its jobs that have a reservation */
    uint64_t undated; /* the cycle in which no start time was found for another job */
    uint64_t cycle;   /* the cycle in which `answer` was set */
    enum fit_result answer;
    bool never; /* the latest result, of any cycle, was FIT_NEVER */
    int64_t short_us;
    uint64_t copied_serial; /* s->representative_serial if `answer` was copied; else 0 */
    uint64_t gpu_models;    /* hash of the GPU models that `signature` is for; 0: none yet */
    uint64_t signature;     /* hash of the matching profiles: equal for "18G" and "18.5G" */
    struct gpu_demand need;
    bool long_job;           /* its jobs count against all_long_jobs, which restricts their GPUs */
    bool resumable;          /* its jobs may change their slices (moves/moves.h) */
    struct replica *replica; /* owned; NULL unless it is the query of a service's job */
    struct recurring_cache recurring;
    uint64_t prospect_cycle; /* the cycle in which has_prospect was set (limits/prospect.h) */
    bool has_prospect;
    struct window_user user; /* if its jobs have a nominal length below their time limit */
};

static inline const struct window_user *query_window_user(const struct fit_query *q)
{
    if (q->replica)
        return &q->replica->user;
    return q->user.nominal_us ? &q->user : NULL;
}

/* The fields that a cycle reads come first, so most groups cost one cache line. */
struct job_group {
    struct job_group *next; /* the next group of the leaf */
    struct fit_query *query;
    struct sched_qos *qos;
    struct entry *first;    /* its first pending job; NULL: none */
    uint64_t first_order;   /* the queue position of `first` */
    int64_t shortest_us;    /* the shortest pending time limit; INT64_MAX: none */
    uint64_t limited;       /* the cycle in which a limit blocked it */
    uint32_t tier;          /* the priority of its QOS, unless a replica's hints lower it */
    uint32_t reserved_jobs; /* number of its jobs that have a reservation */
    uint32_t counter_count;
    uint32_t nice;        /* of all its jobs, like the next two */
    int64_t next_wall_us; /* 0 where it has no effect */
    bool next_of_all;
    bool next_in_line; /* see replica_hints */
    uid_t uid;         /* the owner of its jobs; -1: it has had those of several users */
    struct fairshare_leaf *leaf;
    struct limit_counter **counters; /* see limit_counter.h */
    struct node_share node;          /* the CPUs and RAM that each job requests */
    struct entry *root;              /* tree of pending jobs */
    uint32_t jobs;                   /* number of jobs in any state */
    uint32_t slot;                   /* index in query->waiting */
    uint64_t oversized;              /* the cycle in which its placement alone exceeded a limit */
};

static inline uint64_t tier_precedence(uint32_t tier)
{
    return (uint64_t)tier << 1;
}

/*
 * Higher goes first: the tier, and within it a replica that is next in line. A job that was put
 * first of all is above every tier.
 */
static inline uint64_t job_group_precedence(const struct job_group *sh)
{
    if (sh->next_of_all)
        return tier_precedence(UINT32_MAX) + 1 + (uint64_t)sh->next_wall_us;
    return tier_precedence(sh->tier) + sh->next_in_line;
}

/*
 * A leaf's running jobs by level of attained service. This rules out most preemptions without a
 * search.
 */
struct service_levels {
    uint64_t ppm[SCHED_LAS_MAX + 1];
    uint64_t last_order[SCHED_LAS_MAX + 1]; /* the highest queue position */
};

/* A leaf of the fair-share tree: a user in an account, or a whole account. */
struct fairshare_leaf {
    struct account *account;
    char *user; /* NULL: the whole account */
    uid_t uid;
    uint32_t index; /* creation order among all leaves */
    uint32_t node;  /* index in the fair-share tree */
    double weight;
    double used_gpu_us; /* as of stamp_us */
    int64_t stamp_us;
    uint64_t running_ppm; /* as charged */
    uint64_t held_ppm;    /* GPU fractions held by its running jobs */
    uint64_t leaving_ppm; /* the part held by jobs that are being stopped */
    double due;           /* its fair fraction of all GPUs; set by update_holdings (preempt.c) */
    struct service_levels levels; /* set by update_holdings (preempt.c) */
    uint32_t running, pending;    /* `pending` includes held jobs */
    uint32_t next_groups;         /* its groups with a next_wall_us, or next in line */
    struct job_group *groups;
    struct entry *first; /* first over all its groups; NULL: no pending job that is not held */
    uint64_t line;       /* heap_serial of the heap that contains it */
    size_t at;           /* its index when it was added to that heap */
};

/* The sort key of a job, copied so that a comparison rarely reads the job itself. */
struct priority_key {
    struct entry *entry; /* NULL: none, or not yet determined */
    uint64_t precedence; /* see job_group_precedence */
    uint32_t level;
    double points;
    uint64_t order;
};

struct priority_heap_item {
    struct fairshare_leaf *leaf;
    struct priority_key best; /* its best candidate when last examined, or an upper bound */
};

struct account {
    char *name;
    struct account *parent; /* NULL: top */
    uint32_t index;         /* creation order */
    uint32_t depth, node;
    enum sched_account_policy inside;
    double weight;
    struct sched_user_weight *user_shares; /* owned, with their names */
    size_t user_share_count;
    struct map leaves; /* by uid; one with key 0 where `inside` is not ACCOUNT_POLICY_USERS */
    struct limit_scope limit_scope;
};

/* A QOS; see core/job/qos.h. */
struct sched_qos {
    char *name;
    uint32_t index, priority;
    bool set; /* configured by sched_set_qos */
    double charge;
    uint64_t preempts;        /* bit mask of the QOS indices whose jobs it may preempt */
    uint32_t height;          /* 1 more than the highest QOS that it preempts; 0: none */
    enum qos_preempt preempt; /* how its own jobs are preempted */
    int signal;
    int64_t grace_us;
    uint64_t held_ppm;     /* set by update_holdings (preempt.c) */
    uint64_t gpuless_jobs; /* running jobs without a GPU; set with held_ppm */
    struct limit_scope limit_scope;
};

/* GPUs reserved for a job whose start time is unknown. There is at most one; see sched.h. */
struct untimed_reservation {
    struct entry *entry; /* NULL: no untimed reservation */
    uint64_t serial;     /* its position among the timed reservations */
    int64_t short_us;    /* jobs with a time limit up to this may backfill the GPUs */
    size_t *gpus;        /* indices in the inventory of the cycle */
    uint32_t *ordinals;  /* the same GPUs by ordinal, which is stable */
    size_t count, alloc, ordinal_alloc;
};

struct sched {
    struct sched_policy policy;
    struct entries entries;
    struct map accounts_by_name;
    struct account **accounts; /* in creation order */
    size_t account_count, account_alloc;
    struct fairshare_leaf **leaves; /* in creation order */
    size_t leaf_count, leaf_alloc;
    struct sched_qos **qos_list; /* the first is the default QOS */
    size_t qos_count, qos_alloc;
    struct limit_scope limit_scope;   /* of the whole server */
    struct limit_scope keep;          /* covers all jobs that are neither short nor interactive */
    struct limit_scope long_jobs;     /* see long_jobs.h */
    struct limit_scope multiday_jobs; /* see long_jobs.h */
    struct limit_scope all_long_jobs; /* see long_jobs.h */
    struct spare_demand spare;
    struct last_gpu last_gpu;
    struct headroom headroom;
    uint64_t first_job_serial;  /* incremented when the first jobs of limits are outdated; from 1 */
    struct fairtree_node *tree; /* accounts, parents first, then leaves */
    size_t tree_alloc;
    bool tree_stale; /* a node was added, or its weight or parent changed */
    struct fit_query *queries;
    size_t query_count;
    struct map queries_by_hash; /* the first query with each hash */
    struct heap held;           /* by release time */
    struct entry *runs;         /* list of running jobs */
    size_t pending, running;

    uint64_t cycle;                  /* also incremented when a cycle restarts */
    uint64_t begun;                  /* the value of `cycle` at the last sched_cycle */
    unsigned int rounds;             /* restarts within one sched_next */
    struct priority_heap_item *line; /* heap of leaves, highest priority first */
    size_t line_count, line_alloc;
    uint64_t heap_serial; /* number of heaps built so far */
    uint64_t heap_cycle;  /* the cycle in which the last one was built */
    bool heap_stale;      /* priorities have changed since it was built */
    bool rank_stale;      /* the fair-share tree needs ranking */
    size_t gpus;          /* number of GPUs in this cycle's inventory */
    struct map refused;   /* failed placements by signature; cleared when reservations change */
    struct map representatives;     /* queries whose result applies to all equivalent ones */
    uint64_t representative_serial; /* incremented when that map changes; from 1 */
    uint64_t gpu_models;            /* hash of this cycle's GPU models; 0: not yet computed */
    bool reservations_tried;        /* the jobs with reservations were tried in this cycle */
    bool passed_over;               /* a job did not fit in this cycle */
    size_t provisional_at;          /* see pass_refuse_provisionally; 0: no such refusal */
    struct untimed_reservation reservation;
    struct reservations timed_reservations;
    struct time_windows windows;
    int64_t wall_offset_us;      /* wall time minus boot time, for the windows of bookings */
    int64_t exact_weeks_wall_us; /* earlier occurrences of bookings have their own windows */
    struct services services;
    struct start_estimates estimates, earlier_estimates;
    struct entry *claim;   /* the preemptor, which starts first; NULL: none */
    int64_t crossing_us;   /* no running job passes a threshold of service before this */
    bool holdings_current; /* the holdings of leaves and QOS are up to date */
    struct preemption_records preemptions;
    struct moves moves;
    struct node node;
    enum gpu_restriction *bans; /* the GPUs of the untimed reservation, for core/plan */
    size_t ban_alloc;
};

/* ---- accounts, leaves, the tree (account.c) ---- */

struct account *account_get(struct sched *s, const char *name); /* creates it if missing */
/* Returns the leaf that is charged for this user's jobs in the account. Creates it if missing. */
struct fairshare_leaf *fairshare_leaf_get(struct sched *s, struct account *a, uid_t uid,
                                          const char *user);
void fairshare_leaf_settle(const struct sched *s, struct fairshare_leaf *l, int64_t now_us);
/* Refunds what was charged for an allocation of `ppm` after `since_us`. */
void fairshare_leaf_refund(const struct sched *s, struct fairshare_leaf *l, uint64_t ppm,
                           int64_t since_us);
/* Settles all usage, and ranks the tree by usage and running jobs. */
void fairshare_rank(struct sched *s, int64_t now_us);
static inline bool fairshare_leaf_shortest_first(const struct sched *s,
                                                 const struct fairshare_leaf *l)
{
    return s->policy.shortest_first && l->account->inside == ACCOUNT_POLICY_USERS;
}
void account_free(struct account *a);
void fairshare_leaf_free(struct fairshare_leaf *l);

/* ---- QOS (qos.c) ---- */

struct sched_qos *sched_qos_get(struct sched *s, const char *name); /* creates it if missing */
struct sched_qos *sched_qos_find(const struct sched *s, const char *name); /* NULL: there is none */
void sched_qos_free(struct sched_qos *c);

/* ---- priority (priority.c) ---- */

/* Jobs are compared by tier, (level,) points and queue position. */
struct job_priority {
    uint32_t tier;
    double factor, age, size; /* 0 to 1 each */
    double points;            /* their sum, weighted */
};
/* Ranks the tree and counts the GPUs, if the ranking is stale. */
void priority_refresh(struct sched *s, const struct inventory *inv, struct now now);
/* Requires priority_refresh or fairshare_rank, and fit_query_refresh for the job's query. */
struct job_priority priority_of(const struct sched *s, const struct entry *e, int64_t now_us);
/*
 * Compares by tier, attained service (within a leaf), points and position. Requirements as above.
 */
bool priority_before(const struct sched *s, struct entry *a, struct entry *b, int64_t now_us);
/* Returns the highest-priority job that can still be tried in this cycle, or NULL. */
struct entry *priority_next(struct sched *s, const struct inventory *inv, struct now now);
/* Returns the highest-priority job with this query and at most this time limit, or NULL. */
struct entry *priority_first_of_query(struct sched *s, const struct inventory *inv,
                                      const struct fit_query *q, int64_t limit_us, struct now now);
/*
 * Returns the highest-priority job that could get a reservation and has none, or NULL. If `than` is
 * not NULL, only jobs that outrank it are considered.
 */
struct entry *priority_first_unreserved(struct sched *s, const struct inventory *inv,
                                        const struct entry *than, struct now now);
/* The same as an iteration. Returns the first such job of each leaf; the caller frees the array. */
struct priority_key *priority_heads(struct sched *s, const struct inventory *inv, struct now now);
/* Returns the best of the heads, or NULL. */
struct entry *priority_first_head(const struct sched *s, const struct priority_key *heads);
/* Replaces `e`, which now has a reservation or cannot get one, with the next job of its leaf. */
void priority_next_head(struct sched *s, const struct inventory *inv, struct priority_key *heads,
                        const struct entry *e, struct now now);

/* ---- job groups (equivalent_jobs.c) ---- */

/*
 * Returns the request that the job is placed with. A guarantee states its own part of the GPU's
 * time, and the clients of an MPS server take one turn together, so neither is a batch share.
 */
struct request job_group_request(const struct sched *s, const struct sched_job *job);
/* Returns the job's group, and creates it if missing. Call job_group_drop once per job. */
struct job_group *job_group_get(struct sched *s, struct fairshare_leaf *l,
                                const struct sched_job *job);
void job_group_drop(struct sched *s, struct job_group *sh);
/* True if the order within its leaf can differ from the order between leaves. */
bool job_group_has_local_priority(const struct job_group *sh);

/* Insert into and remove from the group's tree of pending jobs that are not held. */
void job_group_enqueue(struct entry *e);
void job_group_dequeue(struct entry *e);
/* Returns the first job with at most this time limit, which must exist. */
struct entry *job_group_first_within(const struct job_group *sh, int64_t limit_us);

/* ---- order apart from fair-share (order/precedence.c, order/next_job.c) ---- */

/*
 * Negative if all jobs of `a` precede those of `b` regardless of fair-share; 0 if neither group
 * does.
 */
int job_group_compare(const struct job_group *a, const struct job_group *b);
/* The same, and then by the positions of their first pending jobs, which must exist. */
bool job_group_precedes(const struct job_group *a, const struct job_group *b);
/* True if `a` may displace the reservation of `b`: its tier is higher, and `b` is not first of all. */
bool priority_outranks(const struct entry *a, const struct entry *b);
/* True if `e` was put ahead of `other` and has the same owner, so that it may take its place. */
bool next_job_displaces(const struct entry *e, const struct entry *other);
/* Called when `e` is queued. Drops or suspends the reservations of the jobs that it precedes. */
void job_group_overtake(struct sched *s, struct entry *e);

/* ---- queries (cache/fit_query.c) ---- */

/* Returns the query's own result, or that of its representative (including short_us). */
enum fit_result fit_query_result(const struct sched *s, struct fit_query *q);
void fit_query_set_result(struct sched *s, struct fit_query *q, enum fit_result answer,
                          int64_t short_us);
/* The key of queries with the same signature and the same node request. */
uint64_t fit_query_equivalence_key(const struct fit_query *q);
/*
 * Makes the query's result apply to all equivalent queries, until the result changes or the cache
 * is cleared. Call it only when no reservation slot is left (reservation_slot_available), because
 * then trying the others would change nothing.
 */
void query_cache_set_representative(struct sched *s, const struct inventory *inv,
                                    struct fit_query *q);
/* Undoes query_cache_set_representative. */
void query_cache_drop_representative(struct sched *s, const struct fit_query *q);
/* Updates `signature` and `need` for the GPU models in this inventory. */
void fit_query_refresh(struct sched *s, const struct inventory *inv, struct fit_query *q);

/* ---- cached calls to core/plan (placement_cache.c) ---- */

/*
 * Places the query for a time limit of that level (reservation.h). `with_bans` excludes the GPUs of
 * the untimed reservation.
 */
enum place_verdict fit_query_place(struct sched *s, const struct inventory *inv,
                                   struct fit_query *q, const struct job_group *starting,
                                   size_t level, bool with_bans, struct now now,
                                   struct sched_decision *ret);
/* Tests whether it fits when reservations are ignored. */
enum place_verdict fit_query_place_unreserved(struct sched *s, const struct inventory *inv,
                                              struct fit_query *q);
/* Tries reservation_create, then untimed_reservation_create, for a job that does not fit. */
bool fit_query_reserve(struct sched *s, const struct inventory *inv, struct entry *e,
                       struct now now);

/* ---- reasons (explain.c, explain_node_resources.c) ---- */

/* Returns the longest --time with which the scheduler would reserve at most `bound_us` for `e`. */
int64_t explain_stated_us(const struct inventory *inv, const struct entry *e, int64_t bound_us);
/* Adds the time limit with which the job could start now, if it is at least a minute. */
void explain_add_shorter_limit(struct reason *r, int64_t limit_us);
/* Explains which node resource is short now. Returns false if none is. */
bool explain_node_shortage(struct sched *s, const struct inventory *inv, const struct entry *e,
                           struct now now, struct sched_explanation *x);
/*
 * For a job with a reservation, whose GPUs and node resources are free now. Says who keeps the
 * latter, if that is a time window or if the job needs no GPU. Otherwise returns false.
 */
bool explain_node_kept(struct sched *s, const struct inventory *inv, const struct entry *e,
                       struct now now, struct sched_explanation *x);
/*
 * Sets the whole reason if node resources are short or reserved for another job. `place` may be
 * NULL.
 */
bool explain_node(struct sched *s, const struct inventory *inv, const struct entry *e,
                  const struct placement *place, struct now now, struct sched_explanation *x);

/* ---- preemption (preempt.c) ---- */

/* Called when a job starts or ends. */
void preempt_started(struct sched *s, struct entry *e);
void preempt_ended(struct sched *s, struct entry *e);
/* Updates the level of attained service of each running job. */
void preempt_update_levels(struct sched *s, int64_t now_us);
/* Marks a running job as being stopped ("leaving"), or clears the mark. */
void preempt_mark_leaving(struct entry *v, bool leaving);
/* True while a job in overtime leaves for this one. In a booking, it has no claim to show that. */
bool preempt_awaits_victims(const struct sched *s, const struct entry *e);
/* Copies the inventory without the leaving jobs. Free it with inventory_done. */
void preempt_inventory_after(const struct sched *s, const struct inventory *inv, struct now now,
                             struct inventory *ret);
/*
 * Tests whether the job fits once the leaving jobs are gone, outside maintenance and within all
 * limits. On success, the caller owns `ret`.
 */
bool preempt_place(struct sched *s, const struct inventory *inv, const struct entry *e,
                   struct now now, struct placement *ret);
/* Makes `e` the preemptor, and reserves the place that its victims are leaving. */
void preempt_claim(struct sched *s, const struct inventory *inv, struct entry *e, struct now now);
/* True if jobs are being preempted for `e`, or would be. Requires fairshare_rank. */
bool preempt_would_start(struct sched *s, const struct inventory *inv, const struct entry *e,
                         struct now now);

/* The same as a test only. */
bool preempt_fits(struct sched *s, const struct inventory *inv, const struct entry *e,
                  struct now now);
/* True if `e` may preempt `v` whenever that runs, which fair-share never allows. */
bool preempt_is_rival(const struct sched *s, const struct entry *e, const struct entry *v);
/* True if `e` may preempt running job `v` unless that is protected. Requires fairshare_rank. */
bool preempt_is_allowed(struct sched *s, const struct entry *e, const struct entry *v);
/* Tests whether it fits without those of these jobs whose protection, if any, ends by that time. */
bool preempt_suffices_by(struct sched *s, const struct inventory *inv, const struct entry *e,
                         int64_t by_us, struct now now);

/* The preemption candidates for one pending job, in order of preference. */
struct choice {
    struct entry **list;
    size_t count, alloc;
};
/*
 * Reduces `c` to the fewest victims that let the job fit (victim_search.h). Leaves it unchanged on
 * failure.
 */
enum victims_result preempt_fewest(struct sched *s, const struct inventory *inv,
                                   const struct entry *e, const struct victims_caps *caps,
                                   struct now now, struct choice *c);
void preempt_mark_all(const struct choice *c, bool leaving);
/* Reduces `c` to the fewest victims that the rules allow, and marks them. False: none suffice. */
bool preempt_take_fewest(struct sched *s, const struct inventory *inv, const struct entry *e,
                         struct now now, struct choice *c);
/*
 * Replaces marked victims with candidates of their tier that lose less. True if it has chosen any
 * again, so that one of another tier may now be redundant.
 */
bool preempt_exchange_victims(struct sched *s, const struct inventory *inv, const struct entry *e,
                              const struct choice *candidates, struct now now,
                              struct choice *victims);

/* ---- the untimed reservation (untimed_reservation.c) ---- */

struct place_rules untimed_reservation_rules(const struct sched *s, bool with_bans);
/* Their bans, without the GPUs where a share for `r` causes no delay. Valid until the next call. */
const enum gpu_restriction *untimed_reservation_bans(const struct sched *s,
                                                     const struct inventory *inv,
                                                     const struct request *r);
/* Reserves GPUs for `e`, whose start time is unknown. Returns false if none can be chosen. */
bool untimed_reservation_create(struct sched *s, const struct inventory *inv, struct entry *e,
                                struct now now);
/* Updates short_us, the longest time limit that may backfill these GPUs. It grows with time. */
void untimed_reservation_update_backfill(struct sched *s, const struct inventory *inv,
                                         struct now now);
void untimed_reservation_clear(struct sched *s);
/* Like untimed_reservation_clear, but the job keeps its position among the reservations. */
void untimed_reservation_suspend(struct sched *s);
/* True if the untimed reservation restricts job `e`, whose position is `serial`. */
bool untimed_reservation_applies(const struct sched *s, const struct entry *e, uint64_t serial);
/* Locates the reserved GPUs in an inventory whose order may have changed. */
void untimed_reservation_refresh(struct sched *s, const struct inventory *inv);

#endif
