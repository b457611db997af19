/* trace_request.h - reads what a job requested from a row of a table. Internal to core/replay. */
#ifndef DIVVY_CORE_REPLAY_TRACE_REQUEST_H
#define DIVVY_CORE_REPLAY_TRACE_REQUEST_H

#include "core/replay/trace.h"
#include "core/replay/trace_columns.h"

/*
 * Sets the GPU request, the CPUs and the memory of `job`. Returns 1 if the request rests on an
 * assumed size of Slurm's shards or MPS units, otherwise 0, or -EINVAL with the file and line.
 */
int trace_read_request(const struct columns *c, struct trace_job *job, struct err *e);

#endif
