/*
 * trace_request.h - reads what a job requested from a row of a table. Internal to core/replay.
 *
 * If the map gives gpu_compute a unit, a value above 1 is a number of GPUs, and is rounded up.
 */
#ifndef DIVVY_CORE_REPLAY_TRACE_REQUEST_H
#define DIVVY_CORE_REPLAY_TRACE_REQUEST_H

#include "core/replay/trace.h"
#include "core/replay/trace_columns.h"

/*
 * Sets the GPU request, the CPUs, the memory and the nice value of `job`, and adds to the row's
 * notes. Fails with -EINVAL and the file and line.
 */
int trace_read_request(struct columns *c, struct trace_job *job, struct err *e);

#endif
