/*
 * prospect.h - whether the ends of other jobs can let a job start. Private to core/sched.
 *
 * A job has no prospect if it needs a GPU that has failed, or resources that a replica, a lease or
 * a time window keeps without an end. No room is kept for such a job (first_job.h).
 */
#ifndef DIVVY_CORE_SCHED_LIMITS_PROSPECT_H
#define DIVVY_CORE_SCHED_LIMITS_PROSPECT_H

#include "core/sched/limit_counter.h"

/* True if the server can run the pending job once all jobs have ended. Needs fit_query_refresh. */
bool prospect_of_start(struct sched *s, const struct inventory *inv, struct entry *e,
                       struct now now);
/* Call it when a limit refuses that placement. If it always would, the group has no prospect. */
void prospect_note_refusal(struct sched *s, struct job_group *g, const struct placement *p);

#endif
