/*
 * gpu_env.h - the environment variables that tell CUDA programs which GPUs, and how much of
 * their memory, a task has.
 *
 * CUDA_VISIBLE_DEVICES holds UUIDs or indexes. Behind a device filter CUDA finds only the task's
 * GPUs, so they count from 0; without one they keep their position on the machine. Wherever an
 * index could select another job's GPU, the task gets UUIDs.
 *
 * A share that neither the driver nor the shim limits sees the whole GPU, so frameworks that
 * preallocate a fraction of it are given a fraction that fits the share, unless the user has set one.
 *
 * That fraction is three quarters of the share, and less below 2 GiB, since CUDA itself needs
 * memory. JAX gets none if preallocation is off, because its pool then grows by doubling.
 */
#ifndef DIVVY_DAEMON_ATTEMPTS_GPU_ENV_H
#define DIVVY_DAEMON_ATTEMPTS_GPU_ENV_H

#include "base/strv.h"
#include "host/jobdir/jobdir.h"

struct daemon;

/*
 * Once per attempt, after s->device_filter and s->place are set: resolves s->job.bind, and removes
 * from the job's environment what was meant for the job that submitted it. Also sets up
 * host/jobdir/pytorch_hook.h.
 */
void gpu_env_prepare(const struct daemon *d, struct jobdir_spec *s);

/* Appends the variables of a task that holds `parts`. `env` as in strv_add. */
void gpu_env_add(const struct daemon *d, const struct jobdir_spec *s,
                 const struct allocation *parts, size_t count, char ***env);

/*
 * For a replica: completes each argument such as --option={mem_fraction} on a cooperative share.
 * Elsewhere the server sees only its own memory, so the argument is removed.
 */
void gpu_env_size_server(const struct daemon *d, struct jobdir_spec *s);

/* Advice for a command that preallocates and can only be limited by an option; NULL: none. */
const char *gpu_env_advice(const struct daemon *d, const struct job_spec *job);

#endif
