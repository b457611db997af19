/* booking_windows.h - the time windows of bookings. Private to core/sched. */
#ifndef DIVVY_CORE_SCHED_BOOKINGS_BOOKING_WINDOWS_H
#define DIVVY_CORE_SCHED_BOOKINGS_BOOKING_WINDOWS_H

#include "core/sched/bookings/sched_bookings.h"
#include "core/sched/windows/time_window.h"

/* The user of the present occurrence of this booking. */
struct window_user booking_window_user(const struct booking *b);
/* Replaces the windows with one for each occurrence that begins before that time, except `skip`. */
void booking_windows_set_exact(struct sched *s, struct booking_list all, uint32_t skip,
                               int64_t before_wall_us, struct now now);
/* The last time at which a reservation begins or ends, in wall time; at least now. */
int64_t booking_reservations_end_us(const struct sched *s, struct now now);

/*
 * The time limit with which a job is sure to be offered the booking when `left_us` of it remain.
 * `longest_us` is that of sched_place_in_booking.
 */
int64_t booking_limit_us(const struct entry *e, int64_t longest_us, int64_t left_us);

/* The window of the booking that this running job is in, or NULL. */
const struct time_window *booking_window_of_job(const struct sched *s, const struct entry *e);
/* True if this running job is in a booking. `ret`, which may be NULL, is then the job as its user. */
bool booking_user_of_job(const struct sched *s, const struct entry *e, struct window_user *ret);
/*
 * The CPUs and RAM that the window keeps beyond those of the jobs in it that still run after
 * `still_us`. If it is the window of `user`, then also beyond those of that user's job. Only for
 * the window of a single occurrence.
 */
struct node_need booking_window_need(const struct sched *s, const struct time_window *w,
                                     const struct window_user *user, int64_t still_us);
/*
 * The CPUs and RAM that the windows for all later occurrences keep together at that time. `begins`
 * is NULL or a booking's window that begins then, which remembers the result. It stays true because
 * the windows of bookings are only ever replaced together.
 */
struct node_need booking_rests_need(const struct sched *s, int64_t at_us,
                                    struct time_window *begins);
/* The part of a booking's CPUs and RAM that a job with this need takes on this placement. */
struct node_need booking_need_taken(const struct sched *s, const struct node_need *need,
                                    const struct placement *p);

#endif
