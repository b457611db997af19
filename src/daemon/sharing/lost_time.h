/*
 * lost_time.h - adds the time that a batch share loses to its neighbors to its time limit.
 *
 * The rules are in core/job/share_time.h. A job with a bound_us (jobs/share_bound.h) is sampled from
 * the latest snapshot. Its limit_us and extended_us grow up to that bound, or to the first time window
 * that needs its resources. A note says when the growth begins, and when it can go no further.
 *
 * Only the limit is stored. After a restart, all that was added counts as lost. So does the time
 * without divvyd, if the job had lost any before; otherwise the first sample stands for that time.
 */
#ifndef DIVVY_DAEMON_SHARING_LOST_TIME_H
#define DIVVY_DAEMON_SHARING_LOST_TIME_H

struct daemon;

/* Call it after jobs_load. */
void lost_time_load(struct daemon *d);
/* Call it after scheduling, which sets the time windows. Needs no wakeup of its own. */
void lost_time_tick(struct daemon *d);

#endif
