/*
 * reservation.h - inside sched/: starts that are kept for those who wait.
 *
 * A booking is a job, a place and a time. The first in line that do not fit get one,
 * as many as the policy says. They stand in a list, and
 * each has the first start that those before it let it have: who is behind it
 * might as well not be there. So whatever happens to one (a limit was not
 * kept, somebody left early, a card went away or came back, an administrator
 * takes cards for a while), those behind it are looked at after it, in order.
 *
 * Who was promised a start first stands before the others, and keeps that turn
 * while nobody can say when it starts (`lost`). Only who goes before it whatever
 * the shares are (priority_outranks) comes in before it. Nobody without a booking is
 * put where one would find him still there by his limit.
 *
 * Also here: the times at which an administrator has a card.
 *
 * What a start now would be in the way of depends on its limit, and only on
 * which bookings begin before that: so limits fall into few levels, and a
 * request is asked about once for each level. Level 0 are the shortest.
 *
 * A card whose MIG mode may be turned is left in the one that it has for a
 * booking that begins there in that mode within mode_hold_us, though somebody
 * would be gone by then: else it would be turned to and fro. Whoever has no
 * booking on it, or needs the other mode, keeps no card from being turned.
 */
#ifndef DIVVY_CORE_SCHED_RESERVATION_H
#define DIVVY_CORE_SCHED_RESERVATION_H

#include "core/plan/place.h"
#include "core/sched/node_resources.h"
#include "core/sched/sched.h"

struct entry;
struct fit_query;

struct reservation {
    struct entry *entry;
    struct placement place;    /* owned */
    struct node_need need;     /* of the machine, on that place */
    int64_t from_us, until_us; /* until: INT64_MAX without a limit */
    uint64_t serial;           /* who was promised a start before has a lower one */
    bool anew;                 /* it was another's: whether there is a sooner one is not known */
};

/* Was promised a start, and nobody can say now when that is; or it has to let others go first. */
struct suspended_reservation {
    struct entry *entry;
    uint64_t serial;
};

/* Room that was taken and is not any more: so there may be sooner starts, on these cards. */
struct freed_capacity {
    uint64_t gpus;    /* bits: ordinals, modulo 64 */
    int64_t until_us; /* and only for who begins before that */
};

struct reservations {
    struct reservation list[SCHED_RESERVATIONS_MAX]; /* who is in front is before the others */
    size_t count;
    struct sched_maintenance *closed; /* owned */
    size_t closed_count;
    bool dropped; /* one went since answers were given: there may be room that was not seen */
    struct freed_capacity fresh; /* since all were looked at */
    uint64_t room;               /* the cards at that time: a digest */
    struct suspended_reservation lost[SCHED_RESERVATIONS_MAX]; /* by serial */
    size_t lost_count;
    uint64_t last_serial;
    /* Levels. */
    bool stale;
    int64_t *steps; /* ascending, after now: whoever ends later than steps[k] has level k + 1 */
    size_t step_count, step_alloc;
    struct reserved_capacity *levels; /* gpu_count for each */
    bool *made;                       /* this level is filled in */
    size_t level_alloc, made_alloc;
    struct reserved_capacity *scratch;
    size_t scratch_alloc;
};

void reservations_done(struct reservations *b);

/* The level of a start now with that limit. */
size_t reservation_level(struct sched *s, const struct inventory *inv, int64_t limit_us,
                         struct now now);
/* The longest limit of a level; INT64_MAX: the last level. */
int64_t reservation_level_us(const struct sched *s, size_t level, struct now now);
/* What is kept of each card from a start now; NULL: nothing. Valid until something changes. */
const struct reserved_capacity *reserved_capacity_at_level(struct sched *s,
                                                           const struct inventory *inv,
                                                           size_t level, struct now now);
/* The same for who has booking `at`: what the others keep of it, or only those before it. */
const struct reserved_capacity *reserved_capacity_of_others(struct sched *s,
                                                            const struct inventory *inv, size_t at,
                                                            bool only_before, struct now now);

/* What an administrator has of it while a job of that limit, started now, would be there. */
const struct reserved_capacity *reserved_capacity_of_maintenance(struct sched *s,
                                                                 const struct inventory *inv,
                                                                 int64_t limit_us, struct now now);

/* May there be one more, for that job? NULL: for one that comes last. */
bool reservation_slot_available(const struct sched *s, const struct entry *e);
/*
 * The first moment and a place for it; false: nobody can say when. Asserted: it has none, and
 * there is room. Cards that were kept for it are not any more. Where there are as many as may be,
 * the last loses its own.
 */
bool reservation_create(struct sched *s, const struct inventory *inv, struct entry *e,
                        struct now now);
/*
 * One behind all others, whatever the policy says; false: nobody can say when. And the last goes
 * again, as if it had never been there; its place is the caller's. Only for who looks ahead.
 */
bool reservation_push_tentative(struct sched *s, const struct inventory *inv, struct entry *e,
                                struct now now);
struct reservation reservation_pop_tentative(struct sched *s);
/*
 * One for whom others are stopped: from now on, there, before all others, whom it pushes back. Who
 * is told to go does not count as being there. False: it has just that one.
 */
bool reservation_claim_preempted(struct sched *s, struct entry *e, const struct placement *place,
                                 struct now now);
void reservation_drop(struct sched *s, size_t at);
/* Somebody who would have had that place until then has it no more; NULL: any place, for ever. */
void reservation_note_freed(struct sched *s, const struct placement *place, int64_t until_us);
/* Drops that of one that runs there from now on; nothing where it has none. */
void reservation_started(struct sched *s, const struct entry *e, const struct placement *place);
/* As reservation_drop, but it keeps its turn. */
void reservation_suspend(struct sched *s, size_t at);
/* That job keeps this turn; it has no turn any more, and was told no start. */
void reservation_keep_position(struct sched *s, struct entry *e, uint64_t serial);
void reservation_drop_position(struct sched *s, const struct entry *e);
/* Its turn among those that were promised a start; a new one, the last, where it has none. */
uint64_t reservation_serial(struct sched *s, const struct entry *e);
/* Books those again that lost theirs, and before each of them who goes before it. */
void reservations_restore_suspended(struct sched *s, const struct inventory *inv, struct now now);
void reservation_drop_of(struct sched *s, const struct entry *e); /* where it has one */
/* Its booking; SIZE_MAX: it has none. */
size_t reservation_find(const struct sched *s, const struct entry *e);
size_t reservation_find_by_query(const struct sched *s, const struct fit_query *q);
/*
 * Another that asks the same, with no longer limit, takes it over; and gives up its own in
 * exchange, where it has one. To be followed by reservations_update.
 */
void reservation_transfer(struct sched *s, size_t at, struct entry *e);
/* Brings all up to date: each has the first start there is for it beside those before it. */
void reservations_update(struct sched *s, const struct inventory *inv, struct now now);
/* Who is in the way of a start now with that limit first, of those that keep `cards` or of all;
 * SIZE_MAX: no booking. */
size_t reservation_find_blocking(const struct sched *s, int64_t limit_us, bool gpus,
                                 struct now now);

#endif
