#include "core/plan/search_space.h"

#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "core/gpu/sharing.h"

static bool hold_counts(const struct holder *h, struct stock_view view)
{
    return !view.nobody && holder_stays(h, view.at_boot_us);
}

static enum card_closed closed_for(const struct inventory_card *c, const struct place_rules *rules,
                                   enum card_ban ban, struct stock_view view)
{
    bool any_pool = rules && rules->slices_of_all;
    enum card_closed why = inventory_card_closed_next(c, any_pool ? CLOSED_POOL : CARD_OPEN);
    if (view.nobody)
        return why == CLOSED_POOL ? why : CARD_OPEN;
    return ban == BAN_ALL && (why == CARD_OPEN || why == CLOSED_MODE) ? CLOSED_RESERVED : why;
}

static void account_piece(struct stock_card *c, const struct stock_piece *p, bool busy)
{
    struct occupancy *both[2] = { &c->all, busy ? &c->busy : NULL };
    for (int i = 0; i < 2; i++) {
        if (both[i] && p->profile)
            occupancy_add(both[i], c->board, p->profile, p->start);
        else if (both[i])
            occupancy_add_units(both[i], p->start, p->units);
    }
}

/*
 * Slices of one GPU instance lie side by side in the card's list. Planned ones have no id yet, so
 * it is the first unit that tells them apart.
 */
static size_t add_piece(struct stock_card *c, size_t first, struct stock_view view)
{
    const struct card *card = &c->from->card;
    const struct slice *s = &card->slices[first];
    struct stock_piece p = { .profile = board_profile_by_id(c->board, s->profile_id),
                             .start = s->start,
                             .units = s->units,
                             .first = first };
    bool busy = c->held || !p.profile;
    for (size_t i = first; i < card->slice_count && card->slices[i].start == s->start; i++) {
        const struct inventory_part *one = &c->from->slices[i];
        bool taken = hold_counts(&one->holder, view);
        taken = taken || (one->leaving && !view.nobody);
        taken = taken || (!health_takes_jobs(one->health.state) && !view.nobody);
        busy = busy || taken;
        if (!taken && !c->held && !card->slices[i].full && !slice_is_bare(&card->slices[i]))
            p.free |= UINT32_C(1) << p.count;
        p.kept =
            p.kept || c->from->slices[i].adopted || (c->from->slices[i].in_use && !view.nobody);
        p.count++;
    }
    p.state = busy ? PIECE_BUSY : PIECE_IDLE;
    if (c->piece_count < STOCK_PIECES_MAX / 2)
        c->pieces[c->piece_count++] = p;
    account_piece(c, &p, busy || p.kept);
    c->keeps = c->keeps || p.kept;
    c->free = c->free && !busy;
    return first + p.count;
}

static bool may_turn(const struct stock_card *c, struct stock_view view)
{
    const struct inventory_card *from = c->from;
    if (!c->free || c->keeps || c->no_cuts || !from->card.mig_capable)
        return false;
    if ((from->no_turn || from->mode_stays) && !view.nobody)
        return false;
    if (from->mode != MODE_AUTO)
        return (from->mode == MODE_SLICES) != c->mig; /* towards the only mode it may have */
    return true;
}

static void add_shares(struct stock_card *c, struct stock_view view)
{
    uint64_t room = c->from->mode == MODE_SHARED ? sharing_room(&c->from->card) : 0;
    uint64_t committed = view.nobody ? 0 : inventory_committed(c->from, view.at_boot_us);
    c->free = c->free && !committed;
    c->left_bytes = room > committed ? room - committed : 0;
}

static void keep(struct stock_card *c, const struct place_kept *k)
{
    c->left_bytes -= k->shared_bytes < c->left_bytes ? k->shared_bytes : c->left_bytes;
    c->no_whole = k->whole;
    c->no_slices = k->slices;
    c->kept_units = k->more.units;
    c->keeps_more = k->more.units || k->more.slices;
    occupancy_add_all(&c->busy, &k->more);
    occupancy_add_all(&c->all, &k->more);
}

static void open_card(struct stock_card *c, const struct inventory *inv, size_t index,
                      const struct place_rules *rules, struct stock_view view)
{
    enum card_ban ban = rules && rules->bans && !view.nobody ? rules->bans[index] : BAN_NOTHING;
    c->from = &inv->cards[index];
    c->board = &c->from->card.board;
    c->index = index;
    c->no_share = rules && rules->no_shares;
    c->avoided = rules && rules->avoid_busy && c->from->busy;
    c->closed = closed_for(c->from, rules, ban, view);
    c->no_cuts = ban == BAN_NEW_CUTS || c->from->laid_out || (c->from->no_cuts && !view.nobody);
    c->mig = c->from->card.mig_now;
    c->whole_only = !view.nobody && !c->mig && c->from->mode == MODE_AUTO &&
                    (c->from->mig_refused || c->from->no_turn);
    if (c->closed)
        return; /* nobody looks further */
    c->held = hold_counts(&c->from->holder, view);
    c->free = !c->held;
    for (size_t i = 0; c->mig && i < c->from->card.slice_count;)
        i = add_piece(c, i, view);
    add_shares(c, view);
    if (rules && rules->kept && !view.nobody)
        keep(c, &rules->kept[index]);
    c->may_turn = may_turn(c, view);
    c->room = occupancy_room(&c->busy, c->board);
}

void stock_init(struct stock *s, const struct inventory *inv, const struct place_rules *rules,
                struct stock_view view)
{
    *s = (struct stock){ .inventory = inv, .rules = rules, .card_count = inv->card_count };
    s->cards = mem_new(inv->card_count * sizeof *s->cards);
    for (size_t i = 0; i < inv->card_count; i++)
        open_card(&s->cards[i], inv, i, rules, view);
}

void stock_done(struct stock *s)
{
    free(s->cards);
    free(s->takings);
    *s = (struct stock){ .cards = NULL };
}

bool slice_is_bare(const struct slice *s)
{
    return s->ci == NOT_AN_INSTANCE && s->ci_slices == 0;
}

bool stock_card_gives_whole(const struct stock_card *c)
{
    return c->from->mode != MODE_SLICES;
}

bool stock_card_gives_slices(const struct stock_card *c)
{
    return card_mode_cuts(c->from->mode) && c->from->card.mig_capable && c->board->profile_count;
}

bool stock_card_gives_share(const struct stock_card *c, const struct request *r)
{
    return !c->no_share && sharing_gives(c->from, r);
}

bool stock_card_keeps_whole(const struct stock_card *c, const struct request *r)
{
    return c->from->mode == MODE_SHARED && r->kind == REQUEST_NEED && !r->mem_bytes;
}

static void add_taking(struct stock *s, struct stock_taking t)
{
    ARRAY_ROOM(s->takings, s->taking_alloc, s->taking_count + 1);
    s->takings[s->taking_count++] = t;
    t.card->used = true;
    t.card->free = false;
}

/* Nobody has anything of it where it is cut. */
static void uncut(struct stock_card *c)
{
    if (c->mig) {
        c->turn = TURN_OFF;
        c->mig = false;
    }
    for (size_t i = 0; i < c->piece_count; i++)
        c->pieces[i].state = PIECE_DESTROYED;
}

void stock_take_whole(struct stock *s, struct stock_card *c, uint32_t task)
{
    uncut(c);
    c->held = true;
    add_taking(s, (struct stock_taking){ .card = c, .whole = true, .task = task });
}

void stock_take_share(struct stock *s, struct stock_card *c, uint64_t mem_bytes, uint32_t task)
{
    uncut(c);
    c->left_bytes -= mem_bytes;
    add_taking(s, (struct stock_taking){ .card = c, .share_bytes = mem_bytes, .task = task });
}

void stock_take_piece(struct stock *s, struct stock_card *c, size_t piece, uint32_t task)
{
    struct stock_piece *p = &c->pieces[piece];
    p->state = PIECE_TAKEN;
    if (!p->kept)
        occupancy_add(&c->busy, c->board, p->profile, p->start);
    c->room = occupancy_room(&c->busy, c->board);
    add_taking(s, (struct stock_taking){ .card = c, .piece = piece, .task = task });
}

void stock_take_ci(struct stock *s, struct stock_card *c, size_t piece, size_t slice, uint32_t task)
{
    struct stock_piece *p = &c->pieces[piece];
    p->free &= ~(UINT32_C(1) << slice);
    if (p->state == PIECE_IDLE && !p->kept)
        occupancy_add(&c->busy, c->board, p->profile, p->start);
    p->state = PIECE_BUSY; /* nothing is to be done with it */
    c->room = occupancy_room(&c->busy, c->board);
    add_taking(s, (struct stock_taking){ .card = c, .piece = piece, .slice = slice, .task = task });
}

void stock_take_new(struct stock *s, struct stock_card *c, const struct profile *p, uint32_t start,
                    uint32_t destroy, uint32_t task)
{
    for (size_t i = 0; i < c->piece_count; i++) {
        if (!(destroy >> i & 1))
            continue;
        c->pieces[i].state = PIECE_DESTROYED;
        occupancy_remove(&c->all, c->board, c->pieces[i].profile, c->pieces[i].start);
    }
    if (!c->mig) {
        c->turn = TURN_ON;
        c->mig = true;
    }
    size_t piece = c->piece_count++;
    c->pieces[piece] = (struct stock_piece){
        .profile = p, .start = start, .units = p->units, .state = PIECE_IDLE
    };
    occupancy_add(&c->all, c->board, p, start);
    stock_take_piece(s, c, piece, task);
}

static void fill_step(struct step *step, const struct stock_piece *p)
{
    step->profile_id = p->profile->id;
    memcpy(step->profile, p->profile->name, sizeof step->profile);
    step->start = p->start;
    step->units = p->units;
}

static void write_destroy(const struct stock_card *c, const struct stock_piece *p,
                          struct plan *plan)
{
    const struct card *card = &c->from->card;
    for (size_t i = p->first; i < p->first + p->count; i++) {
        const struct slice *s = &card->slices[i];
        if (s->ci == NOT_AN_INSTANCE)
            continue;
        struct step *step = plan_add(plan, STEP_CI_DESTROY, card);
        fill_step(step, p);
        step->gi = s->gi;
        step->ci = s->ci;
        step->ci_profile_id = s->ci_profile_id;
        step->ci_start = s->ci_start;
        step->ci_slices = s->ci_slices;
        memcpy(step->uuid, s->uuid, sizeof step->uuid);
    }
    struct step *step = plan_add(plan, STEP_GI_DESTROY, card);
    fill_step(step, p);
    step->gi = card->slices[p->first].gi;
}

static void write_create(const struct stock_card *c, const struct stock_piece *p, struct plan *plan)
{
    const struct card *card = &c->from->card;
    const struct ci_profile *ci = profile_full_ci(p->profile);
    bool made = p->count == 0;
    if (!made && !slice_is_bare(&card->slices[p->first]))
        return; /* reused as it is */
    if (made)
        fill_step(plan_add(plan, STEP_GI_CREATE, card), p);
    struct step *step = plan_add(plan, STEP_CI_CREATE, card);
    fill_step(step, p);
    step->gi = made ? NOT_AN_INSTANCE : card->slices[p->first].gi;
    step->ci_profile_id = ci ? ci->id : 0;
    step->ci_slices = ci ? ci->slices : 0;
}

static void write_card(const struct stock_card *c, struct plan *plan)
{
    for (size_t i = 0; i < c->piece_count; i++)
        if (c->pieces[i].state == PIECE_DESTROYED)
            write_destroy(c, &c->pieces[i], plan);
    if (c->turn != TURN_NOT)
        (void)plan_add(plan, c->turn == TURN_ON ? STEP_MIG_ON : STEP_MIG_OFF, &c->from->card);
    for (size_t i = 0; i < c->piece_count; i++)
        if (c->pieces[i].state == PIECE_TAKEN)
            write_create(c, &c->pieces[i], plan);
}

/* What it will have: the slice that is there, or one that is cut for it. */
static struct part taken_part(const struct stock_taking *t)
{
    const struct inventory_card *from = t->card->from;
    if (t->whole)
        return part_of_card(&from->card);
    if (t->share_bytes)
        return part_to_share(&from->card, t->share_bytes);
    const struct stock_piece *p = &t->card->pieces[t->piece];
    size_t at = p->first + t->slice;
    if (p->count && !slice_is_bare(&from->card.slices[at]))
        return part_of_slice(&from->card, &from->card.slices[at], from->slices[at].generation);
    return part_to_cut(&from->card, p->profile, p->start, p->units);
}

static void write_taking(const struct stock_taking *t, struct place *place)
{
    struct placed *item = place_add(place);
    item->part = taken_part(t);
    item->task = t->task;
}

void stock_write(const struct stock *s, struct place *ret_place, struct plan *ret_plan)
{
    *ret_place = (struct place){ .items = NULL };
    *ret_plan = (struct plan)PLAN_INIT;
    for (size_t i = 0; i < s->taking_count; i++)
        write_taking(&s->takings[i], ret_place);
    for (size_t i = 0; i < s->card_count; i++)
        write_card(&s->cards[i], ret_plan);
}
