#include "core/plan/place_counted.h"

static uint32_t cards_of(const struct request *r)
{
    return r->kind == REQUEST_CARDS ? r->count : 0;
}

static void tell(struct reason *ret, struct clause c)
{
    if (!ret)
        return;
    ret->count = 0;
    reason_add(ret, &c);
}

enum place_verdict bulk_possible(const struct bulk *b, const struct request *r,
                                 struct reason *ret_why)
{
    if (r->kind != REQUEST_CARDS && r->kind != REQUEST_NOTHING) {
        tell(ret_why, (struct clause){ .code = REASON_NO_SLICES });
        return PLACE_NEVER;
    }
    if (cards_of(r) <= b->cards)
        return PLACE_LATER;
    tell(ret_why,
         (struct clause){ .code = REASON_FEW_CARDS, .asks = cards_of(r), .max = b->cards });
    return PLACE_NEVER;
}

static void fill(struct place *place, uint32_t cards)
{
    *place = (struct place){ .items = NULL };
    for (uint32_t i = 0; i < cards; i++) {
        struct placed *item = place_add(place);
        item->part = part_of_card(&(struct card){ .ordinal = i, .uuid = "any" });
    }
}

enum place_verdict bulk_request(const struct bulk *b, const struct request *r,
                                struct place *ret_place, struct plan *ret_plan,
                                struct reason *ret_why)
{
    if (bulk_possible(b, r, ret_why) == PLACE_NEVER)
        return PLACE_NEVER;
    if (cards_of(r) > b->free) {
        tell(ret_why, (struct clause){ .code = REASON_BUSY, .request = *r, .count = b->free });
        return PLACE_LATER;
    }
    fill(ret_place, cards_of(r));
    *ret_plan = (struct plan){ .steps = NULL };
    return PLACE_NOW;
}
