#include <stdlib.h>
#include <string.h>

#include "core/sched/state.h"
#include "core/sched/load_balance.h"

#define ROUNDS_MAX 1000

void sched_decision_done(struct sched_decision *d)
{
    placement_done(&d->place);
    plan_done(&d->plan);
    memset(d, 0, sizeof *d);
}

static void release_due(struct sched *s, int64_t now_us)
{
    while (heap_min_key(&s->held) <= now_us) {
        const struct entry *e = heap_min(&s->held);
        sched_release(s, e->id);
    }
}

void sched_cycle(struct sched *s, struct now now)
{
    release_due(s, now.boot_us);
    preempt_update_levels(s, now.boot_us);
    priority_invalidate(s);
    s->begun = ++s->cycle;
    query_cache_clear(s);
    s->timed_reservations.stale = true;
    s->holder_asked = false;
    s->passed_over = false;
    counted_clear(s);
    s->node.stale = true;
}

/* A booking went, so there may be room where there was none: all are asked again. */
static void begin_anew(struct sched *s)
{
    s->timed_reservations.dropped = false;
    s->cycle++;
    s->heap_stale = true;
    s->holder_asked = false;
    query_cache_clear(s);
}

/*
 * Once more, since a booking went? That happens a few times. Should it ever go on and on, the rest
 * waits for the next cycle: a late start is better than a daemon that answers nobody.
 */
static bool goes_round(struct sched *s)
{
    return s->timed_reservations.dropped && ++s->rounds < ROUNDS_MAX;
}

/* ---- one question ------------------------------------------------------------ */

static enum place_verdict ask(struct sched *s, const struct inventory *inv, struct entry *e,
                              size_t level, bool with_bans, struct now now,
                              struct sched_decision *d)
{
    *d = (struct sched_decision){ .job_id = e->id };
    return fit_query_place(s, inv, e->shape->question, e->shape, level, with_bans, now, d);
}

static bool fits(struct sched *s, const struct inventory *inv, struct fit_query *q, size_t level,
                 bool with_bans, struct now now)
{
    struct sched_decision d = { .job_id = 0 };
    if (fit_query_place(s, inv, q, NULL, level, with_bans, now, &d) != PLACE_NOW)
        return false;
    sched_decision_done(&d);
    return true;
}

/* How long the machine has what it needs there from now on; NULL: what it needs at least. */
static int64_t room_us(struct sched *s, const struct inventory *inv, struct fit_query *q,
                       const struct placement *p, struct node_view v, struct now now)
{
    fit_query_refresh(s, inv, q);
    struct node_need need = p ? node_need_for_placement(s, q, p) : node_need_min(s, q);
    return node_max_runtime_us(s, &need, v, now);
}

/* The longest limit below `level` with which the question has a place now; 0: none has. */
static int64_t longest_us(struct sched *s, const struct inventory *inv, struct fit_query *q,
                          size_t level, bool with_bans, struct now now)
{
    size_t low = 0, high = level;
    if (!level || !fits(s, inv, q, 0, with_bans, now))
        return 0;
    while (high - low > 1) { /* what ends sooner is in nobody's way whom longer ones spare */
        size_t mid = low + (high - low) / 2;
        if (fits(s, inv, q, mid, with_bans, now))
            low = mid;
        else
            high = mid;
    }
    return reservation_level_us(s, low, now);
}

/*
 * What its limit of `limit_us` and that level could not start with; shorter ones may. False: there
 * was room, but it would turn the mode of cards that are kept; so nobody else can tell from it.
 */
static bool answer(struct sched *s, const struct inventory *inv, struct fit_query *q, size_t level,
                   int64_t limit_us, struct now now)
{
    int64_t room = room_us(s, inv, q, NULL, NODE_VIEW_ALL, now);
    size_t end = level + (room < limit_us); /* then it was not the cards that said no */
    int64_t most = longest_us(s, inv, q, end, true, now);
    if (s->reservation.entry) {
        int64_t least = longest_us(s, inv, q, level + 1, false, now);
        least = least < s->reservation.short_us ? least : s->reservation.short_us;
        most = least > most ? least : most;
    }
    most = room < most ? room : most;
    if (most > 0 && most < limit_us)
        fit_query_set_result(s, q, FIT_SHORT_ONLY, most);
    else
        fit_query_set_result(s, q, FIT_NOT_NOW, 0);
    return most < limit_us;
}

/* What was booked can start at once: its turn came before something ended for it. */
static bool is_due(const struct sched *s, const struct entry *e, struct now now)
{
    size_t at = reservation_find(s, e);
    return at != SIZE_MAX && s->timed_reservations.list[at].from_us <= now.boot_us;
}

/*
 * Those in front of `e` that cannot start have theirs before it does: also the second of a
 * request, whom nobody has asked since the answer is known. Else it might be in their way.
 */
static void book_until(struct sched *s, const struct inventory *inv, const struct entry *e,
                       struct now now)
{
    struct entry *first;
    while (reservation_slot_available(s, NULL) &&
           (first = priority_first_unreserved(s, inv, NULL, now)) && first != e)
        if (!fit_query_reserve(s, inv, first, now))
            first->shape->question->undated = s->cycle;
        else if (is_due(s, first, now))
            s->timed_reservations.dropped = true; /* then all are asked again */
}

/* A start is kept for the first of its request; not where a limit took it one in this cycle. */
static void book(struct sched *s, const struct inventory *inv, struct entry *e, struct now now)
{
    if (reservation_find(s, e) == SIZE_MAX && !e->shape->question->booked &&
        e->shape->limited < s->begun && !soft_limit_exceeded(s, inv, e->shape, NULL))
        (void)fit_query_reserve(s, inv, e,
                                now); /* where none can be had, the next may have better luck */
}

/* It does not fit, and others may be before it from here on. */
static void does_not_fit(struct sched *s, const struct inventory *inv, struct entry *e,
                         size_t level, enum place_verdict verdict, struct now now)
{
    struct fit_query *q = e->shape->question;
    if (verdict == PLACE_NEVER) {
        fit_query_set_result(s, q, FIT_NEVER, 0);
        query_cache_set_representative(s, inv, q);
        return;
    }
    s->passed_over = true;
    bool lacks = answer(s, inv, q, level, e->limit_us, now);
    book(s, inv, e, now);
    if (lacks && !reservation_slot_available(s, NULL))
        query_cache_set_representative(s, inv, q);
}

/* Has the machine too little for it there? NULL: anywhere. Then its question has an answer. */
static bool lacks_room(struct sched *s, const struct inventory *inv, struct entry *e,
                       const struct placement *p, struct now now)
{
    struct fit_query *q = e->shape->question;
    int64_t most = room_us(s, inv, q, p, NODE_VIEW_ALL, now);
    if (most >= e->limit_us)
        return false;
    struct node_need least = node_need_min(s, q);
    if (node_exceeds_capacity(s, &least)) {
        fit_query_set_result(s, q, FIT_NEVER, 0);
        return true;
    }
    s->passed_over = true;
    fit_query_set_result(s, q, most > 0 ? FIT_SHORT_ONLY : FIT_NOT_NOW, most);
    if (!inv->counted_gpus)
        book(s, inv, e, now);
    if (!p &&
        !reservation_slot_available(s, NULL)) /* what a place gives may differ for another limit */
        query_cache_set_representative(s, inv, q);
    return true;
}

/* Beside the cards that are kept there is no room; a short one may use them. */
static bool try_kept(struct sched *s, const struct inventory *inv, struct entry *e, size_t level,
                     struct now now, struct sched_decision *d)
{
    if (!s->reservation.entry || e->limit_us > s->reservation.short_us ||
        ask(s, inv, e, level, false, now, d) != PLACE_NOW)
        return false;
    s->passed_over = true;
    return true;
}

/* The same on counted cards, where what is kept is a number for a time. */
static bool try_counted(struct sched *s, const struct inventory *inv, struct entry *e,
                        struct now now, struct sched_decision *d)
{
    struct fit_query *q = e->shape->question;
    enum place_verdict verdict = ask(s, inv, e, 0, false, now, d);
    int64_t most = INT64_MAX;
    if (verdict == PLACE_NOW && q->request.kind == REQUEST_GPUS)
        most = counted_max_runtime_us(s, inv->counted_gpus, q->request.count, now.boot_us);
    int64_t room = room_us(s, inv, q, NULL, NODE_VIEW_ALL, now);
    most = room < most ? room : most;
    if (verdict == PLACE_NOW && e->limit_us <= most)
        return true;
    if (verdict == PLACE_NOW)
        sched_decision_done(d);
    if (verdict == PLACE_NEVER) {
        fit_query_set_result(s, q, FIT_NEVER, 0);
        return false;
    }
    s->passed_over = true;
    if (!soft_limit_exceeded(s, inv, e->shape, NULL))
        counted_reserve(s, inv->counted_gpus, e, now.boot_us);
    fit_query_set_result(s, q, verdict == PLACE_NOW && most > 0 ? FIT_SHORT_ONLY : FIT_NOT_NOW,
                         most);
    return false;
}

/* True: starts as `d` says. False: its question has an answer now that keeps it waiting. */
static bool try_start(struct sched *s, const struct inventory *inv, struct entry *e, struct now now,
                      struct sched_decision *d)
{
    if (inv->counted_gpus)
        return try_counted(s, inv, e, now, d);
    if (lacks_room(s, inv, e, NULL, now))
        return false;
    size_t level = reservation_level(s, inv, e->limit_us, now);
    enum place_verdict verdict = ask(s, inv, e, level, true, now, d);
    if (verdict == PLACE_NOW || try_kept(s, inv, e, level, now, d)) {
        if (!lacks_room(s, inv, e, &d->place, now))
            return true;
        sched_decision_done(d);
        return false;
    }
    does_not_fit(s, inv, e, level, verdict, now);
    return false;
}

/* ---- whose turn ------------------------------------------------------------ */

/* It fits, but there it would have too much: the shape is passed over until something changes. */
static bool stopped(struct sched *s, struct entry *e, struct sched_decision *d)
{
    if (!e->shape->meter_count || !limit_counters_check_placement(e->shape, &d->place).meter)
        return false;
    e->shape->limited = s->cycle;
    sched_decision_done(d);
    return true;
}

/*
 * Who asks the same is served as well by what is kept. So the promise is kept
 * for the request, and whose turn it is by now takes it over: else every other
 * start would be decided by the shares as they were before it.
 */
static void pass_on(struct sched *s, const struct inventory *inv, struct now now)
{
    const struct fit_query *q = s->reservation.entry->shape->question;
    struct entry *e = priority_first_of_query(s, inv, q, INT64_MAX, now);
    if (e && reservation_find(s, e) == SIZE_MAX)
        s->reservation.entry = e;
}

/* Where it would fit but for a limit, or a limit stops it anywhere, nothing is kept for it. */
static bool is_limited(struct sched *s, const struct inventory *inv, struct entry *e)
{
    fit_query_refresh(s, inv, e->shape->question);
    return e->shape->meter_count &&
           (limit_counters_check(e->shape).meter || soft_limit_exceeded(s, inv, e->shape, NULL));
}

/* Short enough for cards that are kept for one of whom nobody can say when he starts. */
static bool is_short(const struct sched *s, const struct entry *e)
{
    return s->reservation.entry && e->limit_us <= s->reservation.short_us;
}

/* Where it may start beside the other bookings, or beside those before it. */
static enum place_verdict ask_beside(struct sched *s, const struct inventory *inv, size_t at,
                                     bool only_before, struct now now, struct sched_decision *d)
{
    struct entry *e = s->timed_reservations.list[at].entry;
    struct fit_query *q = e->shape->question;
    bool kept =
        !is_short(s, e) && untimed_reservation_applies(s, e, s->timed_reservations.list[at].serial);
    struct place_rules rules = untimed_reservation_rules(s, kept);
    struct node_view v = { .without = at, .first = only_before ? at : SIZE_MAX, .kept = kept };
    rules.kept = reserved_capacity_of_others(s, inv, at, only_before, now);
    enum place_verdict verdict = balance_place(s, inv, e->shape, &rules, &d->place, &d->plan);
    if (verdict != PLACE_NOW || room_us(s, inv, q, &d->place, v, now) >= e->limit_us)
        return verdict;
    sched_decision_done(d);
    return PLACE_LATER;
}

/* Where it is in nobody's way, else wherever those before it let it, who are pushed back then. */
static enum place_verdict ask_booked(struct sched *s, const struct inventory *inv, size_t at,
                                     struct now now, struct sched_decision *d)
{
    *d = (struct sched_decision){ .job_id = s->timed_reservations.list[at].entry->id };
    enum place_verdict v = ask_beside(s, inv, at, false, now, d);
    bool last = at + 1 == s->timed_reservations.count;
    return v != PLACE_LATER || last ? v : ask_beside(s, inv, at, true, now, d);
}

/* One that cannot start yet: what does its like do? */
static void stays_booked(struct sched *s, const struct inventory *inv, size_t at, bool may_fit,
                         struct now now)
{
    struct entry *e = s->timed_reservations.list[at].entry;
    s->passed_over = true;
    if (may_fit)
        (void)answer(s, inv, e->shape->question, reservation_level(s, inv, e->limit_us, now),
                     e->limit_us, now); /* who comes to the same is asked himself */
    else
        fit_query_set_result(s, e->shape->question, FIT_NOT_NOW, 0);
}

/* Who takes a booking that can start. */
static struct entry *whose_turn(struct sched *s, const struct inventory *inv, size_t at,
                                struct now now)
{
    struct entry *e = s->timed_reservations.list[at].entry;
    struct entry *first = priority_first_of_query(s, inv, e->shape->question, e->limit_us, now);
    if (!first || first == e)
        return e;
    reservation_transfer(s, at, first);
    return first;
}

/* Could it go now, if nothing were kept for anybody? */
static enum place_verdict ask_alone_with_room(struct sched *s, const struct inventory *inv,
                                              struct fit_query *q)
{
    enum place_verdict verdict = fit_query_place_unreserved(s, inv, q);
    struct node_need least = node_need_min(s, q);
    if (verdict != PLACE_NOW || node_fits_now(s, &least))
        return verdict;
    return node_exceeds_capacity(s, &least) ? PLACE_NEVER : PLACE_LATER;
}

/* True: starts as `d` says; else it stays booked or, by a limit or for good, does not. */
static bool booked_starts(struct sched *s, const struct inventory *inv, size_t at, struct now now,
                          struct sched_decision *d)
{
    struct entry *e = s->timed_reservations.list[at].entry;
    struct fit_query *q = e->shape->question;
    if (e != s->claim && is_limited(s, inv, e)) {
        reservation_drop(s, at);
        return false;
    }
    enum place_verdict verdict = ask_alone_with_room(s, inv, q);
    bool may_fit = verdict == PLACE_NOW;
    if (may_fit && s->timed_reservations.list[at].from_us > now.boot_us && !is_short(s, e))
        verdict = PLACE_LATER; /* those in front of it are in the way */
    else if (may_fit)
        verdict = ask_booked(s, inv, at, now, d);
    if (verdict == PLACE_NOW) {
        e = whose_turn(s, inv, at, now);
        d->job_id = e->id;
        at = reservation_find(s, e);
    }
    if (verdict == PLACE_NOW && !stopped(s, e, d))
        return true;
    if (verdict == PLACE_LATER) {
        stays_booked(s, inv, at, may_fit, now);
        return false;
    }
    reservation_drop(s, at);
    if (verdict == PLACE_NEVER)
        fit_query_set_result(s, q, FIT_NEVER, 0);
    return false;
}

/* Those with a booking go first, each wherever it delays no other. */
static bool bookings_start(struct sched *s, const struct inventory *inv, struct now now,
                           struct sched_decision *ret)
{
    reservations_restore_suspended(s, inv, now);
    if (!s->timed_reservations.count)
        return false;
    do {
        if (s->timed_reservations.dropped)
            query_cache_clear(s);
        s->timed_reservations.dropped = false;
        reservations_update(s, inv, now);
        for (size_t i = 0; i < s->timed_reservations.count;) {
            size_t count = s->timed_reservations.count;
            if (booked_starts(s, inv, i, now, ret))
                return true;
            i += s->timed_reservations.count == count;
        }
    } while (goes_round(s));
    return false;
}

static enum place_verdict ask_holder(struct sched *s, const struct inventory *inv, struct entry *e,
                                     size_t level, struct now now, struct sched_decision *d)
{
    struct node_view v = { .without = SIZE_MAX, .first = SIZE_MAX };
    enum place_verdict verdict = ask(s, inv, e, level, false, now, d);
    if (verdict != PLACE_NOW ||
        room_us(s, inv, e->shape->question, &d->place, v, now) >= e->limit_us)
        return verdict;
    sched_decision_done(d);
    return PLACE_LATER;
}

/* The one with cards kept goes next, and its cards are chosen anew. */
static bool holder_starts(struct sched *s, const struct inventory *inv, struct now now,
                          struct sched_decision *ret)
{
    if (!s->reservation.entry)
        return false;
    pass_on(s, inv, now);
    struct entry *e = s->reservation.entry;
    size_t level = reservation_level(s, inv, e->limit_us, now);
    if (is_limited(s, inv, e)) {
        untimed_reservation_clear(s);
        return false;
    }
    enum place_verdict verdict = ask_holder(s, inv, e, level, now, ret);
    if (verdict == PLACE_NOW && !stopped(s, e, ret))
        return true;
    if (verdict != PLACE_LATER) {
        untimed_reservation_clear(s);
        if (verdict == PLACE_NEVER)
            fit_query_set_result(s, e->shape->question, FIT_NEVER, 0);
        return false;
    }
    s->passed_over = true;
    if (!fit_query_reserve(s, inv, e, now))
        untimed_reservation_suspend(
            s); /* without cards to name it gives its place up, but not its turn */
    (void)answer(s, inv, e->shape->question, reservation_level(s, inv, e->limit_us, now),
                 e->limit_us, now);
    return false;
}

static bool holders_start(struct sched *s, const struct inventory *inv, struct now now,
                          struct sched_decision *ret)
{
    if (s->holder_asked || inv->counted_gpus)
        return false;
    s->holder_asked = true;
    untimed_reservation_update_backfill(s, inv, now);
    return bookings_start(s, inv, now, ret) || holder_starts(s, inv, now, ret);
}

/* What those leave who go for it is nobody else's; where it would not do any more, it is over. */
static void claim_waits(struct sched *s, const struct inventory *inv, struct now now)
{
    struct placement place;
    struct entry *e = s->claim;
    if (!preempt_place(s, inv, e, now, &place)) {
        s->claim = NULL;
        return;
    }
    if (inv->counted_gpus)
        counted_claim(s, e, now.boot_us);
    else if (reservation_claim_preempted(s, e, &place, now))
        begin_anew(s);
    placement_done(&place);
}

/* Room was made for it. */
static bool claim_starts(struct sched *s, const struct inventory *inv, struct now now,
                         struct sched_decision *ret)
{
    struct entry *e = s->claim;
    struct place_rules rules = untimed_reservation_rules(s, false);
    if (!e)
        return false;
    fit_query_refresh(s, inv, e->shape->question);
    rules.kept =
        inv->counted_gpus ? NULL : reserved_capacity_of_maintenance(s, inv, e->limit_us, now);
    *ret = (struct sched_decision){ .job_id = e->id };
    if (place_request(inv, &e->shape->question->request, &rules, &ret->place, &ret->plan, NULL) ==
        PLACE_NOW) {
        struct node_need need = node_need_for_placement(s, e->shape->question, &ret->place);
        bool room = node_fits_now(s, &need);
        if (room && !stopped(s, e, ret))
            return true;
        if (!room)
            sched_decision_done(ret);
    }
    claim_waits(s, inv, now);
    return false;
}

/* Whoever was tried has one by now, as far as they go; then the next in line. */
static void book_more(struct sched *s, const struct inventory *inv, struct now now)
{
    struct entry *e;
    while (s->timed_reservations.count + (s->reservation.entry != NULL) < s->policy.reservations &&
           (e = priority_first_unreserved(s, inv, NULL, now)))
        if (!fit_query_reserve(s, inv, e, now))
            e->shape->question->undated = s->cycle;
}

/* The first in line that fits where no limit stops it. */
static bool line_starts(struct sched *s, const struct inventory *inv, struct now now,
                        struct sched_decision *ret)
{
    for (struct entry *e; (e = priority_next(s, inv, now));) {
        if (s->passed_over && !inv->counted_gpus)
            book_until(s, inv, e, now);
        if (try_start(s, inv, e, now, ret) && !stopped(s, e, ret)) {
            ret->backfill = s->passed_over;
            return true;
        }
        if (s->policy.strict && fit_query_result(s, e->shape->question) != FIT_NEVER &&
            e->shape->limited != s->cycle)
            s->line_count = 0;
    }
    return false;
}

int sched_next(struct sched *s, const struct inventory *inv, struct now now,
               struct sched_decision *ret)
{
    struct sched_decision d;
    s->rounds = 0;
    do {
        if (s->timed_reservations.dropped)
            begin_anew(s);
        s->timed_reservations.stale = true; /* something started, maybe */
        node_refresh(s, inv);
        untimed_reservation_refresh(s, inv);
        short_job_reserve_refresh(s, inv, false);
        soft_limit_refresh(s, inv);
        if (claim_starts(s, inv, now, &d) || holders_start(s, inv, now, &d)) {
            *ret = d;
            return 1;
        }
        do {
            if (line_starts(s, inv, now, &d)) {
                *ret = d;
                return 1;
            }
        } while (soft_limit_relax(s));
        if (!inv->counted_gpus)
            book_more(s, inv, now);
    } while (goes_round(s)); /* one was booked in front of others */
    return 0;
}

int64_t sched_wake_us(const struct sched *s)
{
    int64_t wake = s->pending && s->policy.preempt_las ? s->crossing_us : INT64_MAX;
    if (heap_min_key(&s->held) < wake)
        wake = heap_min_key(&s->held);
    return wake;
}
