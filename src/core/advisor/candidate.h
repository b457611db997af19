/*
 * candidate.h - a layout that the advisor tries, and the GPUs that result from it.
 *
 * A pair of layouts for day and night has at most one partitioned GPU at night. It is tried only if
 * 75 % of the small jobs' GPU hours are submitted by day, and if 25 % of the others have time
 * limits that fit into a night, because only those can use a GPU that is whole for one night.
 *
 * Fixed slices are tried on up to eight different numbers of GPUs. They are not tried beside mode
 * `auto` if the queue only grows, or if that mode gains enough and leaves waits below 5 % of the
 * run time. With --fixed, the first number of GPUs that does so is the last to be tried.
 */
#ifndef DIVVY_CORE_ADVISOR_CANDIDATE_H
#define DIVVY_CORE_ADVISOR_CANDIDATE_H

#include "core/advisor/sizing.h"

/* The local hours between which the daytime layout applies. */
#define CANDIDATE_DAY_FROM_HOUR 8
#define CANDIDATE_DAY_TO_HOUR 20

/* From the simplest to the most complex. */
enum candidate_kind {
    CANDIDATE_ONE_RESERVATION = 0, /* the current layout with `reservations: 1` */
    CANDIDATE_WHOLE,               /* no GPU is partitioned */
    CANDIDATE_AUTO,                /* GPUs with MIG are in mode `auto` */
    CANDIDATE_FIXED,               /* some GPUs have a fixed set of slices */
    CANDIDATE_DAY_NIGHT,           /* likewise, with fewer of them at night */
};

/* "one_reservation", "whole", "auto", "fixed", "day_night". */
const char *candidate_kind_name(enum candidate_kind kind);

struct candidate {
    enum candidate_kind kind;
    uint32_t fixed_gpus, night_fixed_gpus;
    bool shared;   /* GPUs without MIG are in mode `shared`, not `whole` */
    bool as_today; /* CANDIDATE_ONE_RESERVATION without even that change */
};

/* True if jobs can get slices or shares that the candidate adds. */
static inline bool candidate_divides_gpus(const struct candidate *c)
{
    return c->kind >= CANDIDATE_AUTO || c->shared;
}

/*
 * Builds the candidate's layout, by day or at night, from the `current` GPUs.
 *
 * Fixed slices go to the GPUs with the least memory that can serve any of the classes. The demand is
 * the classes' allocation hours, scaled to fill `fixed_gpus` GPUs. One GPU after another gets the
 * arrangement that covers the most of what is left. At night, the first of them keep theirs.
 *
 * Returns false if too few GPUs can be partitioned. Free `ret` with inventory_done in either case.
 */
bool candidate_build(const struct candidate *c, bool night, const struct inventory *current,
                     const struct size_classes *classes, struct inventory *ret);

/* Returns the GPU's number of slices of that profile. */
uint32_t candidate_count_slices(const struct inventory_gpu *gpu, const struct profile *p);

/* True if the two GPUs have the same mode and, in mode `slices`, the same profiles. */
bool candidate_same_layout(const struct inventory_gpu *a, const struct inventory_gpu *b);

#endif
