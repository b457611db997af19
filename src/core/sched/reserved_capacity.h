/*
 * reserved_capacity.h - inside sched/: what bookings and maintenance keep of each card, for
 * a start at some moment and for as long as it lasts.
 */
#ifndef DIVVY_CORE_SCHED_RESERVED_CAPACITY_H
#define DIVVY_CORE_SCHED_RESERVED_CAPACITY_H

#include "core/sched/state.h"

/* Bookings that count, for a start that lasts from `from_us` to `until_us`. */
struct span {
    int64_t from_us, until_us;
    size_t without; /* this booking does not */
    size_t first;   /* only so many of the first do */
    bool now;       /* it starts now, so whoever is there is there, past his limit or not */
};

/* What is kept of each card in that time; `ret` has room for all. */
void kept_all(const struct sched *s, const struct inventory *inv, const struct span *sp,
              struct place_kept *ret);
/* As holder_stays, but for those who are told to go. */
bool stays_until_after(const struct sched *s, const struct holder *h, int64_t at_us);
/* The most that those are promised together, at any moment of that time, who share the card. */
uint64_t kept_promises(const struct sched *s, const struct inventory_card *c,
                       const struct span *sp);
/* Room for all cards, until the next call. */
struct place_kept *kept_scratch(struct sched *s, const struct inventory *inv);

static inline int64_t later(int64_t at_us, int64_t by_us)
{
    return by_us < INT64_MAX - at_us ? at_us + by_us : INT64_MAX;
}

static inline bool overlap(int64_t from_us, int64_t until_us, int64_t other_from_us,
                           int64_t other_until_us)
{
    return from_us < other_until_us && other_from_us < until_us;
}

static inline size_t card_index(const struct inventory *inv, uint32_t ordinal)
{
    size_t i = 0;
    while (i < inv->card_count && inv->cards[i].card.ordinal != ordinal)
        i++;
    return i;
}

#endif
