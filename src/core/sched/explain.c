#include <stdlib.h>
#include <string.h>

#include "core/gpu/sharing.h"
#include "core/sched/state.h"

#define CARDS_TOLD 3 /* in one reason */

/* Who of a card's holders keeps it longest; NULL: nobody has it. */
static const struct holder *last_holder(const struct inventory_card *c, uint32_t *ret_count)
{
    const struct holder *last = NULL;
    uint64_t seen = 0;
    *ret_count = 0;
    const struct inventory_part *p;
    for (size_t k = 0; (p = inventory_part(c, k)); k++) {
        const struct holder *h = &p->holder;
        if (h->kind == HOLDER_NOBODY)
            continue;
        *ret_count += !(h->kind == HOLDER_JOB && h->job_id == seen);
        seen = h->kind == HOLDER_JOB ? h->job_id : seen;
        if (!last ||
            (last->until_boot_us && (!h->until_boot_us || h->until_boot_us > last->until_boot_us)))
            last = h;
    }
    return last;
}

static void add_card(struct reason *r, const struct inventory_card *c, const struct request *asks,
                     bool kept, struct now now)
{
    uint32_t count;
    if (c->share_count && inventory_card_closed(c) == CARD_OPEN && sharing_gives(c, asks))
        reason_add(r, &(struct clause){ .code = REASON_CARD_SHARED,
                                        .gpu = c->card.ordinal,
                                        .used = inventory_promised(c, INT64_MIN),
                                        .max = sharing_room(&c->card) });
    const struct holder *h = last_holder(c, &count);
    struct clause clause = { .code = kept ? REASON_CARD_KEPT : REASON_CARD_FREE,
                             .gpu = c->card.ordinal };
    if (h) {
        clause.code = REASON_CARD_HELD;
        clause.count = count - 1;
        clause.holder = *h;
        clause.holder.since_boot_us = clause.holder.until_boot_us = 0;
        clause.until_wall_us = reason_moment(h->until_boot_us, now);
    }
    reason_add(r, &clause);
    if (inventory_excess(c) && sharing_gives(c, asks))
        reason_add(r, &(struct clause){ .code = REASON_CARD_OVERUSED,
                                        .gpu = c->card.ordinal,
                                        .used = inventory_excess(c) });
}

static void add_cards(struct reason *r, const struct inventory *inv, const struct request *asks,
                      const size_t *cards, size_t n, bool kept, struct now now)
{
    for (size_t i = 0; i < n && i < CARDS_TOLD; i++)
        add_card(r, &inv->cards[cards[i]], asks, kept, now);
    if (n > CARDS_TOLD)
        reason_add(r, &(struct clause){ .code = REASON_MORE_CARDS, .count = n - CARDS_TOLD });
}

static void list_cards(const struct inventory *inv, const size_t *cards, size_t n,
                       struct sched_explanation *x)
{
    for (size_t i = 0; i < n && i < SCHED_WHY_CARDS; i++)
        x->cards[x->card_count++] = inv->cards[cards[i]].card.ordinal;
}

/* Is it a card of the queue that the request could be met on, by its board? */
static bool matters(const struct inventory_card *c, const struct request *r)
{
    struct fit fits[BOARD_PROFILES_MAX + 1];
    return c->pool == POOL_QUEUE && request_fits(r, &c->card.board, fits) > 0;
}

/* Cards of which nobody can say when they are free. */
static size_t add_endless(struct reason *r, const struct inventory *inv, const struct request *asks,
                          struct now now)
{
    size_t told = 0;
    for (size_t i = 0; i < inv->card_count && told < CARDS_TOLD; i++) {
        const struct inventory_card *c = &inv->cards[i];
        uint32_t count;
        const struct holder *h = last_holder(c, &count);
        if (!h || h->until_boot_us || !matters(c, asks))
            continue;
        add_card(r, c, asks, false, now);
        told++;
    }
    return told;
}

static struct clause trouble_of(const struct inventory_card *c, enum card_closed why)
{
    struct clause clause = { .code = REASON_CARD_STUCK, .gpu = c->card.ordinal };
    const char *text = c->in_the_way;
    if (why == CLOSED_HEALTH) {
        clause.code = REASON_CARD_HEALTH;
        text = card_health_word(c->card.health);
    } else if (why == CLOSED_QUARANTINE || why == CLOSED_RESERVED) {
        clause.code = REASON_CARD_CLOSED;
        text = why == CLOSED_QUARANTINE ? c->quarantine : c->reserved;
    } else if (why == CLOSED_MODE) {
        clause.code = c->card.mig_pending ? REASON_CARD_MIG_ON : REASON_CARD_MIG_OFF;
        text = "";
    }
    text_fit(clause.text, sizeof clause.text, text);
    return clause;
}

/* Cards that take nothing now, or cannot change for it, each with its trouble. */
static size_t add_trouble(struct reason *r, const struct inventory *inv, const struct request *asks,
                          size_t told)
{
    for (size_t i = 0; i < inv->card_count && told < CARDS_TOLD; i++) {
        const struct inventory_card *c = &inv->cards[i];
        enum card_closed why = inventory_card_closed(c);
        if ((why == CARD_OPEN && !c->in_the_way[0]) || !matters(c, asks))
            continue;
        struct clause clause = trouble_of(c, why);
        reason_add(r, &clause);
        told++;
    }
    return told;
}

/* GPUs whose MIG configuration the driver refuses to change: other jobs are not the only cause. */
static void add_refusals(struct reason *r, const struct inventory *inv, const struct request *asks)
{
    for (size_t i = 0, named = 0; i < inv->card_count && named < CARDS_TOLD; i++) {
        const struct inventory_card *c = &inv->cards[i];
        bool needs_change = c->card.mig_now || asks->kind == REQUEST_SLICES;
        if (!needs_change || !c->in_the_way[0] || !(c->no_cuts || c->mig_refused) ||
            !matters(c, asks))
            continue;
        struct clause clause = trouble_of(c, CARD_OPEN);
        reason_add(r, &clause);
        named++;
    }
}

static bool on_cards(const struct place *p, const struct place *q)
{
    for (size_t i = 0; i < p->count; i++)
        for (size_t k = 0; k < q->count; k++)
            if (p->items[i].ordinal == q->items[k].ordinal)
                return true;
    return false;
}

static int by_begin(const void *a, const void *b)
{
    const struct booking *const *x = a;
    const struct booking *const *y = b;
    if ((*x)->from_us != (*y)->from_us)
        return (*x)->from_us < (*y)->from_us ? -1 : 1;
    return (*x)->entry->id < (*y)->entry->id ? -1 : (*x)->entry->id > (*y)->entry->id;
}

/* Is it on one of the cards that the job waits for? */
static bool on_its_cards(const struct place *p, const struct sched_explanation *x)
{
    for (size_t i = 0; i < p->count; i++)
        for (size_t k = 0; k < x->card_count; k++)
            if (p->items[i].ordinal == x->cards[k])
                return true;
    return false;
}

static size_t list_before(const struct booking *all, size_t count, const struct booking *b,
                          const struct sched_explanation *x, const struct booking **ret)
{
    size_t n = 0;
    for (size_t i = 0; i < count; i++)
        if (!b ? on_its_cards(&all[i].place, x)
               : &all[i] != b && all[i].from_us < b->from_us && on_cards(&all[i].place, &b->place))
            ret[n++] = &all[i];
    return n;
}

/*
 * Others with an earlier start on the same cards. Whoever is told none comes after all of them and
 * after others who are told none, so they are not counted.
 */
static void add_jobs_before(struct reason *r, const struct sched *s, const struct booking *b,
                            const struct sched_explanation *x)
{
    const struct booking *list[SCHED_RESERVATIONS_MAX + SCHED_TOLD];
    size_t n = list_before(s->bookings.list, s->bookings.count, b, x, list);
    n += list_before(s->foreseen.list, s->foreseen.count, b, x, list + n);
    if (n > 1)
        qsort(list, n, sizeof *list, by_begin);
    for (size_t i = 0; i < n && i < CARDS_TOLD; i++)
        reason_add(r, &(struct clause){ .code = REASON_JOB_BEFORE,
                                        .job = list[i]->entry->id,
                                        .count = b && i + 1 == CARDS_TOLD ? n - CARDS_TOLD : 0 });
}

/* Maintenance there until it begins. */
static void add_service_before(struct reason *r, const struct sched *s, const struct booking *b,
                               struct now now)
{
    for (size_t i = 0; i < s->bookings.closed_count; i++) {
        const struct sched_closed *c = &s->bookings.closed[i];
        bool there = false;
        for (size_t k = 0; k < b->place.count; k++)
            there = there || b->place.items[k].ordinal == c->ordinal;
        if (there && c->until_us <= b->from_us && c->until_us > now.boot_us)
            reason_add(r, &(struct clause){ .code = REASON_CARD_SERVICE,
                                            .gpu = c->ordinal,
                                            .until_wall_us = reason_moment(c->until_us, now) });
    }
}

/* `b`: the start that is kept for it, or told; NULL: none is. */
static void tell_wait(struct sched *s, const struct inventory *inv, const struct entry *e,
                      const size_t *cards, size_t n, const struct booking *b, struct now now,
                      struct sched_explanation *x)
{
    const struct request *asks = &e->shape->question->request;
    struct reason *r = &x->reason;
    bool reserved = x->why == WHY_RESERVED;
    reason_add(r, &(struct clause){ .code = reserved ? REASON_RESERVED : REASON_NO_ROOM,
                                    .request = *asks });
    list_cards(inv, cards, n, x);
    add_cards(r, inv, asks, cards, n, reserved, now);
    if (n)
        add_refusals(r, inv, asks);
    if (b || !reserved)
        add_jobs_before(r, s, b, x);
    if (b)
        add_service_before(r, s, b, now);
    if (n == 0 && !add_trouble(r, inv, asks, add_endless(r, inv, asks, now)))
        reason_add(r, &(struct clause){ .code = REASON_NO_END });
}

/* Indices of the cards of its place, each once. */
static size_t booked_cards(const struct inventory *inv, const struct booking *b, size_t *ret)
{
    size_t n = 0;
    for (size_t i = 0; i < inv->card_count; i++)
        for (size_t k = 0; k < b->place.count; k++)
            if (b->place.items[k].ordinal == inv->cards[i].card.ordinal) {
                ret[n++] = i;
                break;
            }
    return n;
}

static void explain_no_room(struct sched *s, const struct inventory *inv, const struct entry *e,
                            struct now now, struct sched_explanation *x)
{
    struct place_rules rules = reserve_rules(s, false);
    auto_free size_t *cards = mem_new((inv->card_count + 1) * sizeof *cards);
    int64_t when = INT64_MAX;
    size_t n = place_soonest(inv, &e->shape->question->request, &rules, now, cards, &when);
    const struct booking *told = foresee_of(s, e);
    x->why = WHY_NO_ROOM;
    x->earliest_boot_us = n ? when : 0;
    if (told)
        n = booked_cards(inv, told, cards);
    tell_wait(s, inv, e, cards, n, told, now, x);
}

/* ALONE: as if nothing were kept. */
#define ALONE SIZE_MAX

static enum place_verdict ask(struct sched *s, const struct inventory *inv, const struct entry *e,
                              size_t level, bool with_bans, struct now now, struct reason *ret_why)
{
    struct place_rules rules = reserve_rules(s, with_bans);
    struct place place = { .items = NULL };
    struct plan plan = { .steps = NULL };
    rules.kept = level == ALONE || inv->bulk ? NULL : booking_kept(s, inv, level, now);
    enum place_verdict verdict =
        place_request(inv, &e->shape->question->request, &rules, &place, &plan, ret_why);
    if (verdict == PLACE_NOW) {
        place_done(&place);
        plan_done(&plan);
    }
    return verdict;
}

/* The longest limit below that level with which it would go now; 0: with none. */
static int64_t longest_us(struct sched *s, const struct inventory *inv, const struct entry *e,
                          size_t level, struct now now)
{
    while (level-- > 0)
        if (ask(s, inv, e, level, true, now, NULL) == PLACE_NOW)
            return booking_level_us(s, level, now);
    return 0;
}

/* The longest limit with which it would go now on cards that are kept for who has no time. */
static int64_t longest_on_kept_us(struct sched *s, const struct inventory *inv,
                                  const struct entry *e, struct now now)
{
    int64_t short_us = s->reservation.entry ? s->reservation.short_us : 0;
    size_t level = short_us ? booking_level(s, inv, short_us, now) + 1 : 0;
    while (level-- > 0)
        if (ask(s, inv, e, level, false, now, NULL) == PLACE_NOW) {
            int64_t most = booking_level_us(s, level, now);
            return most < short_us ? most : short_us;
        }
    return 0;
}

void why_add_sooner(struct reason *r, int64_t limit_us)
{
    if (limit_us >= CLOCK_MINUTE)
        reason_add(r, &(struct clause){ .code = REASON_SHORTER, .length_us = limit_us });
}

/* Is there room on that card now for one of what it asks for? */
static bool has_room(const struct inventory *inv, size_t card, const struct entry *e)
{
    struct place place = { .items = NULL };
    struct plan plan = { .steps = NULL };
    struct place_rules rules = { .kept = NULL };
    struct request one = e->shape->question->request;
    struct inventory alone = *inv;
    one.count = 1;
    alone.cards = &inv->cards[card];
    alone.card_count = 1;
    if (place_request(&alone, &one, &rules, &place, &plan, NULL) != PLACE_NOW)
        return false;
    place_done(&place);
    plan_done(&plan);
    return true;
}

/* It would be there still when somebody else has a start, who holds the reservation. */
static void explain_draining(struct sched *s, const struct inventory *inv, const struct entry *e,
                             size_t level, struct now now, struct sched_explanation *x)
{
    const struct reservation *res = &s->reservation;
    auto_free size_t *cards = mem_new((inv->card_count + 1) * sizeof *cards);
    size_t at = booking_in_the_way(s, e->limit_us, true, now), n = res->count;
    if (at == SIZE_MAX && !n) /* a card is kept in its mode before that */
        at = booking_in_the_way(s, INT64_MAX, true, now);
    const struct entry *holder = at == SIZE_MAX ? res->entry : s->bookings.list[at].entry;
    x->why = WHY_DRAINING;
    x->short_limit_us = longest_us(s, inv, e, level, now);
    int64_t on_kept = longest_on_kept_us(s, inv, e, now);
    if (x->short_limit_us < on_kept)
        x->short_limit_us = on_kept;
    if (!holder) { /* the random streams look for it: who asks must not end divvyd */
        reason_add(&x->reason, &(struct clause){ .code = REASON_KEPT });
        return;
    }
    x->reserved_for = holder->id;
    if (at == SIZE_MAX)
        memcpy(cards, res->cards, n * sizeof *cards);
    else
        n = booked_cards(inv, &s->bookings.list[at], cards);
    size_t fit = 0;
    for (size_t i = 0; i < n && fit < CARDS_TOLD; i++)
        if (has_room(inv, cards[i], e))
            cards[fit++] = cards[i];
    n = fit ? fit : n;
    reason_add(&x->reason, &(struct clause){ .code = REASON_KEPT, .job = holder->id });
    for (size_t i = 0; i < n && i < CARDS_TOLD; i++)
        reason_add(&x->reason, &(struct clause){ .code = REASON_CARD_FITS,
                                                 .gpu = inv->cards[cards[i]].card.ordinal });
    why_add_sooner(&x->reason, x->short_limit_us);
}

/* It would be there still when an administrator has the card. */
static void tell_closed(struct sched *s, const struct inventory *inv, const struct entry *e,
                        size_t level, const struct sched_closed *c, struct now now,
                        struct sched_explanation *x)
{
    x->short_limit_us = longest_us(s, inv, e, level, now);
    reason_add(&x->reason, &(struct clause){ .code = REASON_MAINTENANCE,
                                             .gpu = c->ordinal,
                                             .from_wall_us = reason_moment(c->from_us, now),
                                             .until_wall_us = reason_moment(c->until_us, now) });
    if (c->from_us > now.boot_us && e->limit_us == INT64_MAX)
        reason_add(&x->reason, &(struct clause){ .code = REASON_NO_LIMIT });
    why_add_sooner(&x->reason, x->short_limit_us);
}

/* The first on that place that a start now would run into; NULL: none. */
static const struct sched_closed *closed_on(const struct sched *s, const struct place *p,
                                            int64_t until_us, struct now now)
{
    const struct sched_closed *first = NULL;
    for (size_t i = 0; i < s->bookings.closed_count; i++) {
        const struct sched_closed *c = &s->bookings.closed[i];
        bool meets = false;
        for (size_t k = 0; k < p->count; k++)
            meets = meets || p->items[k].ordinal == c->ordinal;
        if (meets && c->from_us < until_us && now.boot_us < c->until_us &&
            (!first || c->from_us < first->from_us))
            first = c;
    }
    return first;
}

/* Maintenance on the place that it would have now; NULL: it has none, or nothing is planned. */
static const struct sched_closed *closed_in_the_way(struct sched *s, const struct inventory *inv,
                                                    const struct entry *e, struct now now)
{
    struct place place = { .items = NULL };
    struct plan plan = { .steps = NULL };
    struct place_rules rules = reserve_rules(s, false);
    int64_t end = e->limit_us < INT64_MAX - now.boot_us ? now.boot_us + e->limit_us : INT64_MAX;
    if (inv->bulk || !s->bookings.closed_count ||
        place_request(inv, &e->shape->question->request, &rules, &place, &plan, NULL) != PLACE_NOW)
        return NULL;
    const struct sched_closed *c = closed_on(s, &place, end, now);
    place_done(&place);
    plan_done(&plan);
    return c;
}

/* If nothing were kept for others. */
static bool cards_would_do(struct sched *s, const struct inventory *inv, const struct entry *e,
                           struct now now)
{
    return ask(s, inv, e, ALONE, false, now, NULL) == PLACE_NOW;
}

/* It has a start of its own, and could go now if it were gone before those of others. */
static void tell_sooner(struct sched *s, const struct inventory *inv, const struct entry *e,
                        struct now now, struct sched_explanation *x)
{
    x->short_limit_us = longest_us(s, inv, e, booking_level(s, inv, e->limit_us, now), now);
    why_add_sooner(&x->reason, x->short_limit_us);
}

static void explain_reserved(struct sched *s, const struct inventory *inv, const struct entry *e,
                             struct now now, struct sched_explanation *x)
{
    const struct reservation *res = &s->reservation;
    size_t at = booking_of(s, e);
    x->why = WHY_RESERVED;
    if (at == SIZE_MAX && cards_would_do(s, inv, e, now) && why_node_waits(s, inv, e, now, x))
        return;
    if (at == SIZE_MAX) {
        tell_wait(s, inv, e, res->cards, res->count, NULL, now, x);
        return;
    }
    const struct booking *b = &s->bookings.list[at];
    auto_free size_t *cards = mem_new((inv->card_count + 1) * sizeof *cards);
    size_t n = booked_cards(inv, b, cards);
    x->expected_boot_us = b->from_us;
    x->earliest_boot_us = b->from_us;
    x->expected_place = &b->place;
    const struct sched_closed *closed = closed_in_the_way(s, inv, e, now);
    bool fits = !closed && cards_would_do(s, inv, e, now);
    if (closed)
        tell_closed(s, inv, e, booking_level(s, inv, e->limit_us, now), closed, now, x);
    if (closed || (fits && why_node_waits(s, inv, e, now, x)))
        return;
    tell_wait(s, inv, e, cards, n, b, now, x);
    if (fits)
        tell_sooner(s, inv, e, now, x);
}

static void explain_next(const struct entry *e, struct sched_explanation *x)
{
    struct clause c = { .code = REASON_NEXT,
                        .request = e->shape->question->request,
                        .count = x->ahead };
    text_fit(c.name, sizeof c.name, x->account);
    x->why = WHY_NEXT;
    reason_add(&x->reason, &c);
}

static void explain_held(const struct entry *e, struct now now, struct sched_explanation *x)
{
    x->why = WHY_HELD;
    x->held_until_us = e->held_until_us;
    reason_add(&x->reason,
               &(struct clause){ .code = REASON_HELD,
                                 .until_wall_us = reason_moment(e->held_until_us, now) });
}

/* True: it would have one, and `x` tells why it does not have it yet. */
static bool has_place(struct sched *s, const struct inventory *inv, const struct entry *e,
                      size_t level, struct now now, struct sched_explanation *x)
{
    struct sched_decision d;
    struct place_rules rules = reserve_rules(s, true);
    rules.kept = inv->bulk ? NULL : booking_kept(s, inv, level, now);
    if (place_request(inv, &e->shape->question->request, &rules, &d.place, &d.plan, NULL) !=
        PLACE_NOW)
        return false;
    if (!why_node(s, inv, e, &d.place, now, x))
        explain_next(e, x);
    sched_decision_done(&d);
    return true;
}

static void tell_foreseen(const struct sched *s, const struct entry *e, struct now now,
                          struct sched_explanation *x)
{
    const struct booking *b = foresee_of(s, e);
    bool waits = x->why == WHY_NO_ROOM || x->why == WHY_DRAINING || x->why == WHY_CLOSED;
    if (!b || !waits || b->from_us <= now.boot_us)
        return;
    x->expected_boot_us = b->from_us;
    x->expected_place = &b->place;
}

static void explain_pending(struct sched *s, const struct inventory *inv, const struct entry *e,
                            struct now now, struct sched_explanation *x)
{
    struct reason why;
    size_t level = booking_level(s, inv, e->limit_us, now);
    const struct sched_closed *closed = closed_in_the_way(s, inv, e, now);
    if (cards_would_do(s, inv, e, now) && why_node(s, inv, e, NULL, now, x))
        return;
    if (has_place(s, inv, e, level, now, x))
        return;
    enum place_verdict verdict = ask(s, inv, e, ALONE, false, now, &why);
    if (verdict == PLACE_NOW && (s->bookings.count || s->reservation.entry) && !closed) {
        explain_draining(s, inv, e, level, now, x);
    } else if (verdict == PLACE_NOW && closed) {
        x->why = WHY_CLOSED;
        tell_closed(s, inv, e, level, closed, now, x);
    } else if (verdict == PLACE_NEVER) {
        x->why = WHY_NEVER;
        x->reason = why;
    } else {
        explain_no_room(s, inv, e, now, x);
    }
}

/* Jobs of the same leaf that go before it, whatever they ask for. */
static uint32_t ahead_of(const struct entry *e)
{
    uint32_t n = 0;
    for (const struct shape *sh = e->shape->leaf->shapes; sh; sh = sh->next)
        if (shape_compare(sh, e->shape) < 0)
            n += tree_size(sh->root);
        else if (shape_compare(sh, e->shape) == 0)
            n += tree_before(sh->root, e);
    return n;
}

bool sched_goes_before(const struct sched *s, uint64_t a, uint64_t b, struct now now)
{
    struct entry *x = entries_get(&s->entries, a), *y = entries_get(&s->entries, b);
    if (!x || !y || x == y || x->state != ENTRY_PENDING || y->state != ENTRY_PENDING)
        return false;
    return line_before(s, x, y, now.boot_us);
}

static void find_turn(struct sched *s, const struct inventory *inv, const struct entry *e,
                      struct now now, struct sched_explanation *x)
{
    const struct leaf *l = e->shape->leaf;
    s->cards = inv->bulk ? inv->bulk->cards : inv->card_count;
    question_look(s, inv, e->shape->question);
    tree_rank(s, now.boot_us);
    struct turn t = turn_of(s, e, now.boot_us);
    x->account = l->account->name;
    x->user = l->user;
    x->qos = e->shape->class->name;
    x->inside = l->account->inside;
    x->rank = s->tree[l->node].rank;
    x->leaves = (uint32_t)s->leaf_count;
    x->account_level = s->tree[l->account->node].level;
    x->user_level = s->tree[l->node].level;
    x->tier = t.tier;
    x->factor = t.factor;
    x->age = t.age;
    x->size = t.size;
    x->points = t.points;
    x->order = s->policy.order;
    x->level = e->level;
    x->attained_card_us = sched_attained(s, e->id, now.boot_us);
    if (e->state == ENTRY_PENDING)
        x->ahead = ahead_of(e);
}

static void explain_limit(struct sched *s, const struct excess *over, struct now now,
                          struct sched_explanation *x)
{
    uint64_t job = 0;
    int64_t frees_us = over->reserved_for ? INT64_MAX : excess_ends_us(s, over, &job);
    struct clause c = excess_clause(over);
    c.code = REASON_LIMIT;
    x->why = WHY_LIMIT;
    x->limit = over->kind;
    reason_add(&x->reason, &c);
    struct clause room = { .code = REASON_ROOM_BY, .job = job };
    if (frees_us != INT64_MAX) {
        x->limit_frees_us = frees_us;
        room.until_wall_us = reason_moment(frees_us > now.boot_us ? frees_us : now.boot_us, now);
    }
    if (job)
        reason_add(&x->reason, &room);
}

static bool limited(struct sched *s, const struct inventory *inv, const struct entry *e,
                    struct now now, struct sched_explanation *x)
{
    struct place place = { .items = NULL };
    struct plan plan = { .steps = NULL };
    struct place_rules rules = reserve_rules(s, true);
    struct excess over = { .meter = NULL };
    if (!e->shape->meter_count)
        return false;
    size_t level = booking_level(s, inv, e->limit_us, now);
    rules.kept = inv->bulk ? NULL : booking_kept(s, inv, level, now);
    over = meters_full(e->shape);
    if (!over.meter && place_request(inv, &e->shape->question->request, &rules, &place, &plan,
                                     NULL) == PLACE_NOW) {
        over = meters_over(e->shape, &place);
        place_done(&place);
        plan_done(&plan);
    }
    if (over.meter)
        explain_limit(s, &over, now, x);
    if (over.meter && over.meter->fence->scope == SCOPE_LONG &&
        ask(s, inv, e, level, true, now, NULL) == PLACE_NOW)
        x->short_limit_us = over.meter->fence->over_us;
    return over.meter;
}

/* Others go first; but what none of them can use it gets with the next cycle. */
static bool lent_out(struct sched *s, const struct inventory *inv, const struct entry *e,
                     struct now now, struct sched_explanation *x)
{
    struct excess over;
    if (!lend_stops(s, inv, e->shape, &over) ||
        ask(s, inv, e, booking_level(s, inv, e->limit_us, now), true, now, NULL) == PLACE_NOW)
        return false;
    explain_limit(s, &over, now, x);
    return true;
}

static uint64_t first_reserved(const struct sched *s)
{
    struct sched_reservation r;
    return sched_reservation(s, 0, &r) ? r.job_id : 0;
}

void sched_explain(struct sched *s, const struct inventory *inv, uint64_t id, struct now now,
                   struct sched_explanation *ret)
{
    const struct entry *e = entries_get(&s->entries, id);
    *ret = (struct sched_explanation){ .why = WHY_UNKNOWN };
    if (!e)
        return;
    s->bookings.stale = true;
    node_look(s, inv);
    reserve_look(s, inv);
    keep_look(s, inv, false);
    lend_look(s, inv);
    find_turn(s, inv, e, now, ret);
    ret->reserved_for = first_reserved(s);
    if (e->state == ENTRY_RUNNING)
        ret->why = WHY_RUNNING;
    else if (e->state == ENTRY_HELD)
        explain_held(e, now, ret);
    else if (limited(s, inv, e, now, ret) || lent_out(s, inv, e, now, ret))
        return;
    else if (s->reservation.entry == e || booking_of(s, e) != SIZE_MAX)
        explain_reserved(s, inv, e, now, ret);
    else
        explain_pending(s, inv, e, now, ret);
    tell_foreseen(s, e, now, ret);
}
