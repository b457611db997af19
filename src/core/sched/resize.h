/*
 * resize.h - changes to the GPU shares of a job that has been placed.
 *
 * A share may grow if a new job with the additional memory and the job's remaining time could
 * start: the memory is free, no limit is exceeded, and neither a reservation nor the first job
 * under a limit is delayed. Borrowed memory is not free for this purpose. A share may always shrink.
 *
 *     struct sched_resize_check c = sched_resize_check(s, inv, id, &larger, now);
 *     if (c.verdict == RESIZE_FITS)
 *         sched_resize(s, &job, &larger, cost_ppm, now.boot_us);
 *
 * In all functions, the job must be running in the sense of sched_start (asserted).
 */
#ifndef DIVVY_CORE_SCHED_RESIZE_H
#define DIVVY_CORE_SCHED_RESIZE_H

#include "core/sched/sched.h"

enum sched_resize_verdict {
    RESIZE_FITS = 0,
    RESIZE_CLOSED,   /* the GPU accepts no shares */
    RESIZE_NO_ROOM,  /* other shares have the memory */
    RESIZE_BORROWED, /* other shares have borrowed it */
    RESIZE_RESERVED, /* a reservation needs it */
    RESIZE_NODE,     /* it is also the node's RAM, of which too little is free */
    RESIZE_LIMIT,
};

struct sched_resize_check {
    enum sched_resize_verdict verdict;
    uint32_t ordinal;           /* the GPU, up to RESIZE_RESERVED */
    uint64_t reserved_for;      /* RESIZE_RESERVED, or RESIZE_LIMIT with room: the job */
    struct reason_clause limit; /* any other RESIZE_LIMIT */
};

/*
 * Copies `p` with each share at this size and borrowing maximum (0: none). The caller frees `ret`
 * with placement_done. The GPUs must be in `inv`.
 */
void sched_resized_placement(const struct inventory *inv, const struct placement *p,
                             uint64_t mem_bytes, uint64_t max_bytes, struct placement *ret);

/* May the job hold `place` instead of its own placement, which has as many items? */
struct sched_resize_check sched_resize_check(struct sched *s, const struct inventory *inv,
                                             uint64_t id, const struct placement *place,
                                             struct now now);

/*
 * May the job stay above its share of that GPU, which could not grow? Not if a share of
 * `charged_bytes` would exceed a limit or the node's RAM, or if the excess keeps a job with a
 * reservation on that GPU from starting now, and another user has one there.
 */
bool sched_allows_overuse(struct sched *s, const struct inventory *inv, uint64_t id,
                          uint32_t ordinal, uint64_t charged_bytes, struct now now);

/* The largest size that its shares may have: whole MiB below `refused_bytes`, or their own. */
uint64_t sched_resize_max_bytes(struct sched *s, const struct inventory *inv, uint64_t id,
                                uint64_t refused_bytes, struct now now);

/*
 * From `at_us` on, the job holds `place` and is charged `share_ppm`, as in sched_start. `job` has
 * the request with which it is requeued. Its default CPUs and RAM do not grow.
 */
void sched_resize(struct sched *s, const struct sched_job *job, const struct placement *place,
                  uint64_t share_ppm, int64_t at_us);

/* After a restart: adds what its earlier sizes make up to its attained service, in GPU·µs. */
void sched_correct_service(struct sched *s, uint64_t id, double gpu_us);

/* For a job that has only waited so far: its charge and its time limit begin at `at_us`. */
void sched_restart_clock(struct sched *s, uint64_t id, int64_t at_us);

#endif
