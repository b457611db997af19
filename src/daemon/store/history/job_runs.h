/*
 * job_runs.h - how often the program of a job has started.
 *
 * A run is an attempt that has started. An attempt whose slice could not be created is none. What
 * cannot be read counts as no run.
 */
#ifndef DIVVY_DAEMON_STORE_HISTORY_JOB_RUNS_H
#define DIVVY_DAEMON_STORE_HISTORY_JOB_RUNS_H

#include "core/job/job.h"
#include "daemon/store/store.h"

/* Counts the runs of job `id` and of the reruns that have taken its place. */
uint32_t store_count_runs(struct store *s, uint64_t id);
/* True if the job or task from which `copy` was resubmitted has had a run. */
bool store_original_has_run(struct store *s, const struct job_attrs *copy);

#endif
