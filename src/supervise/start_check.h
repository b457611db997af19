/*
 * start_check.h - finds out, before `started` is written, whether the host lets a batch job start.
 *
 * divvyd takes `started` for a run: it notifies, charges and releases dependent jobs. A batch job
 * therefore has none until its tasks have entered their directory. It is tried again later if that
 * hangs, and after an error of the host if jobdir_spec.may_wait is set.
 */
#ifndef DIVVY_SUPERVISE_START_CHECK_H
#define DIVVY_SUPERVISE_START_CHECK_H

#include "supervise/attempt.h"

/* False for `divvy run` and replicas, which count as started while their directory hangs. */
bool start_check_applies(const struct jobdir_spec *s);

/* A job that has run waits after every failure to start, so that its owner can repair the cause. */
static inline bool start_check_may_be_repaired(const struct jobdir_spec *s)
{
    return s->may_wait && s->job.has_run;
}

/*
 * Fails a job whose directory is in a snapshot, where it would miss its data and leave its results.
 * Stored jobs of --snapshot have such a directory.
 */
int start_check_outside_snapshot(const struct job_spec *job, struct err *e);

/* Each of the following waits for at most TASK_SETUP_US. A failure sets a->later or a->stop. */

/*
 * Tries the directory in a child outside the job. A task that hung there might be impossible to kill,
 * and would keep the job's GPUs. The child is spared if the claim of the output does the same early
 * enough.
 */
int start_check_directory(struct attempt *a, struct err *e);
/* Claims the default names of the output (output_claim). `s` is a->spec. */
int start_check_claim_outputs(struct attempt *a, struct jobdir_spec *s, struct err *e);
/* Waits for the setup of the spawned tasks. */
int start_check_tasks(struct attempt *a, struct err *e);

#endif
