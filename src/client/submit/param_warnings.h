/*
 * param_warnings.h - finds sweeps that would run with other values than were meant.
 *
 * Each finding is only a warning, because the command may be right as it is. No I/O.
 */
#ifndef DIVVY_CLIENT_SUBMIT_PARAM_WARNINGS_H
#define DIVVY_CLIENT_SUBMIT_PARAM_WARNINGS_H

#include "core/job/job.h"

/*
 * Appends to a string vector: parameters that no argument uses, doubtful values, and placeholders
 * that stay as they are. `env` is the value of --env, or NULL.
 */
void param_warnings_find(const struct job_spec *s, const char *env, char ***warnings);

#endif
