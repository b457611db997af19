/*
 * update_command.h - translates `divvy change` into the settings of `scontrol update`.
 *
 * A change is a JSON object with the keys of a submission (core/proto/job_change.h):
 *
 *     {"limit_us": 7200000000, "name": "wide"}      TimeLimit=120 JobName=wide
 *
 * No I/O.
 */
#ifndef DIVVY_SLURM_CLIENT_UPDATE_COMMAND_H
#define DIVVY_SLURM_CLIENT_UPDATE_COMMAND_H

#include "core/proto/job_change.h"

/* -EINVAL, with the option's name, unless Slurm can change it or, if `cleared`, remove it. */
int slurm_update_check_option(const char *name, bool cleared, struct err *e);

/* Stores the new values in `ret`, which the caller releases even after a failure. -EINVAL. */
int slurm_update_read(json_t *change, struct job_spec *ret, struct err *e);

/* Appends the settings to *argv, except for the GPU request and the dependency, which need I/O. */
void slurm_update_add_settings(char ***argv, const json_t *change, const struct job_spec *values);

#endif
