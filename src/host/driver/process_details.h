/*
 * process_details.h - identity and utilization of the processes that NVML lists.
 *
 * Many drivers report the PIDs of the host. In a container such a PID names no process, or an
 * unrelated one. A process that cannot be confirmed is left unresolved: it has no name, user or
 * start time, so it is never attributed, charged or signalled.
 */
#ifndef DIVVY_HOST_DRIVER_PROCESS_DETAILS_H
#define DIVVY_HOST_DRIVER_PROCESS_DETAILS_H

#include "host/driver/nvml_library.h"
#include "core/gpu/gpu.h"

/* Clears the identity of each process of `c` whose PID does not name a local GPU client. */
void processes_verify(struct gpu *c);

/* Adds each process's utilization, if the GPU is under load and has several processes. */
void processes_add_load(const struct library *lib, nvmlDevice_t dev, struct gpu *c);

#endif
