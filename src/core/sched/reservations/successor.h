/*
 * successor.h - the job that takes over a reservation. Private to core/sched.
 *
 * A reservation protects an allocation, not a place in line. It goes to the highest-priority job
 * that would get the same allocation, however it requests it. That job may have a longer time limit
 * if it then delays no other reservation or time window. A job that is
 * ahead only by shortest_first does not take it, nor another user's that was put first of all.
 *
 * A holder that requests more CPUs or RAM than both that job and the default of those GPUs keeps
 * its reservation, because it could otherwise starve.
 */
#ifndef DIVVY_CORE_SCHED_RESERVATIONS_SUCCESSOR_H
#define DIVVY_CORE_SCHED_RESERVATIONS_SUCCESSOR_H

#include "core/sched/reservation.h"

/* `holder` has a timed or the untimed reservation. Returns it if it has no successor. */
struct entry *reservation_successor(struct sched *s, const struct inventory *inv,
                                    struct entry *holder, int64_t limit_us, struct now now);
/* The successor, of any time limit, for the timed reservation at that index. */
struct entry *reservation_timed_successor(struct sched *s, const struct inventory *inv, size_t at,
                                          struct now now);

bool placements_share_gpu(const struct placement *a, const struct placement *b);
/* True if `p` is on a GPU that the untimed reservation keeps. */
bool placement_meets_untimed_reservation(const struct sched *s, const struct placement *p);

#endif
