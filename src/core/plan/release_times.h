/*
 * release_times.h - when may something become possible that is not possible now?
 *
 * Holders end at their limits. Between two of these moments nothing changes, so
 * whoever looks ahead need ask about the moments alone.
 *
 *     AUTO(moments) struct release_times m = release_times_list(inv, NULL, now);
 */
#ifndef DIVVY_CORE_PLAN_RELEASE_TIMES_H
#define DIVVY_CORE_PLAN_RELEASE_TIMES_H

#include "core/plan/place.h"

struct release_times {
    int64_t *list; /* boot time, ascending; the first is now, without those past their limits */
    size_t count, alloc;
};

/* `bans`: what ends on a card that takes nothing is of no use; NULL: all cards count. */
struct release_times release_times_list(const struct inventory *inv,
                                        const enum gpu_restriction *bans, struct now now);
void release_times_done(struct release_times *m);

#endif
