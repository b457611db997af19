/*
 * gpu_memory_limits.h - driver-enforced memory limits for tasks on shared GPUs.
 *
 * Drivers from R615 can limit the GPU memory of a cgroup. The limit is set before the first process
 * starts and removed before the cgroup is. After that it could not be removed, and the memory would
 * be unavailable until a reboot.
 *
 * The supervisor never loads NVML, which could hang. It runs the spec's `limiter`, which is divvyd
 * (host/driver/memory_limit.h).
 */
#ifndef DIVVY_SUPERVISE_GPU_MEMORY_LIMITS_H
#define DIVVY_SUPERVISE_GPU_MEMORY_LIMITS_H

#include "host/cgroup/cgroup.h"
#include "host/jobdir/jobdir.h"

/*
 * Clears the limits of a cgroup left by a killed supervisor. Call it before that cgroup is removed,
 * whether by the next supervisor or by the service manager with the job's unit.
 */
void gpu_memory_limits_clear_old(const struct jobdir_spec *s);

/* Sets the tasks' limits. Returns true if any may now be set and must be cleared later. */
bool gpu_memory_limits_set(const struct jobdir_spec *s, const struct cgroup *c,
                           struct jobdir_started *ret);

/* Clears them after all processes have exited. On failure, which is logged, keep the cgroup. */
int gpu_memory_limits_clear(const struct jobdir_spec *s, const struct cgroup *c);

#endif
