#include "core/plan/rejection.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "core/gpu/sharing.h"
#include "core/gpu/compute_instance.h"
#include "core/plan/gpu_types.h"
#include "core/plan/search.h"

#define NAMED_MAX 4 /* cards, holders or boards that one reason names */

static struct clause about(enum reason_code code, const struct request *asks)
{
    return (struct clause){ .code = code, .request = *asks };
}

static void add_text(struct reason *r, struct clause c, const char *text)
{
    text_fit(c.text, sizeof c.text, text);
    reason_add(r, &c);
}

static void add_card(struct reason *r, enum reason_code code, const struct stock_card *c,
                     const char *text)
{
    add_text(r, (struct clause){ .code = code, .gpu = c->from->card.ordinal }, text);
}

/* Not to be had at all, or not what was asked for by name. */
static bool is_out(const struct stock_card *c)
{
    return c->closed || c->left_out;
}

static bool same_geometry(const struct board *a, const struct board *b)
{
    if (strcmp(a->name, b->name) != 0 || a->profile_count != b->profile_count)
        return false;
    for (uint32_t i = 0; i < a->profile_count; i++)
        if (strcmp(a->profiles[i].name, b->profiles[i].name) != 0)
            return false;
    return true;
}

/* Is the board of card `i` one that no open card before it has? */
static bool first_of_board(const struct stock *s, size_t i)
{
    for (size_t k = 0; k < i; k++)
        if (!is_out(&s->cards[k]) && same_geometry(s->cards[k].board, s->cards[i].board))
            return false;
    return true;
}

static void add_boards(struct reason *r, const struct stock *s)
{
    int named = 0;
    for (size_t i = 0; i < s->card_count && named < NAMED_MAX; i++) {
        if (is_out(&s->cards[i]) || !first_of_board(s, i))
            continue;
        auto_free char *profiles = board_profiles_sentence(s->cards[i].board);
        add_text(r, (struct clause){ .code = REASON_PROFILES }, profiles);
        named++;
    }
}

static bool board_serves(const struct stock_card *c, const struct request *r)
{
    struct fit fits[BOARD_PROFILES_MAX + 1];
    return request_fits(r, c->board, fits) > 0;
}

/* Can the card give anything that serves one task: fits, in a mode that gives it? */
static bool card_serves(const struct stock_card *c, const struct request *r)
{
    struct fit fits[BOARD_PROFILES_MAX + 1];
    size_t n = request_fits(r, c->board, fits);
    for (size_t i = 0; i < n; i++)
        if (fits[i].profile ? stock_card_gives_slices(c)
                            : stock_card_gives_whole(c) && !stock_card_keeps_whole(c, r))
            return true;
    return false;
}

/* "2g.20gb" into 2 and 20; false when it is written otherwise. */
static bool profile_numbers(const char *name, unsigned int *ret_slices, unsigned int *ret_gb)
{
    return sscanf(name, "%2ug.%4ugb", ret_slices, ret_gb) == 2;
}

/* "2g" */
static bool slices_alone(const char *name, unsigned int *ret_slices)
{
    int end = 0;
    return sscanf(name, "%2ug%n", ret_slices, &end) == 1 && end > 0 && !name[end];
}

static unsigned int apart(unsigned int a, unsigned int b)
{
    return a > b ? a - b : b - a;
}

/* The profile most like the one asked, over all open cards; NULL: nothing to compare with. */
static const struct profile *nearest(const struct stock *s, const char *asked, unsigned int *ret_gb)
{
    const struct profile *best = NULL;
    unsigned int slices, best_apart = UINT32_MAX;
    asked = instance_part_whole(asked);
    *ret_gb = 0;
    if (!profile_numbers(asked, &slices, ret_gb) && !slices_alone(asked, &slices))
        return NULL;
    for (size_t i = 0; i < s->card_count; i++) {
        const struct board *b = s->cards[i].board;
        for (uint32_t k = 0; !is_out(&s->cards[i]) && k < b->profile_count; k++) {
            unsigned int has_slices, has_gb;
            if (!profile_numbers(b->profiles[k].name, &has_slices, &has_gb))
                continue;
            unsigned int d = 1000 * apart(slices, has_slices) + apart(*ret_gb, has_gb);
            if (d < best_apart) {
                best_apart = d;
                best = &b->profiles[k];
            }
        }
    }
    return best;
}

static void refuse_profile(const struct stock *s, const struct request *asks, struct reason *r)
{
    unsigned int gb;
    const struct profile *p = nearest(s, asks->profile, &gb);
    struct clause c = about(REASON_UNKNOWN_PROFILE, asks);
    reason_add(r, &c);
    add_boards(r, s);
    if (!p)
        return;
    c = (struct clause){ .code = REASON_NEAREST, .count = gb };
    text_fit(c.profile, sizeof c.profile, p->name);
    reason_add(r, &c);
}

static void refuse_need(const struct stock *s, const struct request *asks, struct reason *r)
{
    const struct stock_card *largest = NULL;
    for (size_t i = 0; i < s->card_count; i++)
        if (!is_out(&s->cards[i]) &&
            (!largest || s->cards[i].board->mem_bytes > largest->board->mem_bytes))
            largest = &s->cards[i];
    if (!largest)
        return;
    struct clause c = about(REASON_TOO_LARGE, asks);
    c.request.count = 1;
    c.gpu = largest->from->card.ordinal;
    c.max = largest->board->mem_bytes;
    add_text(r, c, board_short_name(largest->board));
}

/* Those whose board could serve it. */
static void add_cards(struct reason *r, const struct stock *s, const struct request *asks)
{
    int named = 0;
    for (size_t i = 0; i < s->card_count && named < NAMED_MAX; i++) {
        if (is_out(&s->cards[i]) || !board_serves(&s->cards[i], asks))
            continue;
        add_card(r, REASON_CARD_FITS, &s->cards[i], "");
        named++;
    }
}

/* Slices that were there before Divvy stay, and so may be what is in the way for ever. */
static void add_kept(struct reason *r, const struct stock *s, const struct request *asks)
{
    for (size_t i = 0; i < s->card_count; i++) {
        const struct stock_card *c = &s->cards[i];
        if (is_out(c) || !(c->keeps || c->from->laid_out) || !card_serves(c, asks))
            continue;
        add_card(r, c->from->laid_out ? REASON_CARD_LAYOUT : REASON_CARD_FOUND, c, "");
        return;
    }
}

/* What of each kind could serve it. */
static void add_kinds(struct reason *r, const struct stock *s, const struct request *asks)
{
    for (size_t i = 0; i < s->card_count; i++) {
        const struct board *b = s->cards[i].board;
        uint32_t before = 0, all = 0;
        for (size_t k = 0; k < s->card_count; k++) {
            bool counts = !is_out(&s->cards[k]) && card_serves(&s->cards[k], asks) &&
                          kind_same(s->cards[k].board, b);
            before += counts && k < i;
            all += counts;
        }
        if (!all || before || is_out(&s->cards[i]) || !card_serves(&s->cards[i], asks))
            continue;
        add_text(r, (struct clause){ .code = REASON_KIND, .count = all }, board_short_name(b));
    }
}

/* Do cards of more than one kind serve it, of which it must choose one? */
static bool kinds_serve(const struct stock *s, const struct request *r)
{
    const struct board *first = NULL;
    for (size_t i = 0; i < s->card_count; i++) {
        if (is_out(&s->cards[i]) || !card_serves(&s->cards[i], r))
            continue;
        if (first && !kind_same(first, s->cards[i].board))
            return !search_mixes(s->inventory, r, s->rules);
        first = s->cards[i].board;
    }
    return false;
}

static void refuse_count(const struct stock *s, const struct request *asks, uint32_t served,
                         struct reason *r)
{
    bool kinds = kinds_serve(s, asks), whole = asks->kind == REQUEST_CARDS;
    struct clause c = about(whole ? REASON_FEW_WHOLE : REASON_FEW_SLICES, asks);
    c.max = served;
    if (whole && kinds)
        c.code = REASON_FEW_ALIKE;
    reason_add(r, &c);
    if (whole && kinds)
        add_kinds(r, s, asks);
    if (whole)
        return;
    add_cards(r, s, asks);
    if (kinds)
        reason_add(r, &(struct clause){ .code = REASON_ONE_KIND });
}

/* Cards are there, and none of those that it names. */
static void refuse_card(const struct stock *s, const struct request *asks, struct reason *r)
{
    struct clause c = about(REASON_UNKNOWN_CARD, asks);
    reason_add(r, &c);
    for (size_t i = 0; i < s->card_count; i++) {
        bool again = s->cards[i].closed;
        uint32_t count = 0;
        for (size_t k = 0; k < s->card_count && !again; k++) {
            bool same = !s->cards[k].closed && kind_same(s->cards[k].board, s->cards[i].board);
            again = same && k < i;
            count += same;
        }
        if (!again)
            add_text(r, (struct clause){ .code = REASON_KIND, .count = count },
                     board_short_name(s->cards[i].board));
    }
}

/* Only cards that are shared are left for it, and a share needs to know how much memory. */
static bool refuse_compute(const struct stock *s, const struct request *asks, struct reason *r)
{
    for (size_t i = 0; i < s->card_count; i++)
        if (!is_out(&s->cards[i]) && stock_card_keeps_whole(&s->cards[i], asks)) {
            add_card(r, REASON_SHARE_MEMORY, &s->cards[i], "");
            return true;
        }
    return false;
}

/* Boards would do, but the administrator's modes do not. */
static void refuse_mode(const struct stock *s, const struct request *asks, struct reason *r)
{
    struct clause c = about(REASON_MODE, asks);
    if (refuse_compute(s, asks, r))
        return;
    reason_add(r, &c);
    add_cards(r, s, asks);
}

void refuse_never(const struct stock *s, const struct request *asks, uint32_t served,
                  struct reason *ret)
{
    size_t open = 0, named = 0, boards = 0, serving = 0;
    for (size_t i = 0; i < s->card_count; i++) {
        const struct stock_card *c = &s->cards[i];
        open += !c->closed;
        named += !is_out(c);
        /* Parts of an instance are there, or they are not: nobody cuts them for a job. */
        bool part = asks->profile[0] && instance_part_whole(asks->profile) != asks->profile;
        boards += !is_out(c) && board_serves(c, asks) && (served || !part);
        serving += !is_out(c) && card_serves(c, asks);
    }
    ret->count = 0;
    if (!s->card_count)
        reason_add(ret, &(struct clause){ .code = REASON_NO_CARD });
    else if (!open)
        reason_add(ret, &(struct clause){ .code = REASON_NO_CARD_OPEN });
    else if (!named)
        refuse_card(s, asks, ret);
    else if (!boards && asks->kind == REQUEST_SLICES)
        refuse_profile(s, asks, ret);
    else if (!boards)
        refuse_need(s, asks, ret);
    else if (!serving && asks->kind == REQUEST_CARDS && asks->count > named)
        reason_add(ret,
                   &(struct clause){ .code = REASON_FEW_CARDS, .asks = asks->count, .max = named });
    else if (!serving)
        refuse_mode(s, asks, ret);
    else
        refuse_count(s, asks, served, ret);
    if (serving && boards)
        add_kept(ret, s, asks);
}

static bool same_holder(const struct holder *a, const struct holder *b)
{
    bool numbered = a->kind == HOLDER_JOB || a->kind == HOLDER_LEASE;
    return a->kind == b->kind && (numbered ? a->job_id == b->job_id : a->pid == b->pid);
}

static struct clause held_by(enum reason_code code, const struct stock_card *c,
                             const struct holder *h)
{
    struct clause held = { .code = code, .gpu = c->from->card.ordinal, .holder = *h };
    held.holder.since_boot_us = held.holder.until_boot_us = 0;
    return held;
}

/* Each once; the last that is named tells how many more there are. */
static void add_holders(struct reason *r, const struct stock_card *c)
{
    const struct inventory_card *from = c->from;
    const struct inventory_part *p;
    struct clause last = { .code = REASON_CARD_USED, .gpu = from->card.ordinal };
    int named = 0;
    for (size_t i = 1; (p = inventory_part(from, i)); i++) {
        const struct holder *h = &p->holder;
        bool said = h->kind == HOLDER_NOBODY;
        for (size_t k = 1; k < i && !said; k++)
            said = same_holder(h, &inventory_part(from, k)->holder);
        if (said)
            continue;
        if (named == NAMED_MAX) {
            last.count++;
            continue;
        }
        if (named++)
            reason_add(r, &last);
        last = held_by(REASON_CARD_USED, c, h);
    }
    reason_add(r, &last);
}

static void add_closed(struct reason *r, const struct stock_card *c)
{
    const struct inventory_card *from = c->from;
    if (c->closed == CLOSED_HEALTH)
        add_card(r, REASON_CARD_HEALTH, c, card_health_word(from->card.health));
    else if (c->closed == CLOSED_QUARANTINE)
        add_card(r, REASON_CARD_QUARANTINE, c, from->quarantine);
    else if (c->closed == CLOSED_RESERVED && from->reserved[0])
        add_card(r, REASON_CARD_RESERVED, c, from->reserved);
    else
        add_card(r, c->closed == CLOSED_RESERVED ? REASON_CARD_PROMISED : REASON_CARD_RESET, c, "");
}

/* Nobody has anything of it, and a part of it is of no use. */
static bool is_sick_alone(const struct inventory_card *c)
{
    bool sick = false;
    for (size_t i = 0; i < c->card.slice_count; i++)
        sick = sick || !health_takes_jobs(c->slices[i].health.state);
    return sick && inventory_card_free(c);
}

/* It has something left, and not enough. */
static void add_promised(struct reason *r, const struct stock_card *c)
{
    uint64_t promised = inventory_promised(c->from, INT64_MIN);
    reason_add(r, &(struct clause){ .code = REASON_CARD_SHARED,
                                    .gpu = c->from->card.ordinal,
                                    .used = promised,
                                    .max = sharing_room(&c->from->card) });
    if (inventory_excess(c->from))
        reason_add(r, &(struct clause){ .code = REASON_CARD_OVERUSED,
                                        .gpu = c->from->card.ordinal,
                                        .used = inventory_excess(c->from) });
}

static void add_state(struct reason *r, const struct stock_card *c, const struct request *asks)
{
    const struct inventory_card *from = c->from;
    if (c->closed) {
        add_closed(r, c);
    } else if (c->held) {
        struct clause held = held_by(REASON_CARD_TAKEN, c, &from->holder);
        reason_add(r, &held);
    } else if (stock_card_gives_share(c, asks) && !c->free)
        add_promised(r, c);
    else if (is_sick_alone(from))
        add_card(r, REASON_CARD_FIXED, c, "a slice of it is sick");
    else if (!c->free)
        add_holders(r, c);
    else if (from->laid_out)
        add_card(r, REASON_CARD_KEEPS, c, "");
    else if (from->in_the_way[0])
        add_card(r, REASON_CARD_FIXED, c, from->in_the_way);
    else if (c->no_cuts)
        add_card(r, REASON_CARD_UNCUT, c, "");
    else if (from->no_turn)
        add_card(r, c->mig ? REASON_CARD_STAYS_ON : REASON_CARD_STAYS_OFF, c, "");
    else if (c->keeps)
        add_card(r, REASON_CARD_FOREIGN, c, "");
    else
        add_card(r, stock_card_gives_slices(c) ? REASON_CARD_PASSED : REASON_CARD_WHOLE, c, "");
}

void refuse_later(const struct stock *s, const struct request *asks, uint32_t served,
                  struct reason *ret)
{
    bool alike = asks->count > 1 && kinds_serve(s, asks);
    struct clause busy = about(alike ? REASON_BUSY_ALIKE : REASON_BUSY, asks);
    int named = 0;
    busy.count = served;
    ret->count = 0;
    reason_add(ret, &busy);
    for (size_t i = 0; i < s->card_count; i++) {
        const struct stock_card *c = &s->cards[i];
        if (c->closed == CLOSED_POOL || !card_serves(c, asks))
            continue;
        if (served && c->free && !c->closed)
            continue;
        if (named++ == NAMED_MAX) {
            reason_add(ret, &(struct clause){ .code = REASON_OTHERS });
            break;
        }
        add_state(ret, c, asks);
    }
}
