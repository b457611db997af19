/* booked_starts.h - the start of a job in a booking, as a trial. Private to core/sched. */
#ifndef DIVVY_CORE_SCHED_BOOKINGS_BOOKED_STARTS_H
#define DIVVY_CORE_SCHED_BOOKINGS_BOOKED_STARTS_H

#include "core/sched/bookings/sched_bookings.h"

struct booked_lengths {
    int64_t longest_us; /* as for sched_place_in_booking */
    int64_t overrun_us; /* the longest time limit that may reach past the booking's end */
};

/*
 * sched_place_in_booking, but it does not look for the first jobs under the limits. So it also
 * works while the limit counters omit jobs that are still running.
 */
bool booked_start_try(struct sched *s, const struct inventory *inv, const struct booking *b,
                      uint64_t job_id, struct booked_lengths lengths, struct now now,
                      struct booked_start *ret);

#endif
