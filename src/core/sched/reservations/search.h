/*
 * search.h - the earliest start and placement for a reservation. Private to core/sched.
 *
 * The search leaves the list of reservations unchanged; reservation.h describes that list.
 */
#ifndef DIVVY_CORE_SCHED_RESERVATIONS_SEARCH_H
#define DIVVY_CORE_SCHED_RESERVATIONS_SEARCH_H

#include "core/sched/reservation.h"

/* The current or future position of a reservation in the list. */
struct reservation_position {
    size_t at;
    bool taken; /* the job already has a reservation there */
    uint64_t serial;
    int64_t from_us; /* known lower bound of the start; 0: none */
};

/*
 * Finds the first start that earlier reservations allow, avoiding later ones if that costs no time.
 * Returns false if there is none before `before_us`. The caller owns ret->place.
 */
bool reservation_search(struct sched *s, const struct inventory *inv, struct entry *e,
                        struct reservation_position position, int64_t before_us, struct now now,
                        struct reservation *ret);

#endif
