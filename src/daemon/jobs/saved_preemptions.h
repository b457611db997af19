/*
 * saved_preemptions.h - stores the scheduler's records of recent preemptions
 * (core/sched/preemption_backoff.h), so that a restart or a reload changes no wait or protection.
 * They end with a reboot, like the jobs that they were made for.
 */
#ifndef DIVVY_DAEMON_JOBS_SAVED_PREEMPTIONS_H
#define DIVVY_DAEMON_JOBS_SAVED_PREEMPTIONS_H

struct daemon;

/* Call it on a new scheduler, before the jobs are loaded. */
void saved_preemptions_restore(struct daemon *d);
/* Call it after each cycle. It writes only after a change. */
void saved_preemptions_update(struct daemon *d);

#endif
