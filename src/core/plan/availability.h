/*
 * availability.h - what of each kind could be had now, and when the next one could be.
 *
 * For whoever looks at the whole server and asks for nothing: one row for the whole card
 * and one for each profile, for each kind of card. It costs one look at the cards for
 * each moment at which somebody's time ends, however many kinds there are.
 *
 *     AUTO(outlook) struct availability o = availability_compute(&inv, NULL, now, &ahead);
 *     o.rows[3]      1g.10gb on A100-SXM4-80GB: 5 free, or none until 16:40
 */
#ifndef DIVVY_CORE_PLAN_AVAILABILITY_H
#define DIVVY_CORE_PLAN_AVAILABILITY_H

#include "base/cleanup.h"
#include "core/plan/earliest_start.h"
#include "core/plan/search_space.h"

struct availability_row {
    const struct gpu_model
        *gpu_model;                /* of the first card of that kind; borrowed from the inventory */
    const struct profile *profile; /* NULL: the whole card */
    uint32_t free;                 /* so many of them could be had now, if nothing else were */
    int64_t next_boot_us; /* when there is one: now, where some are free; INT64_MAX: nobody knows */
};

struct availability {
    struct availability_row *rows; /* owned; only of what the cards ever give */
    size_t count, alloc;
};

/* Of rules->kept nothing is looked at: a->kept says it for each moment. `a`: as for place_earliest. */
struct availability availability_compute(const struct inventory *inv,
                                         const struct place_rules *rules, struct now now,
                                         const struct place_lookahead *a);
void availability_done(struct availability *o);

/* How many of the profile, or whole ones (NULL), a card has to give. */
uint32_t availability_count_free(const struct search_gpu *c, const struct profile *p);

#endif
