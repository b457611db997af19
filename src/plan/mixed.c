#include "plan/mixed.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "plan/carry.h"

#define SEARCH_STEPS 2000u

/* One slice and its candidate position. */
struct pick {
    const struct request *request;
    size_t gpu; /* index into the inventory */
    const struct profile *profile;
    uint32_t start;
};

struct packing {
    const struct inventory *inv;
    const struct place_rules *rules;
    struct occupancy *used; /* per GPU */
    struct pick picks[REQUEST_TASKS_MAX];
    size_t count;
    unsigned steps;
};

/* ---- search ---- */

static struct occupancy used_on(const struct inventory_card *c, const struct place_kept *kept)
{
    struct occupancy o = { .units = 0 };
    for (size_t i = 0; i < c->card.slice_count; i++) {
        const struct slice *s = &c->card.slices[i];
        const struct profile *p = board_profile_by_id(&c->card.board, s->profile_id);
        if (c->slices[i].holder.kind == HOLDER_NOBODY || (o.units & 1u << s->start))
            continue;
        if (p)
            occupancy_add(&o, &c->card.board, p, s->start);
        else
            occupancy_add_units(&o, s->start, s->units);
    }
    if (kept)
        occupancy_add_all(&o, &kept->more);
    return o;
}

/* place_request has the last word on health, modes and fixed layouts. */
static bool place_pick(const struct inventory *inv, const struct place_rules *rules,
                       const struct pick *p, struct place *ret_place, struct plan *ret_plan)
{
    struct inventory alone = *inv;
    struct place_rules pinned = *rules;
    struct place_kept kept = rules->kept ? rules->kept[p->gpu] : (struct place_kept){ 0 };
    struct request one = *p->request;
    alone.cards += p->gpu;
    alone.card_count = 1;
    kept.more.units |= ~occupancy_mask(p->profile, p->start);
    pinned.bans = rules->bans ? rules->bans + p->gpu : NULL;
    pinned.kept = &kept;
    one.count = 1;
    return place_request(&alone, &one, &pinned, ret_place, ret_plan, NULL) == PLACE_NOW;
}

static bool is_available(struct packing *s, const struct pick *p)
{
    AUTO(place) struct place place = { .items = NULL };
    AUTO(plan) struct plan plan = PLAN_INIT;
    const struct board *b = &s->inv->cards[p->gpu].card.board;
    return occupancy_fits(&s->used[p->gpu], b, p->profile, p->start) && s->steps++ < SEARCH_STEPS &&
           place_pick(s->inv, s->rules, p, &place, &plan);
}

/* Slices of one profile are interchangeable, so only one order of them is tried. */
static bool repeats(const struct packing *s, size_t n)
{
    const struct pick *p = &s->picks[n], *last = n ? p - 1 : NULL;
    return last && last->request == p->request &&
           (p->gpu < last->gpu || (p->gpu == last->gpu && p->start > last->start));
}

/* Highest start first: the last memory unit of a GPU is the hardest one to use. */
static bool pack(struct packing *s, size_t n)
{
    if (n == s->count)
        return true;
    struct pick *p = &s->picks[n];
    for (p->gpu = 0; p->gpu < s->inv->card_count; p->gpu++) {
        const struct board *b = &s->inv->cards[p->gpu].card.board;
        p->profile = board_profile_by_name(b, p->request->profile);
        for (uint32_t i = p->profile ? p->profile->start_count : 0; i > 0; i--) {
            p->start = p->profile->starts[i - 1];
            if (repeats(s, n) || !is_available(s, p))
                continue;
            occupancy_add(&s->used[p->gpu], b, p->profile, p->start);
            if (pack(s, n + 1))
                return true;
            occupancy_remove(&s->used[p->gpu], b, p->profile, p->start);
        }
    }
    return false;
}

static int largest_first(const void *a, const void *b)
{
    const struct pick *x = a, *y = b;
    return strverscmp(y->request->profile, x->request->profile);
}

static int as_requested(const void *a, const void *b)
{
    const struct pick *x = a, *y = b;
    return (x->request > y->request) - (x->request < y->request);
}

/* Plans one pick after the other, each on the inventory that the earlier ones leave. */
static bool plan_picks(const struct packing *s, struct place *place, struct plan *plan)
{
    AUTO(inventory) struct inventory copy = { .card_count = 0 };
    carry_copy(s->inv, &copy);
    for (size_t i = 0; i < s->count; i++) {
        AUTO(place) struct place one = { .items = NULL };
        AUTO(plan) struct plan steps = PLAN_INIT;
        if (!place_pick(&copy, s->rules, &s->picks[i], &one, &steps))
            return false;
        (void)carry_job(&copy, &one, &steps, &(struct holder){ .kind = HOLDER_LEASE });
        one.items[0].task = (uint32_t)i;
        *place_add(place) = one.items[0];
        for (size_t k = 0; k < steps.count; k++)
            plan_add_step(plan, &steps.steps[k]);
    }
    return true;
}

bool mixed_place(const struct inventory *inv, const struct mixed *m, struct place *ret_place,
                 struct plan *ret_plan)
{
    if (m->count == 1)
        return place_request(inv, m->requests, m->rules, ret_place, ret_plan, NULL) == PLACE_NOW;
    auto_free struct occupancy *used = mem_new((inv->card_count + 1) * sizeof *used);
    struct packing s = { .inv = inv, .rules = m->rules, .used = used };
    for (size_t i = 0; i < inv->card_count; i++)
        used[i] = used_on(&inv->cards[i], m->rules->kept ? &m->rules->kept[i] : NULL);
    for (size_t i = 0; i < m->count; i++)
        for (uint32_t k = 0; k < m->requests[i].count; k++)
            s.picks[s.count++].request = &m->requests[i];
    qsort(s.picks, s.count, sizeof *s.picks, largest_first);
    if (!pack(&s, 0))
        return false;
    qsort(s.picks, s.count, sizeof *s.picks, as_requested);
    AUTO(place) struct place place = { .items = NULL };
    AUTO(plan) struct plan plan = PLAN_INIT;
    if (!plan_picks(&s, &place, &plan))
        return false;
    place_copy(&place, ret_place);
    plan_copy(&plan, ret_plan);
    return true;
}

/* ---- reservation ---- */

/* Among holders without a time limit; lower leaves first. */
static uint64_t rank(const struct holder *h, uint64_t waiting)
{
    if (h->kind != HOLDER_LEASE)
        return UINT64_MAX;
    return h->lease_id < waiting ? waiting - h->lease_id : h->lease_id;
}

static bool leaves_before(const struct holder *a, const struct holder *b, uint64_t waiting)
{
    int64_t a_us = holder_has_limit(a) ? a->until_boot_us : INT64_MAX;
    int64_t b_us = holder_has_limit(b) ? b->until_boot_us : INT64_MAX;
    return a_us != b_us ? a_us < b_us : rank(a, waiting) < rank(b, waiting);
}

static bool release_next(struct inventory *inv, uint64_t waiting)
{
    struct inventory_part *first = NULL, *p;
    for (size_t i = 0; i < inv->card_count; i++)
        for (size_t k = 0; (p = inventory_part(&inv->cards[i], k)); k++)
            if (p->holder.kind != HOLDER_NOBODY &&
                (!first || leaves_before(&p->holder, &first->holder, waiting)))
                first = p;
    if (!first)
        return false;
    first->holder = (struct holder){ .kind = HOLDER_NOBODY };
    first->in_use = false;
    return true;
}

bool mixed_reserve(const struct inventory *inv, const struct mixed *m, uint64_t lease_id,
                   struct place *ret)
{
    AUTO(inventory) struct inventory copy = { .card_count = 0 };
    AUTO(plan) struct plan plan = PLAN_INIT;
    carry_copy(inv, &copy);
    while (!mixed_place(&copy, m, ret, &plan))
        if (!release_next(&copy, lease_id))
            return false;
    return true;
}
