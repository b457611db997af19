/*
 * sort.h - the order that squeue is asked for: "S,-M" is by start, and of those that start
 * together whoever has run longest comes first. Letters are those of a format; one by which nobody
 * can be told apart on one machine changes nothing.
 *
 * Pure.
 */
#ifndef DIVVY_SLURM_FORMAT_SORT_H
#define DIVVY_SLURM_FORMAT_SORT_H

#include "core/job/api_views.h"

/* Jobs that are alike stay in their order. */
void slurm_sort_jobs(struct job_view *list, size_t count, const char *words, int64_t now_wall_us);

#endif
