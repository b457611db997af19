/*
 * dependency_counts.h - counts, by state, the jobs that a dependency names.
 *
 * Counting an array reads the row of every task and of every rerun, and thousands of jobs may wait
 * for the same array. Its counts are therefore kept until a job of its family changes. A family is a
 * first submission with all its copies, so it includes every rerun.
 *
 *     dependency_count(d, &item, &counts, e);    // reads the database
 *     dependency_count(d, &item, &counts, e);    // does not
 *     dependency_counts_forget(d, item.id);
 */
#ifndef DIVVY_DAEMON_JOBS_DEPENDENCY_COUNTS_H
#define DIVVY_DAEMON_JOBS_DEPENDENCY_COUNTS_H

#include "daemon/jobs/jobs.h"

/* The first submission in the chain of copies that led to job or array `id`. */
uint64_t dependency_origin(struct daemon *d, uint64_t id);

/* Like store_depend_counts, with each job that was rerun replaced by its latest run. */
int dependency_count_latest(struct daemon *d, const struct depend *item, struct depend_counts *ret,
                            struct err *e);
/* The counts by which `item` is judged. Not for `singleton`. */
int dependency_count(struct daemon *d, const struct depend *item, struct depend_counts *ret,
                     struct err *e);

/* Call when job or array `id` was added, or its state or its unmet dependencies have changed. */
void dependency_counts_forget(struct daemon *d, uint64_t id);
/* Call when jobs were deleted from the database, or a transaction was lost. */
void dependency_counts_forget_all(struct daemon *d);

#endif
