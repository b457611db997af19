/* Snapshot + store + plans under way + holders = the inventory. */
#include "daemon/gpus/state.h"

#include <stdio.h>
#include <string.h>

#include "core/gpu/predict_step.h"

/* What the last snapshot showed is no longer so; in maintenance the card is reserved, with a reason. */
static void expect_no_driver(const struct daemon *d, struct card *c)
{
    if (!d->cards->trouble[0] || d->cards->children.paused || c->health != CARD_OK)
        return;
    c->health = CARD_UNRESPONSIVE;
    c->known = 0;
    (void)snprintf(c->trouble, sizeof c->trouble, "%.159s", d->cards->trouble); /* cut */
}

/* Without the list of GPU instances, no placement is known to be free. */
static void mark_fixed_slices(struct inventory_card *c)
{
    const struct card *gpu = &c->card;
    if (gpu->health != CARD_OK || !gpu->mig_now || (gpu->known & KNOW_SLICES && !gpu->slices_fixed))
        return;
    c->no_cuts = true;
    text_fit(c->in_the_way, sizeof c->in_the_way,
             "the driver does not list its GPU instances; that needs CAP_SYS_ADMIN or the "
             "mig/config capability");
}

static void fill_card(struct daemon *d, const struct card_memory *m, struct inventory_card *ret)
{
    card_copy(&m->last, &ret->card);
    expect_no_driver(d, &ret->card);
    d->cards->events.expect(d, &ret->card);
    ret->pool = m->row.pool;
    ret->mode = m->row.mode;
    ret->owners_known = true;
    ret->no_turn = m->row.no_turn;
    mark_fixed_slices(ret);
    const char *why = m->row.quarantine[0] ? m->row.quarantine : m->lock_trouble;
    ret->quarantined = why[0] != '\0';
    memcpy(ret->quarantine, why, sizeof ret->quarantine);
    ret->slices = mem_new(ret->card.slice_count * sizeof *ret->slices);
    for (size_t i = 0; i < ret->card.slice_count; i++) {
        const struct slice *s = &ret->card.slices[i];
        const struct slice_row *row = cards_slice(d, m->row.uuid, s->gi, s->ci);
        ret->slices[i].generation = row ? row->generation : 0;
        ret->slices[i].adopted = row && row->adopted;
    }
}

bool cards_is_listed(const struct card_memory *m)
{
    return m->seen && (m->present || m->fell_off || m->silent || m->row.pool != POOL_OFF);
}

static void note_idle(struct card_memory *m, struct inventory_card *c, struct now now)
{
    bool is_free = inventory_card_free(c);
    m->was_held |= !is_free;
    if (!is_free)
        m->idle_since_boot_us = 0;
    else if (!m->idle_since_boot_us)
        m->idle_since_boot_us = m->was_held ? now.boot_us : 1; /* free since before we looked */
    c->idle_since_boot_us = m->idle_since_boot_us;
}

static void rebuild(struct daemon *d)
{
    struct inventory *inv = &d->cards->inventory;
    size_t n = 0;
    inventory_done(inv);
    d->cards->stale = false;
    d->cards->inventories++;
    inv->now = clock_now();
    inv->from_daemon = true;
    inv->stops_services = d->config.mode_services.count > 0;
    memcpy(inv->driver_version, d->cards->driver_version, sizeof inv->driver_version);
    memcpy(inv->cuda_version, d->cards->cuda_version, sizeof inv->cuda_version);
    inv->cards = mem_new(d->cards->count * sizeof *inv->cards);
    for (size_t i = 0; i < d->cards->count; i++)
        if (cards_is_listed(d->cards->list[i]))
            fill_card(d, d->cards->list[i], &inv->cards[n++]);
    inv->card_count = n;
    d->cards->events.hold(d);
    for (size_t i = 0, k = 0; i < d->cards->count; i++)
        if (cards_is_listed(d->cards->list[i]))
            note_idle(d->cards->list[i], &inv->cards[k++], inv->now);
    d->cards->events.mark(d);
}

const struct inventory *cards_now(struct daemon *d)
{
    if (d->cards->stale)
        rebuild(d);
    return &d->cards->inventory;
}

void cards_changed(struct daemon *d)
{
    d->cards->stale = d->schedule = true;
}
