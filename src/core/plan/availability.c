#include "core/plan/availability.h"

#include <stdlib.h>

#include "base/text.h"
#include "core/plan/gpu_types.h"
#include "core/plan/release_times.h"

void outlook_done(struct outlook *o)
{
    free(o->rows);
}

/* ---- one card ---- */

/* Idle ones that stay as they are, and count as taken for all others. */
static uint32_t stay_idle(const struct stock_card *c, const struct profile *p)
{
    uint32_t n = 0;
    for (size_t i = 0; i < c->piece_count; i++) {
        const struct stock_piece *piece = &c->pieces[i];
        bool whole = piece->count == 1 && c->from->card.slices[piece->first].full;
        n += piece->state == PIECE_IDLE && piece->profile == p && whole &&
             (piece->kept || c->no_cuts) && !(c->kept_units & occupancy_mask(p, piece->start));
    }
    return n;
}

/* All placements of a profile are of one size, so taking the first that fit is best. */
static uint32_t to_be_made(const struct stock_card *c, const struct profile *p)
{
    struct occupancy o = c->busy;
    uint32_t n = 0;
    if (c->no_cuts || (!c->mig && !c->may_turn))
        return 0;
    for (uint32_t i = 0; i < p->start_count; i++)
        if (occupancy_fits(&o, c->board, p, p->starts[i])) {
            occupancy_add(&o, c->board, p, p->starts[i]);
            n++;
        }
    return n;
}

uint32_t outlook_free(const struct stock_card *c, const struct profile *p)
{
    if (c->closed || c->held)
        return 0;
    if (!p)
        return c->free && !c->no_whole && stock_card_gives_whole(c) && (!c->mig || c->may_turn);
    return stock_card_gives_slices(c) && !c->no_slices ? stay_idle(c, p) + to_be_made(c, p) : 0;
}

/* ---- all cards ---- */

static bool has_kind(const struct outlook *o, const struct board *b, const struct profile *p)
{
    for (size_t i = 0; i < o->count; i++)
        if (kind_same(o->rows[i].board, b) &&
            (p ? o->rows[i].profile && o->rows[i].profile->id == p->id : !o->rows[i].profile))
            return true;
    return false;
}

static void add_row(struct outlook *o, const struct board *b, const struct profile *p)
{
    if (has_kind(o, b, p))
        return;
    ARRAY_ROOM(o->rows, o->alloc, o->count + 1);
    o->rows[o->count++] =
        (struct outlook_row){ .board = b, .profile = p, .next_boot_us = INT64_MAX };
}

static void list_rows(struct outlook *o, const struct inventory *inv)
{
    for (size_t i = 0; i < inv->card_count; i++) {
        const struct inventory_card *from = &inv->cards[i];
        const struct board *b = &from->card.board;
        const struct stock_card c = { .from = from, .board = b };
        if (from->pool != POOL_QUEUE)
            continue;
        if (stock_card_gives_whole(&c))
            add_row(o, b, NULL);
        for (uint32_t k = 0; stock_card_gives_slices(&c) && k < b->profile_count; k++)
            add_row(o, b, &b->profiles[k]);
    }
}

/* The same profile on another card of that kind, whose driver may list them in another order. */
static const struct profile *same_profile(const struct stock_card *c, const struct profile *p)
{
    return board_profile_by_id(c->board, p->id);
}

static uint32_t free_of(const struct stock *s, const struct outlook_row *r, bool one_is_enough)
{
    uint32_t n = 0;
    for (size_t i = 0; i < s->card_count && !(n && one_is_enough); i++) {
        const struct stock_card *c = &s->cards[i];
        const struct profile *p = r->profile ? same_profile(c, r->profile) : NULL;
        if (kind_same(c->board, r->board) && (p || !r->profile))
            n += outlook_free(c, p);
    }
    return n;
}

/* True: a row is still without a moment. `first`: whoever is there is there, past his limit or not. */
static bool look_at(struct outlook *o, const struct stock *s, int64_t at_us, bool first)
{
    bool open = false;
    for (size_t i = 0; i < o->count; i++) {
        struct outlook_row *r = &o->rows[i];
        if (r->next_boot_us != INT64_MAX)
            continue;
        uint32_t n = free_of(s, r, !first);
        if (first)
            r->free = n;
        if (n)
            r->next_boot_us = at_us;
        open |= !n;
    }
    return open;
}

static int by_time(const void *a, const void *b)
{
    const int64_t x = *(const int64_t *)a;
    const int64_t y = *(const int64_t *)b;
    return x < y ? -1 : x > y;
}

static struct moments all_moments(const struct inventory *inv, const struct place_rules *rules,
                                  struct now now, const struct place_ahead *a)
{
    struct moments m = moments_list(inv, rules ? rules->bans : NULL, now);
    ARRAY_ROOM(m.list, m.alloc, m.count + a->also_count);
    for (size_t i = 0; i < a->also_count; i++)
        if (a->also[i] > now.boot_us)
            m.list[m.count++] = a->also[i];
    qsort(m.list, m.count, sizeof *m.list, by_time);
    return m;
}

struct outlook outlook_of(const struct inventory *inv, const struct place_rules *rules,
                          struct now now, const struct place_ahead *a)
{
    struct outlook o = { .rows = NULL };
    AUTO(moments) struct moments m = all_moments(inv, rules, now, a);
    list_rows(&o, inv);
    bool open = o.count > 0;
    for (size_t i = 0; open && i <= m.count; i++) {
        int64_t at_us = i ? m.list[i - 1] : now.boot_us;
        struct place_rules then = rules ? *rules : (struct place_rules){ .bans = NULL };
        if (i > 1 && at_us == m.list[i - 2])
            continue;
        then.kept = a->kept ? a->kept(a->arg, at_us) : NULL;
        AUTO(stock) struct stock s = STOCK_INIT;
        stock_init(&s, inv, &then, (struct stock_view){ .at_boot_us = i ? at_us : INT64_MIN });
        open = look_at(&o, &s, at_us, i == 0);
    }
    return o;
}
