/*
 * json.h - the --json output of squeue, sinfo and sacct.
 *
 * All keys of Slurm 22.05 (API v0.0.38) are present with the same types, because programs rely on
 * them. A key without meaning on a single node has Slurm's empty value: "", 0 or null, depending on
 * the key. An unknown number is null.
 *
 *     json_t *doc = slurm_json_envelope(SLURM_JSON_JOBS); // {"meta": …, "errors": [], "jobs": []}
 *     json_t *one = slurm_json_job(&row);                 // an element of "jobs"
 *
 * No I/O.
 */
#ifndef DIVVY_SLURM_FORMAT_JSON_H
#define DIVVY_SLURM_FORMAT_JSON_H

#include <jansson.h>

#include "slurm/format/columns.h"

enum slurm_json { SLURM_JSON_JOBS, SLURM_JSON_NODES, SLURM_JSON_ACCOUNTS };

/* The top-level object. Its last member is the list of results, initially empty. */
json_t *slurm_json_envelope(enum slurm_json what);

/* A job for squeue. */
json_t *slurm_json_job(const struct slurm_job *row);
/* A job for sacct. With `steps`, a job that has started includes its batch step. */
json_t *slurm_json_sacct_job(const struct slurm_job *row, bool steps);
/* The node, for sinfo. */
json_t *slurm_json_node(const struct slurm_node *n);

#endif
