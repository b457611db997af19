/*
 * nominal_view.h - the scheduler as a new time window sees it. Private to core/sched.
 *
 * A window needs no job to be gone before its nominal length, but does not wait for its time limit
 * either (overtime/overtime.h). While a view lasts, running jobs and reservations end with their
 * nominal length. A reservation that waits for a job's overtime blocks nothing, since its real
 * start is unknown. No job may be added, started or removed meanwhile.
 *
 * In the view of a booking, the running jobs that it spares (booking_spares) keep their time limits.
 *
 *     struct nominal_view v = nominal_view_begin(s, inv, now);
 *     found = time_window_find(s, &v.inv, …);
 *     nominal_view_end(&v);
 */
#ifndef DIVVY_CORE_SCHED_WINDOWS_NOMINAL_VIEW_H
#define DIVVY_CORE_SCHED_WINDOWS_NOMINAL_VIEW_H

#include "core/sched/bookings/sched_bookings.h"

struct nominal_view {
    struct inventory inv;
    struct sched_yield yield;
    int64_t *limits_us; /* of the running jobs, in the order of their list */
};

/* False if the view would be the same as the scheduler itself. */
bool nominal_view_differs(const struct sched *s);
struct nominal_view nominal_view_begin(struct sched *s, const struct inventory *inv,
                                       struct now now);
/* The same, as this booking sees it. */
struct nominal_view nominal_view_begin_for(struct sched *s, const struct inventory *inv,
                                           const struct booking *b, struct now now);
/* The same, but a job that was warned at short notice stays until the announced time. */
struct nominal_view nominal_view_begin_warned(struct sched *s, const struct inventory *inv,
                                              const struct booking *b, struct now now);
void nominal_view_end(struct nominal_view *v);

#endif
