/*
 * release_times.h - the future times at which resources become free.
 *
 * Holders end at their time limits. Nothing changes between two such times, so a lookahead needs to
 * examine only these.
 *
 *     AUTO(release_times) struct release_times m = release_times_list(inv, NULL, now);
 */
#ifndef DIVVY_CORE_PLAN_RELEASE_TIMES_H
#define DIVVY_CORE_PLAN_RELEASE_TIMES_H

#include "core/plan/place.h"

struct release_times {
    int64_t *list; /* boot times, ascending; the first is now, when overdue holders count as gone */
    size_t count, alloc;
};

/* Skips GPUs that `bans` marks RESTRICT_ALL. `bans` may be NULL. */
struct release_times release_times_list(const struct inventory *inv,
                                        const enum gpu_restriction *bans, struct now now);
void release_times_done(struct release_times *m);

#endif
