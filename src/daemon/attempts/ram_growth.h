/*
 * ram_growth.h - follows the RAM use of jobs whose default RAM limit is soft.
 *
 * The use goes to the scheduler before it decides anything (core/sched/node/ram_growth.h). When a
 * job exceeds its limit, its reservation grows if it can, and a note says whether it did. The
 * note is replaced only when that changes, or the reservation has doubled.
 *
 * A replica never ends, so its reservation also shrinks with its use, down to its default.
 *
 * The reservation is kept in the job directory (host/jobdir/ram_file.h), so it survives a restart
 * of divvyd, and the next attempt starts without it. Nothing here stops a job: the supervisor does
 * that, when the host is short of RAM (host/cgroup/soft_memory.h).
 *
 * A job costs at most one read of memory.stat per task and second, and no wakeup.
 *
 * A reservation grows to the use plus 10%, rounded up to a GiB, or at least to the use. In a
 * private instance it always grows, because no other user has a claim.
 */
#ifndef DIVVY_DAEMON_ATTEMPTS_RAM_GROWTH_H
#define DIVVY_DAEMON_ATTEMPTS_RAM_GROWTH_H

struct daemon;

/* Restores the reservations that have grown. Call it after jobs_load. */
void ram_growth_load(struct daemon *d);
/* Call it before scheduling. */
void ram_growth_tick(struct daemon *d);

#endif
