/*
 * limit_counter.h - inside sched/: limits, and what counts against them.
 *
 * A fence is what an account, a class or the whole server has around it:
 * limits of all its jobs together, and limits of each user's jobs in it. A
 * meter counts what is used of one such set of limits. A shape knows the
 * meters of its jobs: its account's and those above it, its class's, the
 * server's; each once for all and once for its user, where anything is
 * limited at all. So a start is checked against a handful of numbers.
 */
#ifndef DIVVY_CORE_SCHED_LIMIT_COUNTER_H
#define DIVVY_CORE_SCHED_LIMIT_COUNTER_H

#include "base/map.h"
#include "core/gpu/inventory.h"
#include "core/job/limits.h"
#include "core/job/reason.h"

struct sched;
struct job_group;
struct account;
struct sched_qos;
struct sched_job;

struct limit_counter {
    const struct limits *limits; /* of the fence */
    const struct limit_scope *fence;
    char *user; /* owned; NULL: all of them */
    uint64_t compute_ppm, mem_ppm, gpus, running, pending;
    uint64_t slices[LIMIT_SLICES_MAX]; /* by index in limits->slices */
    int64_t submits_until_us;          /* the allowance is used up to that time */
    uint64_t first_job, first_ppm;     /* long_jobs.h: the first pending job, and its size */
};

struct limit_scope {
    enum reason_scope scope;
    char *name;      /* owned: of the account or class; NULL */
    int64_t over_us; /* SCOPE_LONG: what may run longer than this */
    struct limits all, each_user;
    struct limit_counter meter; /* of `all` */
    struct map users;           /* uid + 1 -> meter of `each_user` */
};

void limit_scope_init(struct limit_scope *f, enum reason_scope scope, const char *name);
void limit_scope_done(struct limit_scope *f);
/* The fence around all that is neither short nor attached, as the policy has it. */
void short_job_reserve_init(struct sched *s);
/* The cards of the queue there are; by `all`, those too that take nothing at the moment. */
uint64_t limit_counters_gpu_total(const struct inventory *inv, bool all);
/* Measures it by these. */
void short_job_reserve_refresh(struct sched *s, const struct inventory *inv, bool all);
/* Before anything counts against it. */
void limit_scope_set(struct limit_scope *f, const struct limits *all,
                     const struct limits *each_user);

/* What one thing takes of a meter, and how much may be. */
struct limit_excess {
    const struct limit_counter *meter; /* NULL: nothing is exceeded */
    enum limit_kind kind;
    uint32_t slice; /* LIMIT_SLICES: index in limits->slices */
    uint64_t used, asks, max;
    const char *waits;     /* it holds only while this user waits (soft_limit.h); NULL: always */
    uint64_t reserved_for; /* the rest of the limit is reserved for this job; 0: none */
};

/* The meters of a user's jobs; account and class may be NULL. The list is the caller's. */
struct limit_counter **limit_counters_find(struct sched *s, struct account *a, struct sched_qos *c,
                                           const struct sched_job *job, uint32_t *ret_count);
/* Do any of these limits tell users apart? */
bool limit_counters_are_per_user(const struct sched *s, const struct account *a,
                                 const struct sched_qos *c);
/* Would a job of this shape go over a limit wherever it was placed? By its question's need. */
struct limit_excess limit_counters_check(const struct job_group *sh);
/* Would it, on this place? */
struct limit_excess limit_counters_check_placement(const struct job_group *sh,
                                                   const struct placement *p);
/* May so many of its jobs run at a time, if nothing else does? */
bool limit_counters_allow_jobs(const struct job_group *sh, uint32_t jobs);
/* Does it ask for more than it could ever have? */
struct limit_excess limit_counters_check_possible(const struct job_group *sh);
void limit_counters_charge(const struct job_group *sh, const struct placement *p);
void limit_counters_release(const struct job_group *sh, const struct placement *p);
/* A job more or less that waits. */
void limit_counters_add_pending(const struct job_group *sh, int jobs);
void limit_counters_add_submit(const struct job_group *sh, int64_t at_us);
/* What handing in one more job at that time, with that limit of wall time, would exceed. */
struct limit_excess limit_counters_check_submit(const struct job_group *sh, int64_t limit_us,
                                                uint32_t jobs, int64_t now_us,
                                                int64_t *ret_frees_us);

/*
 * Which of the running jobs end in time to make room under that limit, by
 * their own limits. INT64_MAX: nobody can say.
 */
int64_t limit_excess_ends_us(const struct sched *s, const struct limit_excess *x,
                             uint64_t *ret_job);
/* The limit, what is used of it and what is asked, as facts of a reason; without its code. */
struct reason_clause limit_excess_clause(const struct limit_excess *x);

#endif
