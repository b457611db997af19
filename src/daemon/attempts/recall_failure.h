/*
 * recall_failure.h - the end of a borrower that fails because its memory was taken back.
 *
 * divvyd cannot see a refused allocation. It attributes any failure to the recall from the warning
 * until shortly after the ceiling has come down (`at_risk_until_boot_us` in a share's record).
 * So it does with an early failure of a later attempt, to which other jobs left too little room.
 *
 * A job that has borrowed is also at risk for a minute after a start has lowered its ceiling to
 * less than twice its peak. The factor allows for short peaks, which the readings miss.
 *
 * A later attempt fails early if it does so within ten minutes, while other jobs leave it less than
 * twice its earlier peak and less than its maximum.
 */
#ifndef DIVVY_DAEMON_ATTEMPTS_RECALL_FAILURE_H
#define DIVVY_DAEMON_ATTEMPTS_RECALL_FAILURE_H

#include "core/job/reason.h"

struct job;

/*
 * As faults_classify_exit. Makes such an attempt `preempted`, and requeues it if it may be. Returns
 * false if no recall explains the exit.
 */
bool recall_classify_exit(struct job *j, struct reason *why);

/*
 * Delays a pending job that was requeued for such a failure; otherwise does nothing. The first
 * restart is immediate, because the program may adapt to less memory. Then the delay doubles from
 * one minute. It is derived from stored data, so a new divvyd continues it.
 */
void recall_delay_restart(const struct job *j);

/* Before an attempt is released: ends the delays of the jobs that failed for lack of its memory. */
void recall_end_delays(const struct job *claimant);

#endif
