/*
 * start_estimate.h - inside sched/: starts that are told and not kept.
 *
 * Every start that is kept costs the others something: cards are cleared for it, and whose turn
 * comes first by then has to wait. So by default one is kept. Those behind want to know theirs
 * all the same: where somebody asks, each gets the first start that those before it would let it
 * have, as if it were booked (reservation.h). That is written down, and then nothing is kept of it.
 */
#ifndef DIVVY_CORE_SCHED_START_ESTIMATE_H
#define DIVVY_CORE_SCHED_START_ESTIMATE_H

#include "core/sched/reservation.h"

struct start_estimates {
    struct reservation list[SCHED_ESTIMATES_MAX]; /* whose turn comes first is before the others */
    size_t count;
    uint64_t cycle; /* after which they were planned */
};

void start_estimates_clear(struct sched *s);
/* That job has a start by now that is kept, or does not wait any more. */
void start_estimate_drop(struct sched *s, const struct entry *e);
/* Its start; NULL: none is told. */
const struct reservation *start_estimate_find(const struct sched *s, const struct entry *e);

#endif
