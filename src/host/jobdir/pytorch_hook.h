/*
 * pytorch_hook.h - puts pytorch_hook.py into the Python programs of a job.
 *
 * PyTorch keeps freed memory until an allocation fails, so on a GPU that it sees whole, its cache
 * outgrows any share. Under soft_defaults, a share without the shim gets the hook to trim that
 * cache, and a job with --gpu-mem auto gets it to report its peaks. Services and --container jobs
 * do not, and DIVVY_PYTORCH_HOOK=off in the environment of the job or of divvyd turns it off.
 *
 * The directory RUN/jobs/ID.ATTEMPT.python comes first in the job's PYTHONPATH. It belongs to
 * divvyd's user, so the job can only write to `trim` and `peaks`:
 *
 *     sitecustomize.py  a copy of the hook, so an upgrade does not affect a running job
 *     trim              if the cache is to be trimmed; the first process to append tells the user
 *     peaks             with auto; see core/efficiency/pytorch_peaks.h
 *     path-was-empty    if the job had no PYTHONPATH of its own
 */
#ifndef DIVVY_HOST_JOBDIR_PYTORCH_HOOK_H
#define DIVVY_HOST_JOBDIR_PYTORCH_HOOK_H

#include "host/jobdir/jobdir.h"

/* Removes the hook of the job that submitted this one from PYTHONPATH. */
void pytorch_hook_drop_inherited(char ***env);

/*
 * If the attempt gets the hook, creates its directory in `parent` (RUN/jobs), and adds that to
 * s->job.env. Call it before jobdir_create in `jobs`. On failure the environment is unchanged.
 */
int pytorch_hook_add(const char *parent, const char *jobs, struct jobdir_spec *s, struct err *e);

/* Reads up to `size` bytes of `peaks`, which may hold anything. Returns 0 if it cannot be read. */
size_t pytorch_hook_read_peaks(const char *parent, uint64_t job_id, uint32_t attempt, char *buffer,
                               size_t size);

/* Removes the directory, if there is one. */
void pytorch_hook_remove(const char *parent, uint64_t job_id, uint32_t attempt);

#endif
