/*
 * json.h - what squeue, sinfo and sacct write with --json.
 *
 * Keys and types are those of Slurm 22.05 (its API v0.0.38), every one of them, since programs
 * take them for granted: what one machine does not have is there as Slurm's nothing, which is "",
 * 0 or null by key. A number that is not known is null.
 *
 *     json_t *answer = slurm_json_envelope(SLURM_JSON_JOBS);   {"meta": …, "errors": [], "jobs": []}
 *     json_t *one = slurm_json_job(&row);                    for that last list
 *
 * Pure.
 */
#ifndef DIVVY_SLURM_FORMAT_JSON_H
#define DIVVY_SLURM_FORMAT_JSON_H

#include <jansson.h>

#include "slurm/format/columns.h"

enum slurm_json { SLURM_JSON_JOBS, SLURM_JSON_NODES, SLURM_JSON_ACCOUNTS };

/* What is around a list, which is empty and the last of it. */
json_t *slurm_json_envelope(enum slurm_json what);

/* A job of squeue's. */
json_t *slurm_json_job(const struct slurm_job *row);
/* One of sacct's; with its script as a step, where it has begun and `steps` are wanted. */
json_t *slurm_json_sacct_job(const struct slurm_job *row, bool steps);
/* The machine, for sinfo. */
json_t *slurm_json_node(const struct slurm_node *n);

#endif
