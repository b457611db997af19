#include "core/plan/place.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "core/gpu/gpu_model_match.h"
#include "core/plan/place_counted.h"
#include "core/plan/gpu_types.h"
#include "core/plan/release_times.h"
#include "core/plan/rejection.h"
#include "core/plan/search.h"

static const struct stock_view now_view = { .nobody = false, .at_boot_us = INT64_MIN };
static const struct stock_view nobody_view = { .nobody = true, .at_boot_us = INT64_MIN };

enum place_verdict place_possible(const struct inventory *inv, const struct request *r,
                                  const struct place_rules *rules, struct reason *ret_why)
{
    if (inv->bulk)
        return bulk_possible(inv->bulk, r, ret_why);
    AUTO(stock) struct stock s = STOCK_INIT;
    stock_init(&s, inv, rules, nobody_view);
    uint32_t served = search_take(&s, r);
    if (served == search_wanted(r))
        return PLACE_LATER;
    if (!ret_why)
        return PLACE_NEVER;
    AUTO(stock) struct stock fresh = STOCK_INIT;
    stock_init(&fresh, inv, rules, nobody_view);
    kinds_name(&fresh, r);
    refuse_never(&fresh, r, served, ret_why);
    return PLACE_NEVER;
}

bool place_mixes(const struct inventory *inv, const struct request *r)
{
    return !inv->bulk && search_mixes(inv, r, NULL) &&
           place_possible(inv, r, NULL, NULL) != PLACE_NEVER;
}

void place_default(const struct inventory *inv, const char *usual, struct request *r)
{
    struct request with = *r;
    if (!usual || r->card[0] || r->kind == REQUEST_NOTHING || inv->bulk)
        return;
    (void)snprintf(with.card, sizeof with.card, "%s", usual); /* whoever reads it checks its size */
    if (place_mixes(inv, &with) && !place_mixes(inv, r))
        return; /* one model of another name is better than a mix */
    if (place_possible(inv, &with, NULL, NULL) != PLACE_NEVER)
        *r = with;
}

size_t place_kinds(const struct inventory *inv, const struct request *r, const struct board **ret)
{
    size_t served = 0, n = boards_meant(inv, r->card, ret, inv->card_count);
    for (size_t i = 0; i < n; i++) {
        AUTO(stock) struct stock s = STOCK_INIT;
        stock_init(&s, inv, NULL, nobody_view);
        kinds_keep(&s, ret[i]);
        if (search_take(&s, r) == search_wanted(r))
            ret[served++] = ret[i];
    }
    return served;
}

enum place_verdict place_request(const struct inventory *inv, const struct request *r,
                                 const struct place_rules *rules, struct place *ret_place,
                                 struct plan *ret_plan, struct reason *ret_why)
{
    if (inv->bulk)
        return bulk_request(inv->bulk, r, ret_place, ret_plan, ret_why);
    AUTO(stock) struct stock s = STOCK_INIT;
    stock_init(&s, inv, rules, now_view);
    uint32_t served = search_take(&s, r);
    if (served == search_wanted(r)) {
        stock_write(&s, ret_place, ret_plan);
        return PLACE_NOW;
    }
    if (place_possible(inv, r, rules, ret_why) == PLACE_NEVER)
        return PLACE_NEVER;
    if (!ret_why)
        return PLACE_LATER;
    AUTO(stock) struct stock fresh = STOCK_INIT;
    stock_init(&fresh, inv, rules, now_view);
    kinds_name(&fresh, r);
    refuse_later(&fresh, r, served, ret_why);
    return PLACE_LATER;
}

uint32_t place_served(const struct inventory *inv, const struct request *r,
                      const struct place_rules *rules)
{
    AUTO(stock) struct stock s = STOCK_INIT;
    stock_init(&s, inv, rules, now_view);
    return search_take(&s, r);
}

/* Takes for the request as things are at that moment. */
static bool serves_at(struct stock *s, const struct inventory *inv, const struct request *r,
                      const struct place_rules *rules, int64_t at)
{
    stock_init(s, inv, rules, (struct stock_view){ .at_boot_us = at });
    return search_take(s, r) == search_wanted(r);
}

static size_t list_cards(const struct stock *s, size_t *ret_cards)
{
    size_t n = 0;
    for (size_t i = 0; i < s->card_count; i++)
        if (s->cards[i].used)
            ret_cards[n++] = s->cards[i].index;
    return n;
}

size_t place_soonest(const struct inventory *inv, const struct request *r,
                     const struct place_rules *rules, struct now now, size_t *ret_cards,
                     int64_t *ret_when_boot_us)
{
    AUTO(moments) struct moments t = moments_list(inv, rules ? rules->bans : NULL, now);
    *ret_when_boot_us = INT64_MAX;
    /* What is possible stays possible as more is free, so the first moment can be halved for. */
    size_t low = 0, high = t.count;
    while (low < high) {
        size_t mid = low + (high - low) / 2;
        AUTO(stock) struct stock s = STOCK_INIT;
        if (serves_at(&s, inv, r, rules, t.list[mid]))
            high = mid;
        else
            low = mid + 1;
    }
    if (low == t.count)
        return 0;
    AUTO(stock) struct stock s = STOCK_INIT;
    if (!serves_at(&s, inv, r, rules, t.list[low]))
        return 0;
    *ret_when_boot_us = t.list[low];
    return list_cards(&s, ret_cards);
}
