/*
 * purged_dependency.h - decides dependencies on jobs that slurmctld has forgotten.
 *
 * MinJobAge after the end of a job, only slurmdbd has its result. Depending on its release, Slurm
 * then refuses afterok and afternotok for the job, or takes them as met whatever the result.
 * If job 41 completed yesterday and job 42 runs:
 *
 *     slurm_dependency_resolve("afterok:41:42", &left, e);      // "afterok:42"
 */
#ifndef DIVVY_SLURM_CLIENT_PURGED_DEPENDENCY_H
#define DIVVY_SLURM_CLIENT_PURGED_DEPENDENCY_H

#include "base/err.h"

/*
 * Stores the part of `dependency` (may be NULL) that is left for Slurm in *ret, or NULL if it is met.
 * The caller frees it. Blocks. -EINVAL: it can never be met, or names an unknown job.
 * -EAGAIN: slurmdbd lags. Otherwise fails like slurm_jobs_get.
 */
int slurm_dependency_resolve(const char *dependency, char **ret, struct err *e);

#endif
