/*
 * drop_caches.h - empties the scheduler's caches, which must change none of its decisions.
 *
 * core/sched/internal.h lists the caches. A new one belongs in drop_caches.c too.
 *
 * Only the marks of the jobs that this cycle has tried remain. They define the cycle: a job that was
 * refused gets its next try when the cycle restarts.
 */
#ifndef DIVVY_TESTS_MODEL_DROP_CACHES_H
#define DIVVY_TESTS_MODEL_DROP_CACHES_H

struct sched;

/* Call it between the scheduler's public functions. */
void drop_caches(struct sched *s);
/* Drops only the failed placements, which is also allowed in the middle of a decision. */
void drop_cached_refusals(struct sched *s);

#endif
