/*
 * oom_rerun.h - the rerun on a whole GPU of a job that chose the size of its share.
 *
 * A program cannot see a cooperative share, so it can run out of memory although its data fits.
 * With oom_rerun, a batch job that does so in its first minutes gets the rerun of --gpu-mem auto.
 *
 * The job's recorded request stays; job_effective_request gives the scheduler a whole GPU instead.
 * The state is stored as that of auto_sizing.h is: auto_rerun is set, and gpu_estimate.peak_mib is
 * the least size of that GPU.
 *
 * Unlike the rerun of --gpu-mem auto, this one waits its turn among its owner's jobs.
 */
#ifndef DIVVY_DAEMON_ATTEMPTS_OOM_RERUN_H
#define DIVVY_DAEMON_ATTEMPTS_OOM_RERUN_H

#include "daemon/jobs/jobs.h"

/*
 * Call for an attempt that is about to be cleared, after its faults have been classified. If it
 * returns true, `why` has the cause; requeue the job, and add it to the scheduler again.
 */
bool oom_rerun_on_exit(struct job *j, struct reason *why);

/* For a job that does not run again: if it ran out of its share, notes the command that reruns it. */
void oom_rerun_advise(const struct job *j);

#endif
