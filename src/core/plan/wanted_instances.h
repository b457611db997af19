/*
 * wanted_instances.h - the pieces of a wish as GPU instances of one board, and whether
 * they can be there at all. Inside plan/layout.
 */
#ifndef DIVVY_CORE_PLAN_WANTED_INSTANCES_H
#define DIVVY_CORE_PLAN_WANTED_INSTANCES_H

#include "core/plan/layout.h"
#include "core/plan/layout_solver.h"

struct wanted {
    struct solve_gi gis[SOLVE_MAX];
    size_t count;
    uint32_t asked[GPU_MODEL_PROFILES_MAX]; /* GPU instances; may be more than `gis` has room for */
    char warning[256];
};

/*
 * Smaller compute instances of one profile are put into as few GPU instances as
 * hold them, unless their place is said. -EINVAL: the board has no such thing;
 * what it has is added to `why`.
 */
int wanted_instances_resolve(const struct gpu_model *b, const struct layout_rule *w,
                             struct wanted *ret, struct reason *why);

/*
 * Sums that are beyond the board: memory units, compute slices, engines,
 * instances of a profile. -ENOSPC, with the arithmetic added to `why` (or NULL). What
 * passes may still have no arrangement.
 */
int wanted_instances_check_totals(const struct gpu_model *b, const struct wanted *w,
                                  struct reason *why);

/* "2×3g.40gb + 1g.10gb": so many of each, in the board's order, largest first. */
void wanted_instances_format(struct text *t, const struct gpu_model *b, const uint32_t *counts);

#endif
