/*
 * start_retry.h - which failures to start are the host's, and when a job is tried again. Pure.
 *
 * A job whose directory, disk or devices are unavailable has not run, so it stays pending. Each
 * interval is as long as the fault has lasted, which doubles it until it reaches a maximum. After
 * a day, the failure is the job's result.
 *
 *     if (!start_retry_expired(first_us, now_us))
 *         next_us = start_retry_next_us(first_us, now_us, took_us, owners_jobs);
 *
 * Times are on the wall clock, because the first failure is remembered across reboots.
 */
#ifndef DIVVY_CORE_JOB_START_START_RETRY_H
#define DIVVY_CORE_JOB_START_START_RETRY_H

#include "core/job/job.h"

#define START_RETRY_MIN_US (5 * CLOCK_SECOND)
#define START_RETRY_MAX_US (10 * CLOCK_MINUTE)
#define START_RETRY_PATIENCE_US CLOCK_DAY
/* One user's jobs are tried at about this pace, however many of them wait. */
#define START_RETRY_SPACING_US CLOCK_SECOND
/* Slow tries, as on a hung mount, are this many times their length apart, since they hold GPUs. */
#define START_RETRY_SLOW_SPACING 5

/*
 * True if this errno, from entering a directory or opening a file for writing, means that its file
 * system is away, broken or full. A missing permission or an unusable name does not pass by waiting.
 */
bool start_retry_is_host_error(int code);

/* Whether the job waits for its directory, output and device nodes instead of failing. */
bool start_retry_applies(const struct job_attrs *job, int64_t now_us);

/* True if the host has had its time since the first failure; `first_us` 0: there was none. */
bool start_retry_expired(int64_t first_us, int64_t now_us);

/*
 * When to try again after a try that took `took_us` and failed at `now_us`. `waiting` counts the
 * owner's jobs in this state.
 */
int64_t start_retry_next_us(int64_t first_us, int64_t now_us, int64_t took_us, uint32_t waiting);

#endif
