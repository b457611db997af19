#include <string.h>

#include "core/sched/state.h"

/* What is kept for jobs, and beside it what the caller forbids. */
static void add_kept(struct place_kept *to, const struct place_kept *more)
{
    to->whole |= more->whole;
    to->slices |= more->slices;
    occupancy_add_all(&to->more, &more->more);
    to->shared_bytes += more->shared_bytes;
}

enum place_verdict sched_beside(struct sched *s, const struct inventory *inv,
                                const struct request *r, int64_t limit_us,
                                const struct place_rules *own, struct place *ret_place,
                                struct plan *ret_plan, struct reason *ret_why)
{
    struct now now = inv->now;
    s->bookings.stale = true;
    reserve_look(s, inv);
    size_t level = booking_level(s, inv, limit_us ? limit_us : INT64_MAX, now);
    const struct place_kept *booked = booking_kept(s, inv, level, now);
    auto_free struct place_kept *kept = mem_new((inv->card_count + 1) * sizeof *kept);
    auto_free enum card_ban *bans = mem_new((inv->card_count + 1) * sizeof *bans);
    struct place_rules rules = reserve_rules(s, true);
    for (size_t i = 0; i < inv->card_count; i++) {
        bans[i] = rules.bans && rules.bans[i] ? rules.bans[i] : BAN_NOTHING;
        if (own && own->bans && own->bans[i] > BAN_NOTHING && bans[i] != BAN_ALL)
            bans[i] = own->bans[i];
        if (booked)
            kept[i] = booked[i];
        if (own && own->kept)
            add_kept(&kept[i], &own->kept[i]);
    }
    rules = (struct place_rules){ .bans = bans, .kept = kept, .no_shares = own && own->no_shares };
    return place_request(inv, r, &rules, ret_place, ret_plan, ret_why);
}
