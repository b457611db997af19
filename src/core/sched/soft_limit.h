/*
 * soft_limit.h - inside sched/: what nobody else can use is lent.
 *
 * Each user of the server may have a part of the cards, in percent
 * (compute_part_ppm of the limits of each user; one card at least). It counts only
 * while somebody else waits who is within his own part:
 *   - whoever would be over his part starts after all others that can start now, and
 *     only where that delays nobody who has a reservation;
 *   - he has no reservation meanwhile;
 *   - nobody is refused and nobody is stopped for it.
 * Who has nothing runs one job whatever it asks for, so no job waits for ever on its
 * size. Where all who wait are over their parts, the parts decide nothing.
 *
 * A cycle goes twice through the line: first without those who are over, and when
 * nobody else can start, with them (`open`).
 */
#ifndef DIVVY_CORE_SCHED_SOFT_LIMIT_H
#define DIVVY_CORE_SCHED_SOFT_LIMIT_H

#include "core/sched/limit_counter.h"

struct soft_limit {
    uint64_t max_ppm; /* a user's part of the cards there are; 0: not limited so */
    const struct limit_counter
        *waits[2];          /* of two users with a job that waits within their parts */
    bool looked;            /* `waits` is that of now */
    bool long_jobs_current; /* long_jobs_update has run since the last change */
    bool open;              /* nobody else can start now: they may */
};

/* Somebody came, went, started or ended. */
void soft_limit_invalidate(struct sched *s);
/* Measures the part by the cards that take jobs; calls long_jobs_update. */
void soft_limit_refresh(struct sched *s, const struct inventory *inv);
/* Would one more job of this shape be over its user's part, while somebody else waits? */
bool soft_limit_exceeded(struct sched *s, const struct inventory *inv, const struct job_group *sh,
                         struct limit_excess *ret_over);
/* The same, unless nobody else can start in this cycle. */
bool soft_limit_defers(struct sched *s, const struct inventory *inv, const struct job_group *sh);
/* All others were tried: true once in a cycle, where that lets anybody else try. */
bool soft_limit_relax(struct sched *s);
#endif
