/*
 * overtime.h - warns jobs without --time that are in the way, and stops them for those who start.
 *
 * core/sched/overtime/overtime.h says when a job is in overtime. It is then stopped only
 * - for a job of a booking, a scheduled replica, or `divvy maintenance begin`. It is warned hours
 *   before, and at least minutes before if the booking or maintenance comes at short notice;
 * - for a waiting job, if its GPUs are idle, if it holds more CPUs or RAM than long jobs may, or if
 *   it has passed that job's reservation (sched_overtime_passes).
 *
 * Each warning names a time, which is saved with the job, so a restart neither repeats nor delays
 * it; only idleness is measured again. A batch job runs again, unless it was idle: it would only hold
 * the GPU for another day. No job is then stopped to give it CPUs or RAM, so there is no cycle.
 */
#ifndef DIVVY_DAEMON_QUEUE_OVERTIME_H
#define DIVVY_DAEMON_QUEUE_OVERTIME_H

#include <stdbool.h>

#include "base/clock.h"

struct daemon;
struct job;
struct reason;

/* For a job that has just been placed: must it yield to a reservation? */
bool overtime_passes_reservation(const struct job *j, bool in_booking, struct now now);
/* Issues and withdraws warnings. Call it after scheduling. */
void overtime_tick(struct daemon *d);
/* Stops jobs for those that then start. Call it at the end of a complete cycle. */
void overtime_make_room(struct daemon *d, struct now now);
/* Fills in the warnings of a running job. False: it has none. */
bool overtime_warning(const struct job *j, struct now now, struct reason *ret);

#endif
