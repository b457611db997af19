/*
 * quiet_time.h - keeps the GPU, slice or memory of unmanaged work for 20 seconds after it ends.
 *
 * The next run of a shell loop needs some seconds to start, and would otherwise find a job on its
 * GPU. What a job or lease left behind is not such work. The list is not saved. No I/O.
 *
 *     process_tracker_end(&tracker, now_us);
 *     quiet_times_update(&quiet, &tracker);
 *
 * This does not protect a loop that moves to another GPU, or that is between two runs when divvyd
 * restarts or reloads. Nor does it protect a process that `terminate` has warned, or one with at
 * most 2 GiB on a slice.
 */
#ifndef DIVVY_DAEMON_UNMANAGED_QUIET_TIME_H
#define DIVVY_DAEMON_UNMANAGED_QUIET_TIME_H

#include "daemon/unmanaged/process_tracker.h"

#define QUIET_TIME_US (20 * CLOCK_SECOND)

struct quiet_times {
    struct tracked_process *ended; /* copies; of several runs in a row, only the last */
    size_t count, alloc;
};

void quiet_times_done(struct quiet_times *q);

/* Adds the work that ended with the tracker's last snapshot, and drops what has expired. */
void quiet_times_update(struct quiet_times *q, const struct process_tracker *all);

/* The peak memory of `ended`, less that of its user's newer processes on the same allocation. */
uint64_t quiet_time_kept_bytes(const struct tracked_process *ended,
                               const struct process_tracker *all);

#endif
