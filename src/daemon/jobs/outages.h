/*
 * outages.h - keeps one user's hung directory from holding GPUs, job after job. For start_retries.c.
 *
 * After a slow failure to start, the owner's jobs wait, and one at a time probes. A directory that
 * has hung is left alone for a while, so the others get their turn, and a start frees its directory.
 *
 * A job's directory is the combination of its working directory and the places of its logs. Container
 * jobs have an outage of their own, since it may be Docker that hangs. Replicas never wait, and
 * neither does `divvy run`. Nothing is stored: after a restart of divvyd, the next try finds out.
 *
 * This module only keeps the state. If a function returns true, the caller asks outages_delay again
 * for each of the owner's pending jobs.
 */
#ifndef DIVVY_DAEMON_JOBS_OUTAGES_H
#define DIVVY_DAEMON_JOBS_OUTAGES_H

#include <sys/types.h>

#include "core/job/reason.h"

struct daemon;
struct job;
struct jobs;

/* Call when the job's try has failed after `took_us`, while it still has its attempt. */
bool outages_on_failed_try(const struct job *j, int64_t took_us);
/* Call when the job was placed, has started, has ended or has returned to the queue. */
bool outages_on_state_change(const struct job *j);
/* Forgets the user's outage, if there is one. */
bool outages_end(struct daemon *d, uid_t uid);
/* Makes every wait for a time end now; outages_take_due then returns its user. */
void outages_make_due(struct daemon *d);
/* Returns true and the next user for whom a wait is over. */
bool outages_take_due(struct daemon *d, uid_t *ret);

/* True if the pending job must wait for the probe, or for its directory's turn. */
bool outages_delay(const struct job *j);
/* True if the latest try in the job's directory has hung. */
bool outages_directory_hangs(const struct job *j);
/* The reason of a job that outages_delay has delayed. */
struct reason_clause outages_clause(const struct job *j);

void outages_done(struct jobs *all);

#endif
