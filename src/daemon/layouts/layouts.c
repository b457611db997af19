/* Changes of layouts under way: whose turn it is, what came of it, and what the queue is told. */
#include "daemon/layouts/state.h"
#include "daemon/gpus/gpus.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "daemon/offers/offers.h"
#include "core/gpu/gpu_address.h"
#include "core/messages/reason.h"

/* In the place of a user's name, where nobody asked. */
#define WHO_KEEPS "divvyd: layouts that are kept"
#define WHO_DISCOVERY "divvyd: profile discovery"
#define WHO_REBOOT "divvyd: what a reboot was waited for"

/* There is one at a time; leases and resets have theirs, and say so. */
static bool is_of_layouts(const struct journal_row *row, void *arg)
{
    struct layouts *l = arg;
    if (row->job_id || text_starts(row->who, LEASES_WHO) || text_starts(row->who, HEALTH_WHO) ||
        strcmp(row->who, CLEANUP_WHO) == 0)
        return false;
    l->work = strcmp(row->who, WHO_KEEPS) == 0             ? FOR_KEEPS
              : strcmp(row->who, LAYOUTS_WHO_JOURNAL) == 0 ? FOR_JOURNAL
              : strcmp(row->who, WHO_DISCOVERY) == 0       ? FOR_DISCOVERY
              : strcmp(row->who, WHO_REBOOT) == 0          ? FOR_REBOOT
                                                           : FOR_ORDER;
    return true;
}

int layouts_load(struct daemon *d, struct err *e)
{
    d->layouts = mem_new(sizeof *d->layouts);
    int r = keeps_load(d, e);
    if (r == 0)
        r = orders_load(d, e);
    if (r == 0)
        r = reboots_load(d, e);
    if (r == 0)
        r = cut_resume(d, &d->layouts->cut, is_of_layouts, d->layouts, layouts_cut_over, e);
    return r < 0 ? r : 0;
}

void layouts_done(struct daemon *d)
{
    if (!d->layouts)
        return;
    cut_forget(d, &d->layouts->cut);
    orders_forget(d->layouts);
    reboots_done(d->layouts);
    keeps_done(d->layouts);
    apply_done(&d->layouts->cut.apply);
    journal_close(d->layouts->journal);
    free(d->layouts);
    d->layouts = NULL;
}

/* ---- a look at the cards ---- */

static void busy(struct layout_change *ch, const char *why)
{
    ch->verdict = LAYOUT_BUSY;
    (void)snprintf(ch->why, sizeof ch->why, "%s", why); /* a longer text is cut */
}

/* A mode that is changed by a reset needs a card that nobody has open, listed or not. */
static void check_holders(const struct daemon *d, const struct inventory_card *c,
                          struct layout_change *ch)
{
    AUTO(openers) struct openers h = OPENERS_INIT;
    AUTO(text) struct text who = TEXT_INIT;
    if (ch->verdict != LAYOUT_TO_DO || ch->turn < 0 || c->card.board.activation == MIG_IMMEDIATE)
        return;
    if (d->config.mode_services.count)
        return; /* only the change itself tells who stays once they are stopped */
    openers_find(NULL, &c->card, NOT_AN_INSTANCE, &h);
    if (!openers_block(&h))
        return;
    openers_add_sentence(&who, &h, NULL, NULL);
    auto_free char *why =
        text_fmt("MIG can be turned %s once nobody has the card open any more: %s",
                 ch->turn ? "on" : "off", who.buf);
    busy(ch, why);
}

/* What must go may be given to somebody in this moment: he who keeps that list is waited for. */
static void check_offers(const struct daemon *d, const struct inventory_card *c,
                         struct layout_change *ch)
{
    const char *by = ch->turn >= 0 ? offers_by(d, c->card.uuid) : NULL;
    const struct slice *slice = NULL;
    AUTO(text) struct text where = TEXT_INIT;
    if (ch->verdict != LAYOUT_TO_DO)
        return;
    for (size_t i = 0; i < ch->line_count && !by; i++) {
        bool goes = ch->lines[i].fate == FATE_DESTROY || ch->lines[i].fate == FATE_MOVE_AWAY;
        slice = goes ? &c->card.slices[ch->lines[i].slice] : NULL;
        by = slice ? offers_by(d, slice->uuid) : NULL;
    }
    if (!by)
        return;
    if (slice)
        address_add(&where, &c->card, slice);
    else
        text_addf(&where, "gpu%u", c->card.ordinal);
    auto_free char *why =
        text_fmt("%s may still give %s to somebody: it is being told", by, where.buf);
    busy(ch, why);
    ch->offered = true;
}

void layouts_plan_card(struct daemon *d, struct inventory_card *c, const struct layout_wish *w,
                       struct layout_change *ret)
{
    struct err e = ERR_INIT;
    struct card_memory *m = cards_find(d, c->card.uuid);
    cards_know_board(d, c);
    layout_plan(c, w, ret);
    words_fit_reason(ret->why, sizeof ret->why, &ret->refusal, clock_now());
    if (reboot_mark(&d->layouts->reboots, &c->card, ret) || ret->verdict > LAYOUT_TO_DO)
        return;
    if (cuts_of_jobs_on(d, c->card.uuid))
        busy(ret, "slices are being cut on it for a job; possible when that is over");
    else if (ret->verdict == LAYOUT_TO_DO && (!m || cards_lock(d, m, &e) < 0))
        busy(ret, m ? e.text : "the card is not known yet");
    else
        check_holders(d, c, ret);
    check_offers(d, c, ret);
}

/* With nothing of it nothing is written, and what was only noted may wait for its commit. */
static bool anything_open(const struct layouts *l)
{
    return orders_open(l) || l->waiting_count > 0 || keeps_sought(l);
}

void layouts_driver_gone(struct daemon *d)
{
    d->layouts->driver_was_gone = true;
}

bool layouts_busy(const struct daemon *d)
{
    return d->layouts->cut.open;
}

void layouts_turn(struct daemon *d)
{
    struct layouts *l = d->layouts;
    AUTO(plan) struct plan p = PLAN_INIT;
    if (!cards_seen(d) || cuts_unsure(d) || l->cut.open || (!l->look && !cards_is_stale(d)))
        return;
    if (anything_open(l) && !turn_write(d))
        return;
    (void)cards_now(d);
    l->look = false;
    /* What an order has just made of a card must not be taken for a layout that was lost. */
    if (orders_open(l) && !orders_see(d))
        return;
    if (orders_open(l))
        orders_turn(d);
    if (l->cut.open)
        return;
    reboots_plan(d, &p);
    l->work = p.count ? FOR_REBOOT : FOR_KEEPS;
    if (!p.count)
        keeps_plan(d, &p);
    const char *who = l->work == FOR_REBOOT ? WHO_REBOOT : WHO_KEEPS;
    if (!p.count) {
        discovery_plan(d, &p);
        l->work = FOR_DISCOVERY;
        who = WHO_DISCOVERY;
    }
    if (!p.count)
        return;
    /* When it cannot begin it is tried again. */
    (void)cut_begin_for(d, &l->cut, &p, who, layouts_cut_over);
    cards_stale(d);
}

void layouts_cut_over(struct daemon *d, struct cut *c)
{
    struct layouts *l = d->layouts;
    struct cut over = *c;
    const struct apply *a = &over.apply;
    *c = (struct cut){ .open = false };
    l->look = true;
    size_t aside = reboots_take(d, a, l->work);
    if (l->work == FOR_KEEPS)
        keeps_cut_over(d, a);
    else if (l->work == FOR_DISCOVERY)
        discovery_cut_over(a);
    else if (l->work == FOR_JOURNAL)
        journal_cut_over(a);
    else if (l->work == FOR_REBOOT)
        reboots_cut_over(d, a);
    else
        orders_cut_over(d, &over, aside);
    apply_done(&over.apply);
}

/* ---- what the queue is told ---- */

void layouts_reserve(struct inventory_card *c, const char *why)
{
    (void)snprintf(c->reserved, sizeof c->reserved, "%s", why); /* a longer one is cut */
}

/* What stays serves on meanwhile; what goes is named until it is gone. */
static void mark_change(struct inventory_card *c, const struct plan *steps)
{
    layouts_reserve(c, "its layout is being changed");
    c->changing = true;
    for (size_t i = 0; i < steps->count; i++)
        for (size_t k = 0; k < c->card.slice_count; k++)
            if (steps->steps[i].kind == STEP_CI_DESTROY &&
                strcmp(steps->steps[i].uuid, c->card.slices[k].uuid) == 0)
                c->slices[k].leaving = true;
}

void layouts_mark(struct daemon *d)
{
    struct layouts *l = d->layouts;
    if (!l)
        return;
    l->look = true;
    for (size_t i = 0; i < cards_inventory(d)->card_count; i++) {
        struct inventory_card *c = &cards_inventory(d)->cards[i];
        const struct keep *k = keeps_of(d, c->card.uuid);
        c->laid_out = k->layout && !k->seek;
        if (l->cut.open && apply_touches(&l->cut.apply, c->card.uuid))
            mark_change(c, &l->cut.apply.plan);
        else if (k->seek)
            layouts_reserve(c, "its layout is to be restored");
    }
    reboots_mark(d);
    orders_mark(d);
}

void layouts_snapshot(struct daemon *d)
{
    journal_seek(d);
    reboots_seek(d);
    keeps_snapshot(d);
}
