/*
 * place.h - where does a request go, and by which steps?
 *
 * Pure: no I/O, no clock, no random number. The same question to the same
 * inventory gives the same answer. A place is exact (card, profile, first
 * memory unit); what is busy is never touched; idle slices are reused first,
 * and destroyed only where that makes room. By, in this order: smallest fit by
 * dominant share; reuse before create before destroy; on a card the place that
 * leaves the most room (fewest possible placements lost, summed over the
 * board's profiles), and of the cards the one that loses the least of its worth
 * to those who may come (core/plan/occupancy.h); the lowest ordinal and start.
 *
 * A card in mode `shared` gives a need of memory a share, as long as all promises fit it, and
 * never more than one to a job. A slice goes before it where at most a quarter of the slice would
 * lie idle; else the share, which wastes nothing.
 *
 * MIG modes: an `auto` card is turned when nobody holds it. A card in mode `slices`
 * or `whole` is only ever turned towards that mode. Who wants a card left in the
 * mode that it has says so by what is kept of it (struct reserved_capacity). Of several
 * whole cards the best connected are taken (core/plan/topology.h). All that a request
 * gets is of one kind of card, unless place_mixes_models.
 */
#ifndef DIVVY_CORE_PLAN_PLACE_H
#define DIVVY_CORE_PLAN_PLACE_H

#include "core/job/reason.h"
#include "core/plan/occupancy.h"
#include "core/plan/plan.h"

/* What the caller forbids on a card, beside what the inventory already says. */
enum gpu_restriction {
    RESTRICT_NONE = 0,
    RESTRICT_ALL,      /* reserved (draining), or not managed by the queue: takes nothing */
    RESTRICT_RECONFIG, /* idle slices may be used, nothing may be destroyed or created */
};

/* What of a card is kept for others, though nobody holds it yet. */
struct reserved_capacity {
    bool whole;            /* it is not to be had whole */
    bool slices;           /* nor slices of it */
    struct occupancy more; /* units that nothing may lie on, and sums beside what is held now */
    uint64_t shared_bytes; /* of a card that is shared: promised beside what is promised now */
};

struct place_rules {
    const enum gpu_restriction *bans;     /* one per inventory card, in its order; NULL: none */
    const struct reserved_capacity *kept; /* the same */
    bool no_shares;     /* leases: nobody could tell whose a program on the card is */
    bool avoid_busy;    /* a share prefers a quiet GPU to the tightest fit */
    bool slices_of_all; /* ignore pools (layout tools); false: POOL_QUEUE only */
};

/* Why a request does not go anywhere now. */
enum place_verdict {
    PLACE_NOW = 0, /* goes now */
    PLACE_LATER,   /* would go on this server when others end */
    PLACE_NEVER,   /* no card of this server can ever serve it */
};

/*
 * Looks for a place of the whole request (all tasks, all cards). On PLACE_NOW
 * fills `ret_place` (gi, ci, uuid and generation set for reused slices) and
 * `ret_plan` (empty when nothing is to be cut), which the caller ends. On the
 * others fills `ret_why`: the reason, and what would work. Without it (NULL) it
 * is quicker.
 */
enum place_verdict place_request(const struct inventory *inv, const struct request *r,
                                 const struct place_rules *rules, struct placement *ret_place,
                                 struct plan *ret_plan, struct reason *ret_why);

/*
 * How many of its tasks (cards, where it asks for whole ones) would have a place now: all of them
 * where place_request says PLACE_NOW. What a card serves does not depend on the other cards, so
 * with all but one banned this is that card's part, and the parts add up. Not for counted cards.
 */
uint32_t place_count_tasks(const struct inventory *inv, const struct request *r,
                           const struct place_rules *rules);

/*
 * Could this server serve the request if nobody used it? Cards that are lost
 * count, cards in other pools do not. PLACE_LATER or PLACE_NEVER, with the
 * reason for the latter: this is what a submit is refused with.
 */
enum place_verdict place_possible(const struct inventory *inv, const struct request *r,
                                  const struct place_rules *rules, struct reason *ret_why);

/* True if the installed GPUs can serve the request only with a mix of models. */
bool place_mixes_models(const struct inventory *inv, const struct request *r);

/*
 * Names the usual kind of card (divvy.yaml's default_card; NULL: none) in a request that names
 * none. Where that can never serve it, any may: the request stays as it is.
 */
void place_apply_default_type(const struct inventory *inv, const char *usual, struct request *r);

/*
 * The kinds of card of which one could serve the request if nobody used this
 * server, those with the least memory first: what it gets is of one of them.
 * `ret` has room for gpu_count, and borrows from `inv`. Returns how many; 0 for counted cards
 * and for a mix.
 */
size_t place_list_gpu_types(const struct inventory *inv, const struct request *r,
                            const struct gpu_model **ret);

/*
 * When would it go, if those who hold what is in the way end at their limits?
 * Fills `ret_gpus` (inventory indices, room for gpu_count) with the cards
 * that free soonest and together serve the request, and `ret_when_boot_us`.
 * Returns the number of cards, 0 when some holder has no limit on every
 * choice (then *ret_when is INT64_MAX) or it is PLACE_NEVER. This is the
 * reservation of one of whom nobody can say when he starts; sched/ names the others by place_earliest.
 */
size_t place_soonest_gpus(const struct inventory *inv, const struct request *r,
                          const struct place_rules *rules, struct now now, size_t *ret_gpus,
                          int64_t *ret_when_boot_us);

#endif
