/*
 * shim_injection.h - makes a task on the host load the CUDA shim in place of the driver's libraries.
 *
 * The task gets a mount namespace in which the proxies cover the driver's files, so neither its
 * environment nor the way it loads them matters. The host's mounts still propagate into the
 * namespace, and none propagates out. Each process that the supervisor starts, including srun steps
 * and `divvy attach` commands, makes its own.
 *
 * Where that is not possible, the proxies come first in LD_LIBRARY_PATH instead. That is the case
 * without CAP_SYS_ADMIN, and if an automounter's mounts would not reach the namespace.
 *
 * Containers get bind mounts from their runtime instead (container/podman_apptainer.h).
 * There, the proxies replace the spec's `binds` of libcuda and NVML.
 */
#ifndef DIVVY_SUPERVISE_SHIM_INJECTION_H
#define DIVVY_SUPERVISE_SHIM_INJECTION_H

#include "host/jobdir/jobdir.h"

/*
 * Call in the task's process, before it gives up its privileges. May change `env`. On failure the
 * task must not run.
 */
int shim_inject(const struct jobdir_shim *shim, char ***env, struct err *e);

/* True if the text of /proc/PID/mountinfo has an autofs mount that does not propagate. Pure. */
bool shim_mountinfo_has_private_autofs(const char *mountinfo);

/* Puts `directory` first in the LD_LIBRARY_PATH of `env`. Pure. */
void shim_prepend_search_path(char ***env, const char *directory);

#endif
