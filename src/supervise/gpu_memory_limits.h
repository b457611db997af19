/*
 * gpu_memory_limits.h - the driver holds a task to its part of a card that others share.
 *
 * Drivers from 615 on limit how much of a card's memory the processes of a cgroup have. The
 * limit is set before the first process is there, and taken away before the cgroup goes: later
 * nobody could, and the card would miss that memory until the machine is rebooted.
 *
 * The driver's library is never loaded here, where it could hang: the `limiter` of the spec is
 * run for it, which is divvyd (host/driver/memory_limit.h).
 */
#ifndef DIVVY_SUPERVISE_GPU_MEMORY_LIMITS_H
#define DIVVY_SUPERVISE_GPU_MEMORY_LIMITS_H

#include "host/cgroup/cgroup.h"
#include "host/jobdir/jobdir.h"

/*
 * Of the cgroup that a supervisor left which was killed, and that is about to be removed: by the
 * next one, if it had not written `started`, or by the service manager with the job's unit.
 */
void gpu_memory_limits_clear_old(const struct jobdir_spec *s);

/* Sets what the tasks want of it. True: they may be there, and have to be cleared. */
bool gpu_memory_limits_set(const struct jobdir_spec *s, const struct cgroup *c,
                           struct jobdir_started *ret);

/* Nothing of the job lives. Negative, and said: some may be left, and the cgroup has to stay. */
int gpu_memory_limits_clear(const struct jobdir_spec *s, const struct cgroup *c);

#endif
