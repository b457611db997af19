/*
 * overtime.h - which jobs without --time are in whose way, and which of them must leave.
 *
 * Such a job is in overtime once it has run for its nominal length. Towards time windows, one that
 * started in a booking is in overtime from the end of that booking instead. Windows are placed as if
 * it had left by then (windows/nominal_view.h), but it is stopped only for a job that then starts.
 * Towards a booking that spares it (booking_spares), it is like a job with --time.
 *
 * The caller warns the job, says when the warning has run out, and asks after each cycle:
 *
 *     sched_set_overtime(s, id, &(struct sched_overtime){ .for_windows = true });
 *     if (sched_overtime_for_booking(s, inv, b, waiting_id, 0, now, &p))
 *         …stop p.victims, as after sched_preempt…
 *
 * No victim is redundant. Resumable jobs are stopped first and interactive ones last, and otherwise a
 * newer job rather than an older one.
 */
#ifndef DIVVY_CORE_SCHED_OVERTIME_OVERTIME_H
#define DIVVY_CORE_SCHED_OVERTIME_OVERTIME_H

#include "core/sched/sched.h"

struct booking;
struct entry;

enum overtime_cause {
    OVERTIME_NONE = 0,
    OVERTIME_BOOKING,
    OVERTIME_SERVICE,
    OVERTIME_MAINTENANCE,
    OVERTIME_RESERVED, /* The job has passed a reservation; see sched_overtime_passes. */
};

/* What the caller knows about a running job. All zero: it is never stopped. */
struct sched_overtime {
    bool booked;             /* The job has no --time, and started in a booking. */
    bool for_windows;        /* The job may be stopped now for the holder of a window. */
    bool for_reservation;    /* The job may be stopped now for the reservation that it passed. */
    int64_t window_stop_us;  /* `for_windows` becomes true then. It is 0 until the job is warned. */
    int64_t started_wall_us; /* Bookings are compared with it; see booking_spares. */
};

/* Returns true if the job may now be stopped for somebody else than before. */
bool sched_set_overtime(struct sched *s, uint64_t id, const struct sched_overtime *overtime);
/* What was last set. */
struct sched_overtime sched_overtime_of(const struct sched *s, uint64_t id);

/*
 * A job without --time starts although its time limit would delay a reservation if it starts in a
 * booking, or if the reservation waits for the end of a window. It then yields to that job in its
 * overtime. True if another user's job, which this one could not preempt, has reserved one of these
 * GPUs before `until_us`; unless `any`, only a reservation behind a window counts.
 */
bool sched_overtime_passes(const struct sched *s, uint64_t id, const struct placement *p,
                           int64_t until_us, bool any);
/* True if the job's QOS would let it take its resources back from `waiting` at once. */
bool overtime_could_strike_back(const struct entry *job, const struct entry *waiting);

/* When the booking ends in which the job runs. If there is none any more, when the job started. */
int64_t sched_booked_until_us(const struct sched *s, uint64_t id);
/* When a running job's overtime begins, towards windows. INT64_MAX for an unknown job. */
int64_t sched_overtime_begins_us(const struct sched *s, uint64_t id);

struct overtime_need {
    enum overtime_cause cause; /* OVERTIME_NONE: nobody needs its resources */
    int64_t from_us;
    uint32_t booking;
    char service[JOB_ACCOUNT_MAX + 1];
};
/* The first window that needs the job's GPUs, CPUs or RAM in its overtime, before `before_us`. */
struct overtime_need sched_overtime_window(const struct sched *s, uint64_t id, int64_t before_us,
                                           struct now now);

/* ---- victims.c ---- */

/*
 * Finds the jobs to stop so that this pending job starts in the booking; `longest_us` is that of
 * sched_place_in_booking. ret->count is 0 if the jobs that are leaving suffice. The caller frees
 * `ret`. False: no stop would help.
 */
bool sched_overtime_for_booking(struct sched *s, const struct inventory *inv,
                                const struct booking *b, uint64_t job_id, int64_t longest_us,
                                struct now now, struct sched_preemption *ret);

/*
 * Like sched_preempt, for the first pending job that then starts without delaying a reservation. Only
 * a job with a reservation, or a scheduled replica whose window has begun, can have victims.
 */
bool sched_overtime_for_waiting(struct sched *s, const struct inventory *inv, struct now now,
                                struct sched_preemption *ret);

#endif
