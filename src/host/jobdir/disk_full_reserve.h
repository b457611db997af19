/*
 * disk_full_reserve.h - preallocated files, for writing to a job directory on a full disk.
 *
 * divvyd keeps them in spare/, next to jobs/. A writer that gets ENOSPC renames one into the job
 * directory and overwrites it. That needs no new block or inode, and frees none that a process
 * which keeps filling the disk could take first. Each kind has its own files, so signals cannot
 * use up those that are needed to stop a job.
 *
 * `limit` and `note` reuse their last version instead, which is missing meanwhile.
 */
#ifndef DIVVY_HOST_JOBDIR_DISK_FULL_RESERVE_H
#define DIVVY_HOST_JOBDIR_DISK_FULL_RESERVE_H

#include <stddef.h>

#define SPARE_BYTES 16384u

enum spare_kind {
    SPARE_STATE,   /* started, stop, exit */
    SPARE_MESSAGE, /* note, limit, signal-N */
};

/* Creates any missing spare files for `attempts` attempts, as far as disk space allows. */
void spare_files_fill(const char *jobs, size_t attempts);

/* Moves one to `name` in the job directory `dir` and opens it for writing. -1: none is left. */
int spare_files_take(int dir, enum spare_kind kind, const char *name);

#endif
