/*
 * reserved_capacity.h - inside sched/: what bookings and maintenance keep of each card, for
 * a start at some moment and for as long as it lasts.
 */
#ifndef DIVVY_CORE_SCHED_RESERVED_CAPACITY_H
#define DIVVY_CORE_SCHED_RESERVED_CAPACITY_H

#include "core/sched/state.h"

/* Bookings that count, for a start that lasts from `from_us` to `until_us`. */
struct reservation_window {
    int64_t from_us, until_us;
    size_t without; /* this booking does not */
    size_t first;   /* only so many of the first do */
    bool now;       /* it starts now, so whoever is there is there, past his limit or not */
};

/* What is kept of each card in that time; `ret` has room for all. */
void reserved_capacity_compute(const struct sched *s, const struct inventory *inv,
                               const struct reservation_window *sp, struct reserved_capacity *ret);
/* As holder_may_remain_at, but for those who are told to go. */
bool holder_remains_after(const struct sched *s, const struct holder *h, int64_t at_us);
/* The most that those are promised together, at any moment of that time, who share the card. */
uint64_t reserved_capacity_shared_bytes(const struct sched *s, const struct inventory_gpu *c,
                                        const struct reservation_window *sp);
/* Room for all cards, until the next call. */
struct reserved_capacity *reserved_capacity_scratch(struct sched *s, const struct inventory *inv);

static inline int64_t later(int64_t at_us, int64_t by_us)
{
    return by_us < INT64_MAX - at_us ? at_us + by_us : INT64_MAX;
}

static inline bool overlap(int64_t from_us, int64_t until_us, int64_t other_from_us,
                           int64_t other_until_us)
{
    return from_us < other_until_us && other_from_us < until_us;
}

static inline size_t gpu_index(const struct inventory *inv, uint32_t ordinal)
{
    size_t i = 0;
    while (i < inv->gpu_count && inv->gpus[i].gpu.ordinal != ordinal)
        i++;
    return i;
}

#endif
