/*
 * sched.h - the scheduler: which job starts next, and where.
 *
 * Pure and deterministic: no I/O, clock or random numbers, so the same calls give the same schedule
 * in divvyd and in a replay. It keeps pending and running jobs in memory, at about 100 bytes each.
 * The caller owns the inventory (the GPUs and their holders) and passes it in. One scheduling
 * cycle:
 *
 *     sched_cycle(s, now);
 *     while (sched_next(s, &inv, now, &d) > 0) {
 *         …commit the attempt, record it as a holder in inv…
 *         sched_start(s, d.job_id, &d.place, charge_dominant_ppm(&d.place), now.boot_us);
 *         sched_decision_done(&d);
 *     }
 *
 * Fair-share. Accounts form a tree. Its leaves are the users of an account, or the account as a
 * whole (enum sched_account_policy). A leaf is charged for its running jobs: fraction of a GPU ×
 * cost of the GPU × cost of the QOS × time, decaying with the half-life. Fair Tree (fairtree.h)
 * ranks the leaves by their own and their ancestors' usage, plus the running allocation ×
 * advance_us. The ranking is repeated after every start, so leaves with equal weights alternate job
 * by job.
 *
 * Order of pending jobs:
 *   1. tier: the priority of the QOS, higher first;
 *   2. points, higher first:
 *          share × factor + age × min(waited / age_max, 1) + size × (fraction of all GPUs)
 *      where factor is (leaves - rank + 1) / leaves, which is 1 for the best rank;
 *   3. queue position (`order`, or else the job ID).
 * Within a leaf, all jobs have the same factor, and a lower nice value comes before points. If a
 * whole account is one leaf, that applies across its users. With shortest_first, a user's jobs of
 * equal nice value are ordered by time limit and submission (entry_compare_shortest), unless the
 * account is one leaf. With ACCOUNT_POLICY_LAS, the job that has passed fewer thresholds of
 * attained service goes first. Nice values are never compared between leaves. A job can also be put
 * first in its leaf, or first of all (order/next_job.h).
 *
 * Limits. A job that would exceed a limit of its user, an account above it, its QOS or the server
 * is skipped, and gets no reservation. Under each limit, later jobs leave room for the first one
 * (limits/first_job.h).
 *
 * Node resources. A job also needs CPUs and RAM: what it requests per task, or else a default in
 * proportion to its GPU allocation. It starts only if this fits on the node beside all running
 * jobs. A job that lacks CPUs or RAM is blocked in the same way as one that lacks a GPU.
 *
 * Reservations and backfill. The first jobs in that order that do not fit (policy.reservations of
 * them) get a reservation: the earliest time and exact placement at which the job fits for its
 * whole time limit, given the earlier reservations (reservation.h). A job keeps it until it starts
 * or leaves the queue, whatever is submitted later, so it cannot starve. While time limits are
 * honoured, the start only moves earlier. The reservation passes to a job that would get the same
 * allocation and now has priority (reservations/successor.h). It is lost only to a job of the same
 * leaf that is requeued ahead of it, has a lower nice value or is put first, to a job of a higher
 * tier, or when a limit blocks the job. Another job may use a reserved placement only if its time
 * limit ends before the reserved time, which rules out jobs without a limit. All other placements
 * remain available.
 *
 * If the holders of the GPUs have no time limits, the start time is unknown. One reservation is
 * then untimed and reserves whole GPUs: those with the youngest holders, since a job that has run
 * long is likely to continue. Their idle capacity is backfilled only by jobs whose limit is at most
 * the age of the oldest holder, and at most one hour. So the wait at most doubles, and the server
 * does not idle behind a service that runs for weeks.
 *
 * A job without --time has a nominal length below its time limit (extension/default_time.h).
 *
 * A request by size is scheduled by its smallest fit, but may get more when it starts; see
 * larger_allocation.h. A resumable one also changes its slice while it runs; see moves/moves.h.
 *
 * Time windows keep resources for maintenance, services or bookings, ahead of all
 * reservations (windows/time_window.h). services/sched_services.h and bookings/sched_bookings.h have
 * the rules for the jobs of services and of bookings.
 *
 * Cost. Jobs are grouped by fair-share leaf and request. In one cycle, core/plan is called once for
 * each distinct request that does not fit, a few times for one that fits only briefly, and once or
 * twice for each reservation and each start, regardless of the number of pending jobs. Within a
 * group, a tree finds the first job with a time limit of at most X. Each request indexes its groups
 * by their shortest limit, so groups without a candidate are never visited. Held jobs cost nothing
 * until they are released.
 *
 * Usage is settled exactly: the charge of a running job decays as it accrues, so the result does
 * not depend on how often it is settled.
 *
 * All times are CLOCK_BOOTTIME µs of the current boot. A struct now also carries the wall time, for
 * messages such as "until 16:40". Default time limits are applied and stored when a job is
 * accepted; here 0 means no limit.
 */
#ifndef DIVVY_CORE_SCHED_SCHED_H
#define DIVVY_CORE_SCHED_SCHED_H

#include "base/cleanup.h"
#include "core/job/job.h"
#include "core/job/qos.h"
#include "core/job/reason.h"
#include "core/job/size_reason.h"
#include "core/plan/availability.h"
#include "core/plan/free_placements.h"
#include "core/plan/place.h"

struct sched;

#define SCHED_LAS_MAX 8
#define SCHED_RESERVATIONS_MAX 64
#define SCHED_RECENT_JOBS 1024 /* the latest jobs that decide whether the spare GPU is wanted */
#define SCHED_ESTIMATES_MAX 8  /* pending jobs with a start time, including reservations */

/* The weights in the formula for points; see above. */
struct sched_priority_weights {
    double share, age, size;
    int64_t age_max_us; /* must be above 0 if `age` is not 0 */
};
/* All weights 0: first come, first served over all accounts. */

/* The node's resources for jobs, other than GPUs. */
struct sched_node {
    uint64_t cpu_milli, mem_bytes; /* 1000: one CPU; 0: not counted */
    uint64_t jobs;                 /* the most jobs without a GPU at once; 0: not counted */
    bool cpu_shares, mem_shares;   /* default to a share proportional to the GPU allocation */
    bool shrink;                   /* such a default shrinks to what is free, down to half */
    bool mem_auto; /* mem_bytes was not configured: a GPU with unified memory determines it */
};

/* What a request by size can get; see larger_allocation.h. */
enum sched_gpu_mem {
    GPU_MEM_SMALLEST = 0, /* only its smallest fit */
    GPU_MEM_FALLBACK,     /* also a whole GPU that would otherwise stay idle */
    GPU_MEM_GROW,         /* also a larger slice, while the server has room */
};

/* The limits on long jobs; see long_jobs.h. */
struct sched_long_jobs {
    uint32_t per_user_ppm;              /* of all GPUs; 0: no limit */
    int64_t over_us;                    /* a job with a longer time limit is long */
    char default_qos[QOS_NAME_MAX + 1]; /* a QOS that this one preempts is exempt */
    bool spare_auto;                    /* spare_gpus applies only while it is wanted */
    uint32_t spare_gpus;                /* GPUs that all long jobs together leave; 0: none */
};

struct sched_policy {
    int64_t half_life_us; /* of usage; 0: no decay */
    int64_t advance_us;   /* usage charged in advance for a running job when ranking */
    /*
     * An `auto` GPU keeps its MIG mode if a reservation that needs that mode starts within this
     * time.
     */
    int64_t mode_hold_us;
    /*
     * The number of pending jobs, in priority order, that later jobs never delay; at most
     * SCHED_RESERVATIONS_MAX. The next ones get estimates (sched_estimate_starts).
     */
    uint32_t reservations;
    bool strict; /* no backfill: nothing passes the first job that does not fit */
    struct sched_priority_weights order;
    int64_t las_us[SCHED_LAS_MAX]; /* ascending thresholds of attained service, GPU·µs */
    uint32_t las_count;
    bool preempt_las; /* with ACCOUNT_POLICY_LAS: jobs with less service preempt those with more */
    /* leaves that hold less of their fair share preempt those that hold more */
    bool preempt_shares;
    uint32_t service_gpus; /* the most GPUs with replicas; 0: see services/replica_placement.h */
    /* Fixed by sched_new: */
    uint32_t keep_ppm;   /* fraction of all GPUs reserved for short and interactive jobs */
    int64_t keep_for_us; /* the longest time limit of a short job */
    struct sched_node node;
    struct sched_long_jobs long_jobs;
    enum sched_gpu_mem gpu_mem;
    bool shortest_first;     /* among one user's jobs */
    bool smallest_gpu_first; /* of the idle GPUs that fit, a job gets the one with least memory */
    bool dominant_charge;    /* requested CPUs and RAM count like GPUs; see node/dominant_share.h */
};

/*
 * Half-life 7 days, advance 1 minute, mode hold 10 minutes, one reservation, order by fair-share
 * alone, LAS thresholds of 1 and 10 GPU-hours, the smallest GPU first.
 */
#define SCHED_POLICY_DEFAULT                                                                       \
    { .half_life_us = 7 * CLOCK_DAY,                                                               \
      .advance_us = CLOCK_MINUTE,                                                                  \
      .mode_hold_us = 10 * CLOCK_MINUTE,                                                           \
      .order = { .share = 1, .age_max_us = 7 * CLOCK_DAY },                                        \
      .reservations = 1,                                                                           \
      .las_us = { CLOCK_HOUR, 10 * CLOCK_HOUR },                                                   \
      .las_count = 2,                                                                              \
      .smallest_gpu_first = true }

struct sched *sched_new(const struct sched_policy *policy);
void sched_free(struct sched *s);
DEFINE_AUTO_PTR(struct sched, sched_free);
void sched_set_policy(struct sched *s, const struct sched_policy *policy, struct now now);

/* ---- accounts ------------------------------------------------------------------------------ */

/* How an account is divided into fair-share leaves, and how its jobs are ordered. */
enum sched_account_policy {
    ACCOUNT_POLICY_USERS = 0, /* one leaf per user; each user's jobs are FIFO */
    ACCOUNT_POLICY_FIFO,      /* the account is one leaf, FIFO */
    ACCOUNT_POLICY_LAS,       /* one leaf; least attained service first */
};

struct sched_user_weight {
    const char *user;
    double weight;
};

struct sched_account_config {
    const char *name;
    const char *parent; /* NULL: none. Created if missing. The caller must avoid cycles. */
    double weight;      /* relative to its siblings; 0 or more */
    enum sched_account_policy inside;
    const struct sched_user_weight *users; /* weights other than 1 */
    size_t user_count;
    const struct limits *limits;      /* on all its jobs, including subaccounts; NULL: none */
    const struct limits *user_limits; /* on each user's jobs; NULL: none */
};

/*
 * Configures an account, which must not have jobs yet (asserted). An unconfigured account is
 * created by its first job or usage, at the top level and with weight 1.
 */
void sched_set_account(struct sched *s, const struct sched_account_config *b);
/* Changes only the weight. May be called at any time. */
void sched_set_weight(struct sched *s, const char *account, double weight);
/* Sets the server-wide limits, before any job is added. Each may be NULL. */
void sched_set_limits(struct sched *s, const struct limits *all, const struct limits *each_user);
/*
 * Configures a QOS, before it has jobs. An unconfigured QOS is created by its first job, with
 * priority 0. Jobs without a QOS use "normal". The QOS that it preempts (qos.h) are looked up by
 * name and may be configured before or after it.
 */
void sched_set_qos(struct sched *s, const struct qos *q);

/*
 * Replaces the usage (GPU·µs) of a user in an account with its value at boot time `as_of_us`. If
 * the account is one leaf, the user is ignored and the account's usage is set.
 */
void sched_set_usage(struct sched *s, const char *account, uid_t uid, const char *user,
                     double used_gpu_us, int64_t as_of_us);
/* Renames a user. In each account, they get the weight configured for the new name. */
void sched_set_user_name(struct sched *s, uid_t uid, const char *user);
/*
 * Returns the usage of the leaf that is charged for this user, settled up to now; 0 if there is
 * none.
 */
double sched_usage(struct sched *s, const char *account, uid_t uid, struct now now);
/* True if the account is one leaf with its own usage. */
bool sched_account_is_leaf(const struct sched *s, const char *account);

/* A node of the fair-share tree. */
struct sched_account {
    const char *name;   /* of the account; all strings are borrowed */
    const char *parent; /* NULL: top */
    const char *user;   /* a user in it; NULL: the account itself */
    uid_t uid;          /* of that user */
    enum sched_account_policy inside;
    double weight;
    double used_gpu_us;   /* decayed and settled up to `now`; for an account, of its subtree */
    uint64_t running_ppm; /* charged ppm of a GPU, summed over its running jobs */
    uint32_t running, pending;
    double norm_shares, norm_usage; /* its fraction among its siblings, 0 to 1 */
    double level;                   /* level fairness; INFINITY: nothing used */
    double factor;                  /* 0 to 1; for an account, that of its best leaf */
    uint32_t rank;                  /* among all leaves, 1 is best; 0: it has no leaf */
};
typedef void (*sched_account_fn)(const struct sched_account *a, void *arg);
/* Visits all nodes: each account, then its users and subaccounts. Settles usage up to now. */
void sched_each_account(struct sched *s, struct now now, sched_account_fn fn, void *arg);
/*
 * Visits only accounts, with the usage of their own users and not of their subaccounts. Each leaf
 * is read once, however deep the tree is. Settles usage up to now.
 */
void sched_each_account_own_usage(struct sched *s, struct now now, sched_account_fn fn, void *arg);
/* Looks up one account. Returns false if it does not exist. */
bool sched_account(struct sched *s, const char *account, struct now now, struct sched_account *ret);

/* ---- jobs ---------------------------------------------------------------------------------- */

/*
 * A job as the scheduler needs it. Its attributes are copied once per job group. `user` NULL: use
 * the UID. `qos` NULL: "normal". `request` must have passed request_check. Its time is read through
 * core/job/job_time.h: what the scheduler calls its time limit is job_reserved_us.
 */
struct sched_job {
    JOB_ATTRS;
    uint64_t order;         /* queue position within the account; 0: the job ID */
    int64_t submit_us;      /* boot time; used for the age and the submission rate */
    double attained_gpu_us; /* attained service of earlier attempts */
    bool exempt;            /* has no GPU and is exempt from sched_node.jobs */
    uint32_t tasks;         /* for sched_admit: jobs submitted together; 0: one */
};

/*
 * Checks whether the job may be submitted now. Returns -EDQUOT if it exceeds a submission limit
 * (pending jobs, rate, time limit) or a running limit that it could never meet; `ret_why` (may be
 * NULL) then has the limit, its value, its current use and when it frees up. Also fails as
 * sched_node_check does. Needs the GPU models in `inv`. Changes nothing.
 */
int sched_admit(struct sched *s, const struct inventory *inv, const struct sched_job *job,
                struct now now, struct reason *ret_why);
/* The same without the submission limits, for another request of a job that has been admitted. */
bool sched_could_run(struct sched *s, const struct inventory *inv, const struct sched_job *job,
                     struct now now);

/* Adds a pending job. The ID must be new (asserted). */
void sched_add(struct sched *s, const struct sched_job *job);
/* After a restart, counts an ended job towards the demand for the spare GPU. */
void sched_restore_ended(struct sched *s, const struct sched_job *job, bool started);
/* Removes a pending job that was cancelled or is no longer scheduled. Unknown IDs are ignored. */
void sched_remove(struct sched *s, uint64_t id);

/*
 * Holds a pending job until boot time `until_us` (INT64_MAX: until sched_release). It keeps its
 * queue position but loses its reservation. Used for begin times, user holds, and backoff after a
 * failed MIG reconfiguration.
 */
void sched_hold(struct sched *s, uint64_t id, int64_t until_us);
/* A job that may well fail to start preempts nobody. Unknown IDs are ignored. */
void sched_set_doubtful(struct sched *s, uint64_t id, bool doubtful);
void sched_release(struct sched *s, uint64_t id);

/*
 * Marks a pending job as running. It holds `place` (copied; NULL: nothing that limits count) and is
 * charged `share_ppm` of a GPU times the cost of its QOS. Call it after sched_next, and at daemon
 * startup for jobs that already run; `since_us` is then the later of the job's start and the
 * timestamp of the loaded usage. The job must be known and pending (asserted).
 */
void sched_start(struct sched *s, uint64_t id, const struct placement *place, uint64_t share_ppm,
                 int64_t since_us);
/* Charges a running job up to `at_us` and removes it. Unknown IDs are ignored. */
void sched_end(struct sched *s, uint64_t id, int64_t at_us);
/* Returns a running job to its old queue position, and adds the attempt to its attained service. */
void sched_requeue(struct sched *s, uint64_t id, int64_t at_us);
/* Changes the time limit of a running job; 0: none. Unknown IDs are ignored. */
void sched_set_time_limit(struct sched *s, uint64_t id, int64_t limit_us);
/*
 * Returns dominant share × time over all attempts, in GPU·µs, without decay; 0 for an unknown job.
 */
double sched_attained_service(const struct sched *s, uint64_t id, int64_t now_us);

size_t sched_pending(const struct sched *s);
/* Returns the memory used for jobs, job groups and accounts; for bench/ and tests. */
size_t sched_bytes(const struct sched *s);

/* An amount of node resources: CPUs, RAM, and slots for jobs without a GPU. */
struct sched_amount {
    uint64_t cpu_milli, mem_bytes, jobs;
};
/* Returns the part of `whole` that corresponds to `ppm` of one GPU, on a node with `gpus` GPUs. */
uint64_t sched_node_fraction(uint64_t whole, uint64_t ppm, size_t gpus);
/* Returns -EINVAL if the job requests more than the node has. `ret_why` may be NULL. */
int sched_node_check(const struct sched *s, const struct sched_job *job, struct reason *ret_why);
/* Returns the total needs of running jobs, for the resources that the policy counts. */
struct sched_amount sched_node_used(struct sched *s, const struct inventory *inv);
/* Returns a running job's needs, or a pending job's minimum. False if the job is unknown. */
bool sched_node_needs(struct sched *s, const struct inventory *inv, uint64_t id,
                      struct sched_amount *ret);

/*
 * After a restart, caps a running job's defaults at what sched_node_needs returned when it started.
 */
void sched_node_restore(struct sched *s, uint64_t id, struct sched_amount granted);

/* A maintenance window on one GPU. No job is started that would run into it. */
struct sched_maintenance {
    uint32_t ordinal;
    int64_t from_us, until_us; /* boot time */
};
/* Replaces all maintenance windows. The list is copied. */
void sched_set_maintenance(struct sched *s, const struct sched_maintenance *list, size_t count);

/* ---- a cycle ------------------------------------------------------------------------------- */

/* The decision to start one job. */
struct sched_decision {
    uint64_t job_id;
    struct placement place;
    struct plan plan; /* empty: no MIG reconfiguration is needed */
    bool backfill;    /* it passes jobs that are ahead of it, without delaying them */
    enum size_reason size_reason;
};
void sched_decision_done(struct sched_decision *d);

/* Begins a cycle: clears the cached placement failures and releases expired holds. */
void sched_cycle(struct sched *s, struct now now);

/*
 * Returns 1 and the next start of this cycle in `ret`, which the caller frees, or 0 if no more jobs
 * can start. Before the next call, the caller must record the job as a holder (with until_boot_us)
 * in `inv` and call sched_start, or call sched_hold or sched_remove if the job could not be
 * started. Nothing in `inv` may become free between sched_cycle and the last sched_next.
 */
int sched_next(struct sched *s, const struct inventory *inv, struct now now,
               struct sched_decision *ret);

/*
 * Preemption. Call sched_preempt after sched_next has returned 0. It returns 0, or 1 and the jobs
 * to stop so that one pending job can start; the caller frees `ret`. The caller stops the victims
 * and calls sched_requeue or sched_end for each once it has released its resources.
 *
 * Until the preemptor has started, no further victims are chosen, and it goes before all other
 * jobs: the victims' resources are reserved for it, regardless of their time limits. If the
 * placement is lost in the meantime (a GPU fails, or maintenance begins), the choice is void and
 * the job waits like any other. The placement becomes the first reservation, and the last one is
 * dropped if there would be too many. So sched_next, called again in the same cycle, may start a
 * job that fits beside it.
 *
 * Candidates. A job may be preempted because the preemptor's QOS allows it (qos.h); because it has
 * more attained service (preempt_las); or because its leaf, even without all its victims, holds at
 * least as much of its fair share as the preemptor's leaf then would (preempt_shares). These rules
 * cannot form a cycle. The last two apply only between QOS of the same priority and height, where a
 * QOS is higher than those that it preempts. Jobs of a configured QOS that is not preemptible are
 * never stopped. Jobs without a GPU have no share of one, so they are preempted only by QOS, and
 * only for CPUs or RAM that the preemptor needs.
 *
 * Victims. The fewest jobs whose removal lets the whole request fit: on GPUs without maintenance
 * during its time limit, and within all limits, counting what the victims free. A GPU may change
 * its MIG mode for it. Candidates are ordered by lower tier, then resumable before other batch jobs
 * before interactive ones, then more thresholds of attained service passed, then latest start, then
 * latest queue position. Among sets of equal size, the one whose last member comes earliest in that
 * order wins, then by the last but one, and so on. So no job of a higher tier is stopped if as many
 * of lower tiers would suffice. Within a tier, the loss counts before the number: the fewest
 * interactive jobs go, and then the fewest that cannot resume. A job that has been preempted
 * repeatedly is spared for a while (preemption_backoff.h).
 *
 * The search is exact for up to 8 candidates per GPU and within the bounds in victim_search.h.
 * Beyond that, candidates are taken in order until the request fits, and then each one that is not
 * needed is spared, last first. No member of that set is redundant, but a smaller set may exist.
 */
struct sched_preemption {
    uint64_t job_id; /* the preemptor */
    uint64_t *victims;
    size_t count, alloc;
};
void sched_preemption_done(struct sched_preemption *p);
int sched_preempt(struct sched *s, const struct inventory *inv, struct now now,
                  struct sched_preemption *ret);

/*
 * Notes that a running job is being stopped, for any reason, so its resources need no preemption.
 */
void sched_mark_leaving(struct sched *s, uint64_t id);

/*
 * Computes start estimates for the jobs behind the reservations, up to SCHED_ESTIMATES_MAX jobs in
 * total. Call it on demand. Nothing is reserved for these jobs, so others may pass them. Returns
 * true if the estimates were recomputed. Further calls in the same cycle are free.
 */
bool sched_estimate_starts(struct sched *s, const struct inventory *inv, struct now now);

/*
 * Returns the boot time at which a cycle is due even without an event, because a hold or a
 * protection expires, a job passes a threshold of attained service or may move up, or the spare GPU
 * may be released. INT64_MAX: never.
 */
int64_t sched_wake_us(const struct sched *s);

/*
 * Like place_request, for a request from outside the queue that starts now and lasts `limit_us` (0:
 * unlimited). The placement delays no reservation. `own` adds restrictions and may be NULL. Changes
 * nothing.
 */
enum place_verdict sched_place_external(struct sched *s, const struct inventory *inv,
                                        const struct request *r, int64_t limit_us,
                                        const struct place_rules *own, struct placement *ret_place,
                                        struct plan *ret_plan, struct reason *ret_why);

/*
 * Reports, for a job submitted now with that time limit (0: none), how many GPUs and slices of each
 * type are free and when the next one will be, given the reservations. Other jobs may still go
 * first. Changes nothing. Free the result with availability_done.
 */
struct availability sched_availability(struct sched *s, const struct inventory *inv,
                                       int64_t limit_us, struct now now);

/*
 * Lists what a short job could get now, and until when each placement is free of reservations and
 * maintenance. Changes nothing. Free the result with free_placements_done.
 */
struct free_placements sched_free_placements(struct sched *s, const struct inventory *inv,
                                             struct now now);

/* ---- why ----------------------------------------------------------------------------------- */

enum sched_why {
    WHY_UNKNOWN = 0, /* no such job here */
    WHY_RUNNING,
    WHY_NEXT,        /* fits: starts with the next cycle */
    WHY_RESERVED,    /* does not fit, and has a timed or untimed reservation */
    WHY_DRAINING,    /* fits, but would delay another job's reservation */
    WHY_MAINTENANCE, /* fits, but would run into maintenance or another time window */
    WHY_NO_ROOM,     /* does not fit, and has no reservation */
    WHY_HELD,        /* sched_hold */
    WHY_NEVER,       /* no GPU can serve it any more (one was lost or left the pool) */
    WHY_LIMIT,       /* blocked by a limit of its user, account, QOS or the server */
};

/* Why a request by size waits beside free whole GPUs that it would fit. */
enum sched_free_gpu_rule {
    FREE_GPU_NONE = 0, /* there are none, or the reason applies to them as well */
    FREE_GPU_TAKEN,    /* nothing keeps it: it takes them in the next cycle */
    FREE_GPU_POLICY,   /* GPU_MEM_SMALLEST */
    FREE_GPU_SERVICE,  /* it is a replica */
    FREE_GPU_MPS,      /* it needs a share */
    FREE_GPU_EXACT,    /* it insists on its size */
    FREE_GPU_RESERVED, /* it would delay a reservation or run into a time window */
    FREE_GPU_LIMIT,    /* whole GPUs would exceed a limit */
    FREE_GPU_NODE,     /* the CPUs or RAM that go with whole GPUs are not free */
};

/* Whether the spare GPU is kept; see spare/spare_demand.h. */
enum sched_spare_rule {
    SPARE_FIXED = 0, /* spare_auto is off */
    SPARE_WANTED,    /* kept; under the following rules it is not */
    SPARE_UNWANTED,
    SPARE_PASSED,   /* jobs without --time keep a long job waiting */
    SPARE_PROMISED, /* a long job got its reservation under one of the last two rules */
    SPARE_SINGLE_GPU,
};
struct sched_spare {
    enum sched_spare_rule rule;
    uint32_t short_jobs, long_jobs;
};
/* Returns its state as of the last cycle. */
struct sched_spare sched_spare(const struct sched *s);

#define SCHED_WHY_GPUS 16

struct sched_explanation {
    enum sched_why why;
    const char *account; /* borrowed from the scheduler, like `user` and `qos` */
    const char *user;    /* the user of its leaf; NULL: the account is the leaf */
    const char *qos;
    enum sched_account_policy inside;
    uint32_t ahead;        /* jobs of the same leaf that are ahead of it */
    uint32_t rank, leaves; /* the rank of its leaf (1 is best), and the number of leaves */
    double account_level, user_level; /* level fairness; INFINITY: nothing used */
    uint32_t tier;                    /* priority of its QOS */
    double factor, age, size;         /* 0 to 1 each; points is their weighted sum */
    double points;
    struct sched_priority_weights order; /* the weights */
    uint32_t level; /* ACCOUNT_POLICY_LAS: thresholds of attained service it has passed */
    double attained_gpu_us;
    enum limit_kind limit;  /* WHY_LIMIT */
    int64_t limit_frees_us; /* WHY_LIMIT: below the limit by then; 0: unknown */
    uint64_t reserved_for;  /* the job of the blocking reservation, else of the first; 0: none */
    /*
     * The reserved start for WHY_RESERVED. The estimate from sched_estimate_starts for WHY_NO_ROOM,
     * WHY_DRAINING and WHY_MAINTENANCE. 0: unknown.
     */
    int64_t expected_boot_us;
    const struct placement *expected_placement; /* borrowed; NULL: unknown */
    int64_t earliest_boot_us;                   /* the start if no job were ahead; 0: unknown */
    int64_t short_limit_us; /* the longest time limit with which it could start now; 0: none */
    int64_t held_until_us;  /* WHY_HELD; INT64_MAX: until released */
    uint32_t gpu_count;     /* WHY_RESERVED, WHY_NO_ROOM: the GPUs that it waits for */
    uint32_t gpus[SCHED_WHY_GPUS]; /* ordinals */
    enum sched_free_gpu_rule free_gpu;
    bool start_is_estimate; /* even with WHY_RESERVED: it has a successor, or takes whole GPUs */
    struct reason reason;   /* empty: WHY_UNKNOWN, WHY_RUNNING */
};

/*
 * Explains the state of a job. It calls core/plan again, so it describes what would happen now;
 * reservations are those of the last cycle. Changes nothing. It costs two or three placement
 * searches, so call it for the jobs being displayed, not for all.
 */
void sched_explain(struct sched *s, const struct inventory *inv, uint64_t id, struct now now,
                   struct sched_explanation *ret);

/*
 * True if pending job `a` has priority over `b` under the current ranking, regardless of their
 * requests. Call it right after sched_explain, which updates the ranking.
 */
bool sched_goes_before(const struct sched *s, uint64_t a, uint64_t b, struct now now);

/*
 * Sorts the IDs of pending jobs by priority under the current ranking, which changes with every
 * start. The jobs must be known (asserted).
 */
void sched_sort_by_priority(struct sched *s, const struct inventory *inv, uint64_t *ids,
                            size_t count, struct now now);

/* A reservation or start estimate. Its pointers are valid until the scheduler changes. */
struct sched_reservation {
    uint64_t job_id;
    int64_t when_us;               /* INT64_MAX: untimed, so whole GPUs are reserved */
    const struct placement *place; /* NULL if untimed */
    const uint32_t *gpus;          /* ordinals of the GPUs, if untimed */
    size_t gpu_count;
    bool estimate_only;     /* only an estimate; nothing is reserved */
    uint64_t starts_job_id; /* job_id, or the job that is expected to take the reservation over */
};
/* Returns the i-th entry as of the last cycle, reservations first, or false at the end. */
bool sched_reservation(const struct sched *s, size_t i, struct sched_reservation *ret);

#endif
