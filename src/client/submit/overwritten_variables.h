/*
 * overwritten_variables.h - what `--env all` does to the settings of the jobs that it corrects.
 *
 * A value that a job got from its shell, as in `DATA=cifar divvy submit`, looks like any other
 * variable. If it differs between the jobs of a sweep, it was probably a setting.
 */
#ifndef DIVVY_CLIENT_SUBMIT_OVERWRITTEN_VARIABLES_H
#define DIVVY_CLIENT_SUBMIT_OVERWRITTEN_VARIABLES_H

#include "client/command/job_ids.h"

/*
 * Call it before `change` is applied to `targets`. If it has --env all, names the variables that it
 * overwrites and that differ between the targets and their sweeps, and those that a job keeps,
 * because it has named them or because the caller has no value for them.
 */
void overwritten_variables_note(struct client *c, const struct job_ids *targets,
                                const json_t *change);

#endif
