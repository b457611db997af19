/*
 * blocked_capacity.h - the capacity that reservations and time windows block on each GPU during a
 * period. Private to core/sched.
 */
#ifndef DIVVY_CORE_SCHED_BLOCKED_CAPACITY_H
#define DIVVY_CORE_SCHED_BLOCKED_CAPACITY_H

#include "core/sched/internal.h"

/* The run time of a job, from `from_us` to `until_us`, and the reservations to count. */
struct reservation_window {
    int64_t from_us, until_us;
    size_t without;   /* exclude this index */
    size_t first;     /* count only indices below this */
    uint64_t skipped; /* bit mask of further indices to exclude */
    bool now;         /* it starts now, so holders past their time limit still count */
    const struct window_user *user; /* of the job; NULL: an ordinary one */
};

/* Computes the reserved capacity of each GPU during the window. `ret` has one entry per GPU. */
void reserved_capacity_compute(const struct sched *s, const struct inventory *inv,
                               const struct reservation_window *sp, struct reserved_capacity *ret);
/* Like holder_may_remain_at, but false for jobs that are being stopped. */
bool holder_remains_after(const struct sched *s, const struct holder *h, int64_t at_us);
/* Returns the slices that are held or reserved at that time. */
struct occupancy reserved_capacity_slices_at(const struct sched *s,
                                             const struct reservation_window *sp,
                                             const struct inventory_gpu *c, int64_t at_us);
/* Returns the peak memory that shares hold or reserve on the GPU during the window. */
uint64_t reserved_capacity_shared_bytes(const struct sched *s, const struct inventory_gpu *c,
                                        const struct reservation_window *sp);
/* Returns the peak of their claims on GPU time, likewise. */
struct compute_load reserved_capacity_compute_load(const struct sched *s,
                                                   const struct inventory_gpu *c,
                                                   const struct reservation_window *sp);
/* Adds everything outside these whole GPUs or slices to `kept`. */
void reserved_capacity_confine(const struct inventory *inv, const struct placement *p,
                               struct reserved_capacity *kept);
/* Returns a buffer with one entry per GPU, valid until the next call. */
struct reserved_capacity *reserved_capacity_scratch(struct sched *s, const struct inventory *inv);

static inline int64_t later(int64_t at_us, int64_t by_us)
{
    return by_us < INT64_MAX - at_us ? at_us + by_us : INT64_MAX;
}

static inline bool overlap(int64_t from_us, int64_t until_us, int64_t other_from_us,
                           int64_t other_until_us)
{
    return from_us < other_until_us && other_from_us < until_us;
}

static inline size_t gpu_index(const struct inventory *inv, uint32_t ordinal)
{
    size_t i = 0;
    while (i < inv->gpu_count && inv->gpus[i].gpu.ordinal != ordinal)
        i++;
    return i;
}

#endif
