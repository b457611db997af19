/*
 * usage.h - the GPU time of Slurm's jobs, as `divvy usage` and `divvy history` report it.
 *
 * Slurm records a slice or a share in eighths of a GPU. It does not record its compute and memory
 * fractions, whose totals are therefore NaN, or whether a GPU was idle. No I/O.
 */
#ifndef DIVVY_SLURM_CLIENT_USAGE_H
#define DIVVY_SLURM_CLIENT_USAGE_H

#include "core/proto/gpu_usage_totals.h"
#include "slurm/client/job_rows.h"

/* The usage of one attempt in [from_us, to_us). `to_us` must not be in the future. */
struct usage_totals slurm_usage_of(const struct slurm_job *job, int64_t from_us, int64_t to_us);

/* Adds the usage in the ledger's period. It must be by user, account or profile. */
void slurm_usage_add(const struct slurm_jobs *jobs, int64_t now_wall_us, struct ledger *l);

#endif
