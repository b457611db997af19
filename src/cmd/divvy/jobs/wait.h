/* wait.h - waits for jobs as `divvy wait` does, for other subcommands. */
#ifndef DIVVY_CMD_DIVVY_JOBS_WAIT_H
#define DIVVY_CMD_DIVVY_JOBS_WAIT_H

#include "client/command/job_ids.h"

/*
 * Waits for `jobs`, which are resolved or stand for sweeps, and reports their failures on standard
 * error. Returns the status of the first failure.
 *
 * It names ten unsuccessful jobs, and quotes up to ten different errors, each once. For a sweep, it
 * also waits for reruns that are submitted meanwhile. A job that cannot start, or a sweep that
 * --max-failures holds, is reported and still awaited.
 */
int wait_for_jobs(const struct session *s, struct client *c, const struct job_ids *jobs);

#endif
