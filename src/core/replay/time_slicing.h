/*
 * time_slicing.h - how much the jobs on a shared GPU slow each other down.
 *
 * A job's load is the fraction of the time in which it uses a GPU that it has to itself. Jobs keep
 * their speed while the loads on their GPU total at most 1; beyond that, each takes that total
 * times as long. Three jobs at 50 % take 1.5 times as long, until one of them ends. The cost of
 * switching, MPS and compute guarantees are not modeled.
 *
 * In the inventory, the holder of a share has the job's index in the trace plus 1 as its ID.
 */
#ifndef DIVVY_CORE_REPLAY_TIME_SLICING_H
#define DIVVY_CORE_REPLAY_TIME_SLICING_H

#include "core/gpu/inventory.h"
#include "core/replay/trace.h"

struct time_slicing {
    const struct trace *trace;
    /* A batch job without a mean load has its peak load, or else full load. False: no load. */
    bool assume_busy;
};

/* Returns the factor by which jobs take longer on a GPU whose loads have this total. */
static inline double time_slicing_factor(double total_load)
{
    return total_load > 1 ? total_load : 1;
}

/* Returns the job's present factor on the busiest of its shared GPUs; 1 if it has no load. */
double time_slicing_slowdown(const struct time_slicing *m, const struct inventory *inv, size_t job);

/* Returns the fraction of the time that divvyd would count as lost (core/job/share_time.h). */
double time_slicing_loss(const struct time_slicing *m, const struct inventory *inv, size_t job);

/* Sets `busy` of each GPU, as divvyd would from its measurements. */
void time_slicing_mark_busy(const struct time_slicing *m, struct inventory *inv, int64_t now_us);

#endif
