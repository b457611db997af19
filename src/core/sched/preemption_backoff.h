/*
 * preemption_backoff.h - keeps a stream of short jobs from reloading one job again and again.
 *
 * A job that is preempted twice within 30 minutes restarts after five minutes in which no job that
 * may preempt it has started or ended. It is then protected from preemption for 30 minutes.
 *
 * The wait lasts at most 30 minutes, and never costs the job its place: it ends when a job that
 * could not preempt it would leave it no room beyond the wait. A job with a deadline does not wait,
 * nor does one that can start in a booking, or one that only fair-share has preempted, which owes
 * it any GPU that becomes free. The protection holds neither against a higher tier than that of
 * either preemptor, nor against a replica, whose clients cannot wait that long.
 *
 *     if (sched_preempt(s, inv, now, &p)) {
 *         sched_record_preemption(s, &p, now.boot_us);
 *         …stop p.victims…
 *     }
 *
 * The records are kept by job ID, so they outlast sched_remove and sched_add within one cycle.
 */
#ifndef DIVVY_CORE_SCHED_PREEMPTION_BACKOFF_H
#define DIVVY_CORE_SCHED_PREEMPTION_BACKOFF_H

#include <jansson.h>

#include "base/map.h"
#include "core/sched/sched.h"

#define PREEMPTION_REPEAT_US (30 * CLOCK_MINUTE)
#define PREEMPTION_QUIET_US (5 * CLOCK_MINUTE)
#define PREEMPTION_WAIT_MAX_US (30 * CLOCK_MINUTE)
#define PREEMPTION_PROTECTED_US (30 * CLOCK_MINUTE)

/* Call it once the victims are certain to be stopped, and before any of them is requeued. */
void sched_record_preemption(struct sched *s, const struct sched_preemption *p, int64_t now_us);

/* Increases whenever the result of sched_save_preemptions may change; 0 in a new scheduler. */
uint64_t sched_preemptions_serial(const struct sched *s);
/* An array with times of this boot. New reference. */
json_t *sched_save_preemptions(const struct sched *s);
/* Call it before any job is added. Skips what it cannot read. */
void sched_restore_preemptions(struct sched *s, json_t *list, int64_t now_us);

/* ---- private to core/sched ---- */

struct entry;

struct preemption_records {
    struct map by_job;
    uint64_t serial;
    int64_t now_us; /* of the last cycle */
};
void preemption_records_done(struct preemption_records *records);

/* Begins a cycle, and forgets the records that can have no more effect. */
void backoff_advance(struct sched *s, int64_t now_us);
/* Until when a job that is not running waits; 0: it does not. */
int64_t backoff_until_us(const struct sched *s, const struct entry *e);
/* Called when a job has started, and while it ends. */
void backoff_on_start(struct sched *s, const struct entry *e);
void backoff_on_end(struct sched *s, const struct entry *e, int64_t at_us);
/* Ends the wait of the jobs whose place this start could take. True if there are any. */
bool backoff_end_before(struct sched *s, const struct inventory *inv,
                        const struct sched_decision *d);
/* Until when running job `v` is protected from `e`; 0: it is not. */
int64_t backoff_protected_until_us(const struct sched *s, const struct entry *v,
                                   const struct entry *e);
/* When the next protection ends; INT64_MAX: there is none. */
int64_t backoff_wake_us(const struct sched *s);
/* Names the protected job that `e` would otherwise preempt. Requires fairshare_rank. */
void backoff_explain_protection(struct sched *s, const struct inventory *inv, const struct entry *e,
                                struct now now, struct reason *r);
/* For a job with `backs_off`. */
void backoff_explain(const struct sched *s, const struct entry *e, struct now now,
                     struct sched_explanation *x);

#endif
