#include "cmd/divvy/verify/verify_targets.h"

#include <stdio.h>
#include <string.h>

#include "core/gpu/gpu_address.h"
#include "core/gpu/unified_memory.h"

/* Where cards differ, the kind is named. */
static void name_kind(const struct inventory *inv, const struct board *b, struct request *r)
{
    for (size_t i = 0; i < inv->card_count; i++)
        if (strcmp(inv->cards[i].card.board.name, b->name) != 0)
            (void)snprintf(r->card, sizeof r->card, "%s", board_short_name(b)); /* fits */
}

static const struct profile *smallest(const struct board *b)
{
    const struct profile *found = NULL;
    for (size_t i = 0; i < b->profile_count; i++)
        if (!found || b->profiles[i].units < found->units)
            found = &b->profiles[i];
    return found;
}

static const struct profile *largest(const struct board *b)
{
    const struct profile *found = NULL;
    for (size_t i = 0; i < b->profile_count; i++)
        if (!found || b->profiles[i].slices > found->slices)
            found = &b->profiles[i];
    return found;
}

static bool take_slice(const struct inventory *inv, const struct inventory_card *c,
                       const char *profile, struct request *ret)
{
    if (strlen(profile) >= sizeof ret->profile)
        return false;
    *ret = (struct request){ .kind = REQUEST_SLICES, .count = 1 };
    memcpy(ret->profile, profile, strlen(profile) + 1);
    name_kind(inv, &c->card.board, ret);
    return true;
}

/* The scheduler packs small slices, so only the largest is sure to reach one of several GPUs. */
static const struct profile *profile_for_empty(const struct inventory *inv,
                                               const struct inventory_card *c)
{
    for (size_t i = 0; i < inv->card_count; i++) {
        const struct inventory_card *other = &inv->cards[i];
        if (other != c && other->card.mig_now && inventory_card_closed(other) == CARD_OPEN &&
            text_same(other->card.board.name, c->card.board.name))
            return largest(&c->card.board);
    }
    return smallest(&c->card.board);
}

static size_t take_slices(const struct inventory *inv, const struct inventory_card *c,
                          struct request *ret, size_t room)
{
    size_t n = 0;
    const struct profile *first = profile_for_empty(inv, c);
    for (size_t i = 0; i < c->card.slice_count && n < room; i++) {
        const struct slice *s = &c->card.slices[i];
        const struct inventory_part *p = &c->slices[i];
        AUTO(text) struct text name = TEXT_INIT;
        if (p->holder.kind != HOLDER_NOBODY || p->leaving || !s->full || !s->uuid[0])
            continue;
        slice_add_profile(&name, &c->card, s);
        n += take_slice(inv, c, name.buf, &ret[n]);
    }
    if (!c->card.slice_count && first && room)
        n += take_slice(inv, c, first->name, &ret[n]);
    return n;
}

static bool is_wanted(const struct inventory_card *c, uint32_t gpu)
{
    if (gpu != VERIFY_ALL)
        return c->card.ordinal == gpu;
    return inventory_card_closed(c) == CARD_OPEN && (c->card.mig_now || c->mode != MODE_SLICES);
}

size_t verify_parts_choose(const struct inventory *inv, uint32_t gpu,
                           struct request ret[VERIFY_PARTS_MAX], size_t *ret_busy)
{
    size_t n = 0;
    *ret_busy = 0;
    for (size_t i = 0; i < inv->card_count; i++) {
        const struct inventory_card *c = &inv->cards[i];
        size_t before = n;
        if (!is_wanted(c, gpu))
            continue;
        if (c->card.mig_now) {
            n += take_slices(inv, c, ret + n, VERIFY_PARTS_MAX - n);
        } else if (inventory_card_free(c) && n < VERIFY_PARTS_MAX) {
            ret[n] = (struct request){ .kind = REQUEST_CARDS, .count = 1 };
            name_kind(inv, &c->card.board, &ret[n++]);
        }
        *ret_busy += n == before;
    }
    return n;
}

size_t verify_parts_cut(const struct inventory *inv, uint32_t gpu,
                        struct request ret[VERIFY_PARTS_MAX])
{
    const struct inventory_card *c = inventory_card(inv, gpu);
    const struct profile *least = c ? smallest(&c->card.board) : NULL;
    size_t n = 0;
    if (!least || !c->card.mig_capable || c->card.slice_count || !card_mode_cuts(c->mode))
        return 0;
    while (n < least->max && n < VERIFY_PARTS_MAX)
        n += take_slice(inv, c, least->name, &ret[n]);
    return n;
}

bool verify_parts_full(const struct inventory *inv, const struct inventory_card *c,
                       struct request *ret)
{
    const struct profile *most = largest(&c->card.board);
    if (c->card.mig_now)
        return most && take_slice(inv, c, most->name, ret);
    *ret = (struct request){ .kind = REQUEST_CARDS, .count = 1 };
    name_kind(inv, &c->card.board, ret);
    return true;
}

bool verify_parts_share(const struct inventory *inv, const struct inventory_card *c, uint64_t bytes,
                        struct request *ret)
{
    struct fit fits[BOARD_PROFILES_MAX + 1];
    struct request r = { .kind = REQUEST_NEED, .count = 1, .mem_bytes = bytes };
    name_kind(inv, &c->card.board, &r);
    for (size_t i = 0; i < inv->card_count; i++) {
        const struct inventory_card *other = &inv->cards[i];
        if (other->mode == MODE_SHARED && request_fits(&r, &other->card.board, fits) &&
            (other->card.mig_now || !inventory_card_free(other)))
            return false;
    }
    *ret = r;
    return true;
}

bool verify_parts_may_fill(const struct inventory *inv, const struct request *r)
{
    struct fit fits[BOARD_PROFILES_MAX + 1];
    for (size_t i = 0; r->kind != REQUEST_SLICES && i < inv->card_count; i++) {
        const struct card *c = &inv->cards[i].card;
        bool no_total = c->health == CARD_OK && !c->mig_now && !c->mem_total_bytes;
        if ((no_total || board_is_unified(&c->board)) && request_fits(r, &c->board, fits))
            return false;
    }
    return true;
}

const char *verify_last_class(const struct divvyd_config *config)
{
    const struct qos *usual = divvyd_config_qos(config, config->default_qos);
    const struct qos *last = NULL;
    uint32_t priority = usual ? usual->priority : 0;
    for (size_t i = 0; i < config->qos_count; i++) {
        const struct qos *q = &config->qos[i];
        bool goes_sooner = last && q->preempt != PREEMPT_NEVER && last->preempt == PREEMPT_NEVER;
        if (q->priority > priority)
            continue;
        if (!last || q->priority < last->priority || (q->priority == last->priority && goes_sooner))
            last = q;
    }
    return last && last != usual ? last->name : NULL;
}
