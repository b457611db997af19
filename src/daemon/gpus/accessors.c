/* The picture as it is: no decision is made here. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/gpus/state.h"

void cards_open(struct daemon *d, const struct cards_events *events)
{
    d->cards = mem_new(sizeof *d->cards);
    d->cards->events = *events;
}

void cards_close(struct daemon *d)
{
    if (d->cards) {
        json_decref(d->cards->told);
        json_decref(d->cards->gone);
        free(d->cards->kept);
    }
    free(take_ptr(d->cards));
}

size_t cards_count(const struct daemon *d)
{
    return d->cards->count;
}

struct card_memory *cards_at(const struct daemon *d, size_t i)
{
    return d->cards->list[i];
}

struct inventory *cards_inventory(const struct daemon *d)
{
    return &d->cards->inventory;
}

const struct inventory_card *cards_shared_by(const struct daemon *d, const struct place *p)
{
    bool shares = p->count && p->items[0].kind == PART_SHARE;
    return shares ? inventory_uuid(cards_inventory(d), p->items[0].card_uuid) : NULL;
}

uint64_t cards_inventories(const struct daemon *d)
{
    return d->cards->inventories;
}

void cards_stale(struct daemon *d)
{
    d->cards->stale = true;
}

bool cards_is_stale(const struct daemon *d)
{
    return d->cards->stale;
}

bool cards_seen(const struct daemon *d)
{
    return d->cards->came;
}

struct now cards_taken(const struct daemon *d)
{
    return d->cards->taken;
}

const char *cards_driver_version(const struct daemon *d)
{
    return d->cards->driver_version;
}

const char *cards_trouble(const struct daemon *d)
{
    return d->cards->trouble[0] ? d->cards->trouble : NULL;
}

bool cards_in_trouble(struct daemon *d, const char *why)
{
    bool first = !d->cards->trouble[0];
    (void)snprintf(d->cards->trouble, sizeof d->cards->trouble, "%s", why); /* cut */
    return first;
}

void cards_forget_snapshot(struct daemon *d)
{
    d->cards->came = false;
}

struct children *cards_children(const struct daemon *d)
{
    return &d->cards->children;
}
