/*
 * ram_growth.h - running jobs that use more RAM than their default.
 *
 * RAM in use is never free: whatever a job uses beyond its reservation counts as held, even if that
 * overcommits the node or moves a reserved start. Such RAM is only borrowed, and is free again when
 * the job releases it.
 *
 * The reservation grows like a GPU share (core/sched/resize.h): if a new job with the additional
 * RAM and the job's remaining time could start. It then stays until the attempt ends, and counts in
 * limits and fair-share like a request (dominant_share.h). So it does not grow past a limit.
 *
 *     sched_ram_set_used(s, id, used_bytes);
 *     uint64_t bytes = sched_ram_grown_bytes(s, inv, id, now);
 *     if (bytes)
 *         sched_ram_reserve(s, id, bytes, now.boot_us);
 *
 * Sizes are for all tasks together. The job must be running in the sense of sched_start (asserted).
 *
 * A reservation grows to the use plus 10%, rounded up to a GiB, or at least to the use.
 */
#ifndef DIVVY_CORE_SCHED_NODE_RAM_GROWTH_H
#define DIVVY_CORE_SCHED_NODE_RAM_GROWTH_H

#include "core/sched/sched.h"

/* Records the job's use. Returns true if that changes what other jobs can have. */
bool sched_ram_set_used(struct sched *s, uint64_t id, uint64_t used_bytes);
/*
 * Returns a reservation that covers the recorded use, with a margin if there is room for one. It is
 * the present one if that suffices. 0: none fits, or the policy does not count RAM.
 */
uint64_t sched_ram_grown_bytes(struct sched *s, const struct inventory *inv, uint64_t id,
                               struct now now);
/* The size that sched_ram_grown_bytes tries first. */
uint64_t sched_ram_with_margin(uint64_t used_bytes);
/* Reserves at least `bytes` for the job, and charges for them from `at_us` on. Checks nothing. */
void sched_ram_reserve(struct sched *s, uint64_t id, uint64_t bytes, int64_t at_us);

/*
 * Sets the RAM of jobs that have left the scheduler but cannot end, or are paused. No job starts or is planned in
 * it. Returns true if the amount has changed.
 */
bool sched_ram_set_unavailable(struct sched *s, uint64_t bytes);

/* The least RAM with which a pending job can start, since a default can shrink; 0 for any other. */
uint64_t sched_ram_least_bytes(struct sched *s, const struct inventory *inv, uint64_t id);

/* ---- private to core/sched (need.c) ---- */

struct running_job;

struct ram_growth {
    uint64_t reserved_bytes, used_bytes; /* 0: never set */
    uint64_t added_bytes;                /* the part of the job's need that these two cause */
};

/* What added_bytes should be now. */
uint64_t ram_growth_bytes_to_add(const struct sched *s, const struct running_job *r);
/* Adds the growth to r->need, which has just been computed without it. */
void ram_growth_add(const struct sched *s, struct running_job *r);
/* The job's RAM without the part that is only borrowed. */
uint64_t ram_growth_reserved_bytes(const struct sched *s, const struct running_job *r);

#endif
