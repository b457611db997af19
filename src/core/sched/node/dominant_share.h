/*
 * dominant_share.h - CPUs and RAM in limits and fair-share (policy.dominant_charge).
 *
 * Requested CPUs and RAM are measured in GPUs: on a server with four GPUs in the queue, half of the
 * RAM counts as two. A job counts as the largest of its three amounts. Defaults never count,
 * because they follow the job's GPUs. A RAM reservation that has grown (ram_growth.h) counts like a
 * request. headroom.h has the additional rule for long jobs.
 */
#ifndef DIVVY_CORE_SCHED_NODE_DOMINANT_SHARE_H
#define DIVVY_CORE_SCHED_NODE_DOMINANT_SHARE_H

#include "core/sched/sched.h"

/* The number of GPUs in the queue until there is an inventory. Call it before any job is added. */
void sched_expect_gpus(struct sched *s, uint32_t gpus);
/*
 * Reduces the CPUs of a long job, and a request for all RAM, to the most that it may have. A
 * smaller RAM request stays, because the job may fail with less; sched_admit judges it.
 */
void sched_fit_long_job(struct sched *s, const struct inventory *inv, struct sched_job *job);
/* Adds a clause if the job's CPUs or RAM count for more than its GPUs. Unknown IDs are ignored. */
void sched_explain_charge(struct sched *s, const struct inventory *inv, uint64_t id,
                          struct reason *r);

/* ---- private to core/sched ---- */

enum node_resource { NODE_CPUS, NODE_RAM, NODE_RESOURCES };

struct node_share {
    uint64_t ppm[NODE_RESOURCES]; /* of one GPU */
};

static inline uint64_t node_share_max(struct node_share n)
{
    return n.ppm[n.ppm[NODE_RAM] > n.ppm[NODE_CPUS] ? NODE_RAM : NODE_CPUS];
}

struct entry;
struct job_group;
struct node_need;

/* All zero without policy.dominant_charge. */
struct node_share node_share_of(const struct sched *s, const struct node_need *n);
/* What a job of the group counts as, if its RAM has grown to `reserved_bytes` (0: it has not). */
struct node_share dominant_share_with_ram(const struct sched *s, const struct job_group *g,
                                          uint64_t reserved_bytes);
/* Sets the fair-share rate of a running job whose GPUs cost `cost_ppm`. Settle its leaf first. */
void dominant_share_set_rate(const struct sched *s, const struct entry *e, uint64_t cost_ppm);
/* sched_explain_charge, for a job of this group that has `gpu_ppm` of GPUs. */
void dominant_share_explain(const struct job_group *g, uint64_t gpu_ppm, struct reason *r);

#endif
