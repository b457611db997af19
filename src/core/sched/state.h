/*
 * state.h - inside sched/: accounts, shapes, questions, and the state of a cycle.
 *
 * A question is a request as plan/ is asked: shared by all accounts, asked at
 * most twice a cycle when the answer is no. Requests that come to the same
 * profiles on these boards have the same answer: plan/ is asked for one of them
 * (`refused` remembers it), and once all starts that may be kept are, one that
 * was tried speaks for the others. So a thousand sizes are asked about and tried
 * as often as the profiles there are. What remains of their number is a glance
 * at each shape of whose turn it is; and while more starts may be kept, each
 * size is tried, since it may be the one to get one.
 * What a job says of CPUs and memory is part of its question, and no matter to plan/. A
 * shape is one account's jobs with the same question, as nice as each other. Both live as long
 * as a job refers to them.
 */
#ifndef DIVVY_CORE_SCHED_STATE_H
#define DIVVY_CORE_SCHED_STATE_H

#include "base/heap.h"
#include "base/map.h"
#include "core/sched/reservation.h"
#include "core/sched/job_entry.h"
#include "core/sched/fairtree.h"
#include "core/sched/start_estimate.h"
#include "core/sched/soft_limit.h"
#include "core/sched/limit_counter.h"
#include "core/sched/node_resources.h"
#include "core/sched/sched.h"
#include "core/sched/victim_search.h"

enum fit_result {
    FIT_UNKNOWN = 0, /* not asked since the cycle began, or it fitted */
    FIT_SHORT_ONLY,  /* fits for a while only: limits up to short_us may try */
    FIT_NOT_NOW,
    FIT_NEVER,
};

/* What the least demanding way to serve a request takes, on the boards there are. */
struct gpu_demand {
    uint64_t compute_ppm, mem_ppm, dominant_ppm; /* of one card, all its tasks together */
    uint32_t gpus;                               /* whole ones */
};

struct fit_query {
    struct request request;
    struct node_need said; /* of the machine beside */
    uint64_t hash;
    struct fit_query *same_hash;     /* the next with it */
    struct fit_query *next, *before; /* all of them */
    uint32_t shapes;                 /* that ask it */
    struct heap waiting;             /* those of them with pending jobs, by their shortest limit */
    uint32_t booked;                 /* of its jobs, those that have a booking */
    uint64_t undated; /* the cycle in which nobody could say when one more would start */
    uint64_t cycle;   /* in which `answer` was given */
    enum fit_result answer;
    bool never; /* no card here can serve it, by its last answer of any cycle */
    int64_t short_us;
    uint64_t heard;      /* as s->spoken: `answer` is that of one who speaks for it; 0: its own */
    uint64_t gpu_models; /* the boards for which `sense` was found out; 0: not yet */
    uint64_t sense;      /* what it comes to on them: the same for "18G" and "18.5G" */
    struct gpu_demand need;
};

/* What a cycle looks at comes first: one line of the cache for most. */
struct job_group {
    struct job_group *next; /* of the leaf */
    struct fit_query *question;
    struct sched_qos *class;
    struct entry *first;  /* its first in line; NULL: nothing pending */
    uint64_t first_order; /* its place */
    int64_t shortest_us;  /* the least limit of those pending; INT64_MAX: none */
    uint64_t limited;     /* the cycle in which a limit stopped it */
    uint32_t slot;        /* in question->waiting */
    uint32_t booked;      /* of its jobs, those that have a booking */
    uint32_t meter_count;
    uint32_t nice; /* of all its jobs */
    struct fairshare_leaf *leaf;
    struct limit_counter **meters; /* what its jobs count against: see limit_counter.h */
    struct entry *root;            /* pending */
    struct entry *within; /* the first in line for limits from its own up to… NULL: not known */
    int64_t within_until_us; /* …this, without it */
    int64_t within_us;       /* its own */
    uint32_t jobs;           /* in any state */
};

/* What runs of a leaf, by attained service: so that most questions end before a search. */
struct service_levels {
    uint64_t ppm[SCHED_LAS_MAX + 1];
    uint64_t last_order[SCHED_LAS_MAX + 1]; /* the greatest place in line */
};

/* Who has a share of his own and jobs: a user in an account, or a whole account. */
struct fairshare_leaf {
    struct account *account;
    char *user; /* NULL: everybody in the account */
    uid_t uid;
    uint32_t index; /* order of making, over all leaves */
    uint32_t node;  /* in the share tree */
    double weight;
    double used_gpu_us; /* as of stamp_us */
    int64_t stamp_us;
    uint64_t running_ppm;         /* as they are charged */
    uint64_t held_ppm;            /* of cards, by its running jobs */
    uint64_t leaving_ppm;         /* of it, by those that are told to go */
    double due;                   /* its part of all cards; after take_stock (preempt.c) */
    struct service_levels levels; /* after take_stock (preempt.c) */
    uint32_t running, pending;    /* pending: held ones too */
    struct job_group *shapes;
    struct entry *first; /* first in line over its shapes; NULL: nothing pending that is not held */
    uint64_t line;       /* the line that it stands in… */
    size_t at;           /* …and where it came in */
};

/* What decides of a job's turn, and no more: it is not read where its shape knows. */
struct priority_key {
    struct entry *entry; /* NULL: nobody, or not looked for yet */
    uint32_t tier, level;
    double points;
    uint64_t order;
};

struct priority_heap_item {
    struct fairshare_leaf *leaf;
    struct priority_key
        best; /* of its candidates when it was last looked at, or what they could be */
};

struct account {
    char *name;
    struct account *parent; /* NULL: top */
    uint32_t index;         /* order of making */
    uint32_t depth, node;
    enum sched_account_policy inside;
    double weight;
    struct sched_user_weight *user_shares; /* owned, with their names */
    size_t user_share_count;
    struct map leaves; /* by uid; one with key 0 where `inside` is not ACCOUNT_POLICY_USERS */
    struct limit_scope fence;
};

/* A class of jobs; see core/job/qos.h. */
struct sched_qos {
    char *name;
    uint32_t index, priority;
    bool set; /* somebody said what it is */
    double charge;
    uint64_t preempts;   /* bits: indices of classes whose running jobs it may push out */
    uint32_t height;     /* above the highest of those whose jobs go for its own; 0: none do */
    int preempt, signal; /* how its own jobs go: enum qos_preempt */
    int64_t grace_us;
    uint64_t held_ppm; /* after take_stock (preempt.c) */
    uint64_t cardless; /* jobs that run without cards; as the last */
    struct limit_scope fence;
};

/* Cards that are kept for one of whom nobody can say when he starts; the others are bookings. */
struct untimed_reservation {
    struct entry *entry; /* NULL: nobody has one */
    uint64_t serial;     /* its turn among those with a booking */
    int64_t short_us;    /* limits up to this may still use the cards */
    size_t *gpus;        /* indices in the inventory of the cycle */
    uint32_t *ordinals;  /* the same cards, by what stays the same */
    size_t count, alloc, ordinal_alloc;
};

/* Counted cards that are kept for a job that waits. */
struct counted_reservation {
    int64_t from_us, until_us;
    uint32_t gpus;
    struct node_need need;
};

struct sched {
    struct sched_policy policy;
    struct entries entries;
    struct map accounts_by_name;
    struct account **accounts; /* in order of making */
    size_t account_count, account_alloc;
    struct fairshare_leaf **leaves; /* in order of making */
    size_t leaf_count, leaf_alloc;
    struct sched_qos **classes; /* the first is the one of jobs that name none */
    size_t class_count, class_alloc;
    struct limit_scope fence;         /* of the whole server */
    struct limit_scope keep;          /* around all that is neither short nor attached */
    struct limit_scope long_jobs;     /* see long_jobs.h */
    struct limit_scope multiday_jobs; /* see long_jobs.h */
    struct soft_limit soft_limit;
    struct fairtree_node *tree; /* accounts, parents first, then leaves */
    size_t tree_alloc;
    bool tree_stale; /* somebody came, or got another weight or parent */
    struct fit_query *questions;
    size_t question_count;
    struct map queries_by_hash; /* the first with each */
    struct heap held;           /* by the time at which they are released */
    struct entry *runs;         /* list of running ones */
    size_t pending, running;

    uint64_t cycle;                  /* rises also where one begins anew… */
    uint64_t begun;                  /* …since it was this */
    unsigned int rounds;             /* how often one question went round */
    struct priority_heap_item *line; /* of this cycle: a heap, whose turn it is first */
    size_t line_count, line_alloc;
    uint64_t heap_serial;  /* lines so far */
    uint64_t heap_cycle;   /* in which one was made last */
    bool heap_stale;       /* something started: the shares are others now */
    bool rank_stale;       /* and the tree was not ranked since */
    bool heap_has_blocked; /* answers came since it was made: it holds more than can be tried */
    size_t heap_misses;    /* looks since then at leaves that were not first after all */
    size_t gpus;           /* of the inventory of this cycle */
    struct map refused;    /* of this cycle and reservation: what was not served, by sense */
    struct map representatives; /* and whose answer does for all that come to the same */
    uint64_t spoken;            /* counts how often that changed, from 1 */
    uint64_t gpu_models;        /* of the inventory of this cycle; 0: not looked at yet */
    bool holder_asked;          /* in this cycle; of those with a booking too */
    bool passed_over;           /* somebody did not fit in this cycle */
    struct untimed_reservation reservation;
    struct reservations timed_reservations;
    struct start_estimates estimates;
    struct counted_reservation *planned; /* in this cycle (backfill_counted.c) */
    size_t planned_count, planned_alloc;
    struct entry *claim;    /* others are stopped for it: it goes first; NULL: nobody */
    uint64_t claim_planned; /* the cycle in which counted cards were kept for it last */
    int64_t crossing_us;    /* no running job passes a threshold of service before this */
    bool holdings_current;  /* what leaves and classes hold is that of now */
    struct node node;
    enum gpu_restriction *bans; /* reserved cards, for place/ */
    size_t ban_alloc;
};

/* ---- accounts, leaves, the tree (account.c) ---- */

struct account *account_get(struct sched *s, const char *name); /* made when it is not there */
/* The leaf that pays for this user's jobs in that account; made when it is not there. */
struct fairshare_leaf *fairshare_leaf_get(struct sched *s, struct account *a, uid_t uid,
                                          const char *user);
void fairshare_leaf_settle(const struct sched *s, struct fairshare_leaf *l, int64_t now_us);
/* Gives back what it has paid for a share of `ppm` since then. */
void fairshare_leaf_refund(const struct sched *s, struct fairshare_leaf *l, uint64_t ppm,
                           int64_t since_us);
/* Settles all, and ranks the tree by what they have used and what runs. */
void fairshare_rank(struct sched *s, int64_t now_us);
void account_free(struct account *a);
void fairshare_leaf_free(struct fairshare_leaf *l);

/* ---- classes (qos.c) ---- */

struct sched_qos *sched_qos_get(struct sched *s, const char *name); /* made when it is not there */
struct sched_qos *sched_qos_find(const struct sched *s, const char *name); /* NULL: there is none */
void sched_qos_free(struct sched_qos *c);

/* ---- whose turn it is (priority.c) ---- */

/* What decides between jobs, in this order: tier, (level), points, order. */
struct job_priority {
    uint32_t tier;
    double factor, age, size; /* 0 to 1 each */
    double points;            /* their sum, weighted */
};
/* Somebody came, went or started, or time passed: another line, and other ranks. */
void priority_invalidate(struct sched *s);
/* Ranks the tree, unless that was done since the shares changed; counts the cards. */
void priority_refresh(struct sched *s, const struct inventory *inv, struct now now);
/* After priority_refresh or fairshare_rank, and fit_query_refresh for its question. */
struct job_priority priority_of(const struct sched *s, const struct entry *e, int64_t now_us);
/* By tier, attained service where they share, points, and place in line; as priority_of. */
bool priority_before(const struct sched *s, struct entry *a, struct entry *b, int64_t now_us);
/* The first in line of those that can still be tried in this cycle; NULL: none. */
struct entry *priority_next(struct sched *s, const struct inventory *inv, struct now now);
/* The first in line of those that ask the same, of that limit at most; NULL: none. */
struct entry *priority_first_of_query(struct sched *s, const struct inventory *inv,
                                      const struct fit_query *q, int64_t limit_us, struct now now);
/*
 * The first in line of all that have no booking; NULL: there is none to be had. `than`: of those
 * that go before that one whatever the shares are; NULL: of all.
 */
struct entry *priority_first_unreserved(struct sched *s, const struct inventory *inv,
                                        const struct entry *than, struct now now);
/* The same for several in a row: the first of each leaf, which the caller frees; … */
struct priority_key *priority_heads(struct sched *s, const struct inventory *inv, struct now now);
/* …the first of these, NULL: none; … */
struct entry *priority_first_head(const struct sched *s, const struct priority_key *heads);
/* …and that one has a booking by now, or can have none: the next of its leaf takes its place. */
void priority_next_head(struct sched *s, const struct inventory *inv, struct priority_key *heads,
                        const struct entry *e, struct now now);
/* Does the class of `a` let it go before `b` whatever the shares are? */
bool priority_outranks(const struct entry *a, const struct entry *b);

/* ---- jobs that are alike (job_group.c) ---- */

/* Of a job of that leaf; made when it is not there. To be dropped once for each job. */
struct job_group *job_group_get(struct sched *s, struct fairshare_leaf *l,
                                const struct sched_job *job);
void job_group_drop(struct sched *s, struct job_group *sh);
/* Below 0: all jobs of `a` go before those of `b`, whatever the shares are; 0: neither do. */
int job_group_compare(const struct job_group *a, const struct job_group *b);
/* May others of its leaf go before its jobs although their turn between leaves comes later? */
bool job_group_has_local_priority(const struct job_group *sh);
/* It comes into line: what is kept for those whom it goes before is given up. */
void job_group_overtake(struct sched *s, const struct entry *e);

/* Its own, else that of one who speaks for it; then short_us is that one's too. */
enum fit_result fit_query_result(const struct sched *s, struct fit_query *q);
void fit_query_set_result(struct sched *s, struct fit_query *q, enum fit_result answer,
                          int64_t short_us);

/* Pending and not held: in and out of its shape's tree. */
void job_group_enqueue(struct entry *e);
void job_group_dequeue(struct entry *e);
/* The first in line with a limit of at most this; there is one. Remembers it. */
struct entry *job_group_first_within(struct job_group *sh, int64_t limit_us);

/* ---- questions to plan/, each sense once (query_cache.c) ---- */

void query_cache_clear(struct sched *s); /* a new cycle, or another reservation */
/*
 * Its answer does for all that come to the same, until it gets another or query_cache_clear. To be said
 * where no more starts can be kept (reservation_slot_available): then to try one of them would change nothing.
 */
void query_cache_set_representative(struct sched *s, const struct inventory *inv,
                                    struct fit_query *q);
/* It does no more. */
void query_cache_drop_representative(struct sched *s, const struct fit_query *q);
/* Who speaks for it; NULL: nobody. */
const struct fit_query *query_cache_representative(const struct sched *s,
                                                   const struct fit_query *q);
/* Brings sense and need up to date with the boards of this inventory. */
void fit_query_refresh(struct sched *s, const struct inventory *inv, struct fit_query *q);
/* For a limit of that level (reservation.h), and with cards that are kept or without. */
enum place_verdict fit_query_place(struct sched *s, const struct inventory *inv,
                                   struct fit_query *q, const struct job_group *starting,
                                   size_t level, bool with_bans, struct now now,
                                   struct sched_decision *ret);
/* Whether it fits, as if there were no reservations. */
enum place_verdict fit_query_place_unreserved(struct sched *s, const struct inventory *inv,
                                              struct fit_query *q);
/* As reservation_create, else untimed_reservation_create, for who has just been told that it does not fit. */
bool fit_query_reserve(struct sched *s, const struct inventory *inv, struct entry *e,
                       struct now now);

/* ---- backfill on counted cards (backfill_counted.c) ---- */

/* How long so many may be used now, so that nothing planned starts later; 0: not at all. */
int64_t counted_max_runtime_us(const struct sched *s, const struct counted_gpus *b, uint32_t gpus,
                               int64_t now_us);
/* Plans the first start of one that cannot start now, while the policy allows more of them. */
void counted_reserve(struct sched *s, const struct counted_gpus *b, const struct entry *e,
                     int64_t now_us);
/* Keeps what it needs beside those who go for it, in this cycle. */
void counted_claim(struct sched *s, const struct entry *e, int64_t now_us);
void counted_clear(struct sched *s); /* another cycle */

/* ---- reasons (explain.c, explain_node.c) ---- */

/* With which time limit it could start now, where that is of use. */
void explain_add_shorter_limit(struct reason *r, int64_t limit_us);
/* Says what of the machine is lacking now; false: nothing. */
bool explain_node_shortage(struct sched *s, const struct inventory *inv, const struct entry *e,
                           struct now now, struct sched_explanation *x);
/* The same, or for whom it is kept: the whole reason. On that place; NULL: anywhere. */
bool explain_node(struct sched *s, const struct inventory *inv, const struct entry *e,
                  const struct placement *place, struct now now, struct sched_explanation *x);

/* ---- who goes for whom (preempt.c) ---- */

/* It runs from now on, or ran up to now. */
void preempt_started(struct sched *s, struct entry *e);
void preempt_ended(struct sched *s, struct entry *e);
/* Running jobs get the level of attained service that they have reached. */
void preempt_update_levels(struct sched *s, int64_t now_us);
/* It is told to go, or is not after all. */
void preempt_mark_leaving(struct entry *v, bool leaving);
/* The cards without those that are told to go; inventory_done ends it. */
void preempt_inventory_after(const struct sched *s, const struct inventory *inv, struct now now,
                             struct inventory *ret);
/*
 * Would it fit with them gone, in no window that is closed and within all limits? And where; the
 * caller's.
 */
bool preempt_place(struct sched *s, const struct inventory *inv, const struct entry *e,
                   struct now now, struct placement *ret);
/* What it lacks of cards that are counted, with them gone. */
uint64_t preempt_shortfall_ppm(const struct sched *s, const struct counted_gpus *b,
                               const struct entry *e);

/* Those that may go for one that waits, in the order in which they should. */
struct choice {
    struct entry **list;
    size_t count, alloc;
};
/* Leaves the fewest in `c` with which it fits; see victim_search.h. Changes nothing where none are found. */
enum victims_result preempt_fewest(struct sched *s, const struct inventory *inv,
                                   const struct entry *e, const struct victims_caps *caps,
                                   struct now now, struct choice *c);

/* ---- reservations (untimed_reservation.c) ---- */

struct place_rules untimed_reservation_rules(const struct sched *s, bool with_bans);
/* Keeps cards for `e`, of whom nobody can say when he starts; false: none can be named. */
bool untimed_reservation_create(struct sched *s, const struct inventory *inv, struct entry *e,
                                struct now now);
/* Who may use these cards meanwhile: those with a limit of at most short_us, which grows with time. */
void untimed_reservation_update_backfill(struct sched *s, const struct inventory *inv,
                                         struct now now);
void untimed_reservation_clear(struct sched *s);
/* The same, but whoever had it keeps his turn. */
void untimed_reservation_suspend(struct sched *s);
/* Does what is kept count for that job, whose turn is `serial`? */
bool untimed_reservation_applies(const struct sched *s, const struct entry *e, uint64_t serial);
/* Finds the reserved cards again in an inventory that may have changed its order. */
void untimed_reservation_refresh(struct sched *s, const struct inventory *inv);

#endif
