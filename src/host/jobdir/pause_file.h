/*
 * pause_file.h - the files `pause` and `pause-state` of a job directory.
 *
 * The first says what divvyd wants now, so writing it twice does no harm. The supervisor answers in the
 * second, once it has carried a request out. Neither is synced, since a power failure ends the job too.
 */
#ifndef DIVVY_HOST_JOBDIR_PAUSE_FILE_H
#define DIVVY_HOST_JOBDIR_PAUSE_FILE_H

#include "core/job/pause/pause_rules.h"
#include "host/jobdir/jobdir.h"

struct jobdir_pause {
    uint32_t serial; /* grows with each change; 0: divvyd has not written the file */
    bool suspended;
    bool by_owner, keeps_gpu;   /* for a later divvyd: the job's facts about its pause */
    char note[JOBDIR_TEXT_MAX]; /* for the job's output, when `suspended` changes; "": the signal */
    /* Its GPU memory is to be in RAM. Once divvyd clears this, the GPU has room for it. */
    bool out;
    pid_t pids[PAUSE_PROCESSES_MAX]; /* its processes on the GPU */
    uint32_t pid_count;
    uint32_t gpu_minor;
    uint64_t gpu_bytes;          /* theirs */
    uint64_t other_copies_bytes; /* that other jobs are moving to RAM at the same time */
    uint64_t ram_max_bytes; /* the most RAM that the job may use with the copy; 0: not counted */
};

struct jobdir_pause_state {
    uint32_t serial;             /* of the request; 0: none has been answered */
    bool out;                    /* the job has left its GPU, and its clock has stopped */
    bool failed;                 /* it can only be killed */
    char cause[JOBDIR_TEXT_MAX]; /* of that, or of a refusal to leave */
    int64_t left_boot_us;        /* when it last began to leave */
    int64_t off_us;              /* the time that it was out, before the present pause */
    uint64_t ram_bytes;          /* while it is out: what it holds, with the copy */
};

/* Both replace the file atomically. On failure the old one stays. */
int jobdir_write_pause(int dir, const struct jobdir_pause *p, struct err *e);
int jobdir_write_pause_state(int dir, const struct jobdir_pause_state *s, struct err *e);
/* Without a readable file, it says only whether the previous release has paused the attempt. */
struct jobdir_pause jobdir_read_pause(int dir);
/* All zero without a readable file. */
struct jobdir_pause_state jobdir_read_pause_state(int dir);

#endif
