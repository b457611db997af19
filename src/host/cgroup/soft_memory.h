/*
 * soft_memory.h - a RAM limit that applies only while the host is short of RAM.
 *
 * The kernel has none: memory.low and v1's soft limit only steer reclaim, memory.high throttles on
 * an idle host too, and the OOM killer takes the largest process, which may be within its limit.
 * So the task's cgroup gets `max_bytes`, the RAM of all jobs together, and the caller polls:
 *
 *     if (soft_memory_check(&m, &cgroup, task, driver_root))
 *         …stop the task…
 *
 * A task borrows RAM while it exceeds its own limit and its job exceeds `job_bytes`. The host is
 * short when less than 5% of its RAM is available. That can happen between two checks, so the
 * processes of a task that borrows are also the OOM killer's first choice.
 *
 * Use is the memory that cannot be reclaimed without swap: anonymous and shared memory, including
 * files in tmpfs, but not the page cache.
 *
 * Of several jobs that borrow, the one that is furthest beyond its reservation is stopped first.
 */
#ifndef DIVVY_HOST_CGROUP_SOFT_MEMORY_H
#define DIVVY_HOST_CGROUP_SOFT_MEMORY_H

#include "host/cgroup/cgroup.h"

struct soft_memory {
    uint64_t limit_bytes, max_bytes;
    uint64_t job_bytes; /* the limits of all tasks, or the job's reservation if that is more */
    bool borrows;       /* at the last check */
};

/* The use of all tasks together. A task whose use is unknown counts as 0. */
uint64_t soft_memory_used_bytes(const struct cgroup *c);

/* The part of the host's RAM that is not available, from 0 to 1; 0 if unknown. */
double soft_memory_host_used_part(const char *root);

/* True if the host is still well short of that pressure once so much more is in use. */
bool soft_memory_host_has_room(const char *root, uint64_t bytes);

/* True if the task must be stopped; never for unknown usage. `root` is the prefix of /proc. */
bool soft_memory_check(struct soft_memory *m, const struct cgroup *c, unsigned task,
                       const char *root);

#endif
