/*
 * pause_file.h - the file `pause` of a job directory, with which divvyd suspends a job.
 *
 * It says what divvyd wants now, so writing it twice does no harm. It is not synced, because the
 * database has the pause, and divvyd writes the file again when it starts.
 */
#ifndef DIVVY_HOST_JOBDIR_PAUSE_FILE_H
#define DIVVY_HOST_JOBDIR_PAUSE_FILE_H

#include <stdint.h>

#include "base/err.h"

struct jobdir_pause {
    uint32_t serial; /* grows with each change; 0: divvyd has not written the file */
    bool suspended;
};

/* Replaces the file atomically. On failure the old one stays. */
int jobdir_write_pause(int dir, const struct jobdir_pause *p, struct err *e);
/* Without a readable file, `suspended` says whether the previous release has paused the attempt. */
struct jobdir_pause jobdir_read_pause(int dir);

#endif
