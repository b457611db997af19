/*
 * sort.h - sorts jobs for squeue --sort.
 *
 * "S,-M" sorts by start time, then by descending run time. The letters are those of squeue's
 * format. A letter whose value is the same for all jobs on a single node has no effect. No I/O.
 */
#ifndef DIVVY_SLURM_FORMAT_SORT_H
#define DIVVY_SLURM_FORMAT_SORT_H

#include "core/job/api_views.h"

/* Ties are ordered by job ID. */
void slurm_sort_jobs(struct job_view *list, size_t count, const char *words, int64_t now_wall_us);

#endif
