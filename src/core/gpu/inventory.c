#include "core/gpu/inventory.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/parse/string_table.h"
#include "core/gpu/gpu_address.h"
#include "core/gpu/allocation.h"

static const char *const pool_words[] = { "off", "queue", "slurm", "kubernetes" };
static const char *const mode_words[] = { "whole", "slices", "auto", "shared" };

const char *card_pool_word(enum card_pool p)
{
    return pool_words[p];
}

const char *card_mode_word(enum card_mode m)
{
    return mode_words[m];
}

int card_pool_parse(const char *word, enum card_pool *ret, struct err *e)
{
    int i = WORD_FIND(word, pool_words);
    if (i < 0)
        return err_set(e, -EINVAL, "'%.32s' is not a pool; it is off, queue, slurm or kubernetes",
                       word);
    *ret = (enum card_pool)i;
    return 0;
}

int card_mode_parse(const char *word, enum card_mode *ret, struct err *e)
{
    int i = WORD_FIND(word, mode_words);
    if (i < 0)
        return err_set(e, -EINVAL, "'%.32s' is not a mode; it is whole, slices, auto or shared",
                       word);
    *ret = (enum card_mode)i;
    return 0;
}

void inventory_done(struct inventory *inv)
{
    for (size_t i = 0; i < inv->card_count; i++) {
        card_done(&inv->cards[i].card);
        free(inv->cards[i].slices);
        free(inv->cards[i].shares);
    }
    free(inv->cards);
    if (inv->bulk)
        bulk_done(inv->bulk);
    free(inv->bulk);
    memset(inv, 0, sizeof *inv);
}

static void hold_unknown(struct holder *h, const struct gpu_process *p)
{
    h->kind = HOLDER_UNKNOWN;
    h->pid = p->pid;
    memcpy(h->name, p->name, sizeof p->name);
}

/* Marks what the processes that the driver lists are on: the card where no slice is known. */
static void hold_by_processes(struct inventory_card *c)
{
    for (size_t i = 0; i < c->card.process_count; i++) {
        const struct gpu_process *p = &c->card.processes[i];
        const struct slice *s = card_slice(&c->card, p->gi, p->ci);
        if (s && p->gi != NOT_AN_INSTANCE)
            hold_unknown(&c->slices[s - c->card.slices].holder, p);
        else
            hold_unknown(&c->holder, p);
    }
}

void inventory_from_snapshot(const struct snapshot *s, struct inventory *ret)
{
    *ret = (struct inventory){ .now = s->taken, .card_count = s->card_count };
    memcpy(ret->driver_version, s->driver_version, sizeof ret->driver_version);
    memcpy(ret->cuda_version, s->cuda_version, sizeof ret->cuda_version);
    ret->cards = mem_new(s->card_count * sizeof *ret->cards);
    for (size_t i = 0; i < s->card_count; i++) {
        struct inventory_card *c = &ret->cards[i];
        card_copy(&s->cards[i], &c->card);
        c->mode = c->card.mig_now ? MODE_SLICES : MODE_WHOLE;
        c->slices = mem_new(c->card.slice_count * sizeof *c->slices);
        hold_by_processes(c);
    }
}

struct inventory_card *inventory_card(const struct inventory *inv, uint32_t ordinal)
{
    for (size_t i = 0; i < inv->card_count; i++)
        if (inv->cards[i].card.ordinal == ordinal)
            return &inv->cards[i];
    return NULL;
}

struct inventory_card *inventory_uuid(const struct inventory *inv, const char *uuid)
{
    for (size_t i = 0; i < inv->card_count; i++)
        if (uuid[0] && strcmp(inv->cards[i].card.uuid, uuid) == 0)
            return &inv->cards[i];
    return NULL;
}

struct inventory_part *inventory_part(const struct inventory_card *c, size_t i)
{
    if (i == 0)
        return (struct inventory_part *)(uintptr_t)&c
            ->part; /* as const as the card is for the caller */
    if (i <= c->card.slice_count)
        return &c->slices[i - 1];
    i -= c->card.slice_count;
    return i <= c->share_count ? &c->shares[i - 1].part : NULL;
}

void inventory_add_address(struct text *t, const struct inventory_card *c, size_t i)
{
    size_t slices = c->card.slice_count;
    struct part p = i > slices ? part_to_share(&c->card, c->shares[i - slices - 1].mem_bytes)
                               : part_of_card(&c->card);
    if (i && i <= slices)
        address_add(t, &c->card, &c->card.slices[i - 1]);
    else
        part_add_text(t, &p);
}

static bool closed_by(const struct inventory_card *c, enum card_closed why)
{
    switch (why) {
    case CARD_OPEN:
        break;
    case CLOSED_POOL:
        return c->pool != POOL_QUEUE;
    case CLOSED_HEALTH:
        return c->card.health != CARD_OK;
    case CLOSED_QUARANTINE:
        return c->quarantined;
    case CLOSED_RESERVED:
        return c->reserved[0] != '\0';
    case CLOSED_MODE: /* where only a reboot turns it, the card serves as it is till then */
        return c->card.mig_now != c->card.mig_pending && !c->no_turn;
    }
    return false;
}

enum card_closed inventory_card_closed_next(const struct inventory_card *c, enum card_closed last)
{
    for (int why = (int)last + 1; why <= CLOSED_MODE; why++)
        if (closed_by(c, (enum card_closed)why))
            return (enum card_closed)why;
    return CARD_OPEN;
}

enum card_closed inventory_card_closed(const struct inventory_card *c)
{
    return inventory_card_closed_next(c, CARD_OPEN);
}

bool inventory_card_free(const struct inventory_card *c)
{
    const struct inventory_part *p;
    for (size_t i = 0; (p = inventory_part(c, i)); i++)
        if (p->holder.kind != HOLDER_NOBODY)
            return false;
    return true;
}

void inventory_add_share(struct inventory_card *c, uint64_t mem_bytes, const struct holder *h)
{
    ARRAY_ROOM(c->shares, c->share_alloc, c->share_count + 1);
    c->shares[c->share_count++] = (struct inventory_share){ .holder = *h,
                                                            .mem_bytes = mem_bytes,
                                                            .used_bytes = SHARE_USED_UNKNOWN };
}

uint64_t inventory_promised(const struct inventory_card *c, int64_t at_boot_us)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < c->share_count; i++)
        if (holder_stays(&c->shares[i].holder, at_boot_us))
            sum += c->shares[i].mem_bytes;
    return sum;
}

uint64_t inventory_committed(const struct inventory_card *c, int64_t at_boot_us)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < c->share_count; i++)
        if (holder_stays(&c->shares[i].holder, at_boot_us))
            sum += c->shares[i].mem_bytes + c->shares[i].excess_bytes;
    return sum;
}

uint64_t inventory_excess(const struct inventory_card *c)
{
    return inventory_committed(c, INT64_MIN) - inventory_promised(c, INT64_MIN);
}

void inventory_hold(struct inventory *inv, const struct placed *item, const struct holder *h)
{
    struct inventory_card *c = inventory_uuid(inv, item->card_uuid);
    bool found = false;
    if (c && item->kind == PART_SHARE) {
        inventory_add_share(c, item->mem_bytes, h);
        return;
    }
    for (size_t i = 0; c && item->kind != PART_CARD && i < c->card.slice_count; i++) {
        const struct slice *s = &c->card.slices[i];
        bool same = item->gi != NOT_AN_INSTANCE ? s->gi == item->gi && s->ci == item->ci
                                                : s->profile_id == item->profile_id;
        if (same && s->start == item->start) {
            c->slices[i].holder = *h;
            found = true;
        }
    }
    if (c && !found)
        c->holder = *h;
}
