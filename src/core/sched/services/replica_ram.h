/*
 * replica_ram.h - replicas whose RAM keeps a job waiting.
 *
 * A replica does not end, so waiting for its RAM does not help, and somebody has to be told. It
 * keeps a job waiting if the job would fit without the RAM that replicas use beyond their defaults,
 * or could not fit before a replica has ended. The one that has grown most is named. This only
 * explains: it changes no decision, and stops nothing.
 */
#ifndef DIVVY_CORE_SCHED_SERVICES_REPLICA_RAM_H
#define DIVVY_CORE_SCHED_SERVICES_REPLICA_RAM_H

#include "core/sched/sched.h"

/* Adds REASON_REPLICA_RAM to the reason of a job that waits for RAM, if there is such a replica. */
void replica_ram_explain(const struct sched *s, struct reason *why);

/*
 * Returns a pending job whose reason names the replica with this job ID, or 0. It costs a pass over
 * the distinct requests and, only while RAM is short for them, a few calls of sched_explain.
 */
uint64_t sched_job_waiting_for_ram_of(struct sched *s, const struct inventory *inv,
                                      uint64_t replica_id, struct now now);

#endif
