/*
 * start_checks.h - whether a job can start now, and what a cycle remembers if it cannot. Private to
 * core/sched.
 */
#ifndef DIVVY_CORE_SCHED_PASSES_START_CHECKS_H
#define DIVVY_CORE_SCHED_PASSES_START_CHECKS_H

#include "core/sched/internal.h"

/*
 * True if the cycle must restart because a reservation was dropped. A few restarts are normal. The
 * bound defers the rest to the next cycle, because a late start is better than a daemon that hangs.
 */
bool pass_must_restart(struct sched *s);
/* True if a restart will follow. Until then no job starts, because one ahead of it may fit now. */
bool pass_is_outdated(const struct sched *s);
/* Grows with each start and each reservation. */
size_t pass_commitments(const struct sched *s);
/*
 * A start or a reservation can move a job to GPUs that need fewer CPUs, or open a GPU to long jobs.
 * If one follows such a refusal, the cycle restarts once nothing else can start.
 */
void pass_refuse_provisionally(struct sched *s);
/* Places the job for a time limit of that level, as fit_query_place does. */
enum place_verdict pass_place_job(struct sched *s, const struct inventory *inv, struct entry *e,
                                  size_t level, bool with_bans, struct now now,
                                  struct sched_decision *d);
/* True if the query fits now with a time limit of that level. */
bool pass_fits(struct sched *s, const struct inventory *inv, struct fit_query *q, size_t level,
               bool with_bans, struct now now);
/* Returns how long from now the node can meet the job's needs at `p` (NULL: its minimum needs). */
int64_t pass_node_runtime_us(struct sched *s, const struct inventory *inv, struct fit_query *q,
                             const struct placement *p, struct node_view v, struct now now);
/*
 * Records that the query cannot start with `limit_us`, and which shorter limits can. Returns false
 * if there was room but using it would switch the MIG mode of reserved GPUs; that result does not
 * carry over to other queries.
 */
bool pass_record_result(struct sched *s, const struct inventory *inv, struct fit_query *q,
                        size_t level, int64_t limit_us, struct now now);
/* True if a start at `p` exceeds no limit, and leaves room for the first job of each. */
bool pass_is_within_limits(struct sched *s, const struct inventory *inv, const struct entry *e,
                           const struct placement *p, struct now now);
/* True if the limits refuse this placement. The group is then skipped for this cycle. */
bool pass_exceeds_limit(struct sched *s, const struct inventory *inv, struct entry *e,
                        struct now now, struct sched_decision *d);

#endif
