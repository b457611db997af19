/*
 * retry_delay.h - how long a retry waits after runs that failed within moments. Pure.
 *
 * A bug fails every run, and would use up all retries before anybody can correct it. The first retry
 * starts at once. Each further quick failure in a row doubles the delay, from a second to ten minutes.
 */
#ifndef DIVVY_CORE_JOB_START_RETRY_DELAY_H
#define DIVVY_CORE_JOB_START_RETRY_DELAY_H

#include "core/job/job.h"

#define RETRY_QUICK_RUN_US CLOCK_MINUTE

/* The count of quick failures in a row, after a run with this result and length. */
uint32_t retry_count_quick_failures(uint32_t before, enum job_state verdict, int64_t run_us);
int64_t retry_delay_us(uint32_t quick_failures);

#endif
