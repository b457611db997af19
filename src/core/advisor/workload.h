/*
 * workload.h - synthetic jobs from a description, for a site that has no history.
 *
 *     RATE/day RUNTIME [MEMORY LOAD% | whole] [FROM-TO] [gpus=N | slice=PROFILE]
 *
 * "44/day 1h 6G 12% 8-18" stands for 44 jobs a day that arrive between 8:00 and 18:00, run for an
 * hour on average, request one GPU, and use 6 GiB of it at 12 % utilization. `whole` means that the
 * jobs need the entire GPU. With neither, their usage is unknown.
 *
 * Arrivals are a Poisson process. A job runs for 1/4, 3/4 or 2 times the mean, each equally likely,
 * and its time limit is twice the mean. The random numbers come from splitmix64, so a seed gives the
 * same jobs everywhere.
 *
 * The queue only grows if more than 2,000 jobs need 5 % more GPUs than there are, even on their
 * smallest slices or shares. Only enough days for that many generated jobs, and for ten mean run
 * times, are then replayed.
 */
#ifndef DIVVY_CORE_ADVISOR_WORKLOAD_H
#define DIVVY_CORE_ADVISOR_WORKLOAD_H

#include "core/advisor/sizing.h"
#include "core/gpu/inventory.h"
#include "core/replay/trace.h"

#define WORKLOAD_RATE_MAX 10000 /* jobs a day */

struct workload {
    double per_day;
    int64_t run_us; /* mean */
    struct request request;
    bool whole;
    uint64_t mem_bytes; /* 0: unknown, and so is the load */
    uint32_t load_percent;
    uint32_t from_hour, to_hour; /* to_hour is exclusive, and on the next day if it is smaller */
};

/* -EINVAL or -ERANGE, with a message that names the word. */
int workload_parse(const char *text, struct workload *ret, struct err *e);

/* The mean number of GPUs that jobs occupy if each has the smallest part of one that suits it. */
struct workload_demand {
    double fast_gpus, slow_gpus; /* without and with the worst slowdown */
    /*
     * If many jobs arrive faster than these GPUs can run them, the queue only grows, and this many
     * days show that as well as `days` would. Otherwise 0.
     */
    uint32_t overload_days;
};

struct workload_demand workload_demand_of(const struct workload *list, size_t count, uint32_t days,
                                          const struct inventory *gpus, bool may_share);

/*
 * The same for recorded jobs that arrived in `days` days, with their sizes. Nothing is cut from a
 * history, so overload_days is `days` or 0, and it is set only if the recorded run times overload.
 */
struct workload_demand workload_demand_of_trace(const struct trace *t, const struct job_size *sizes,
                                                const struct size_classes *classes, uint32_t days,
                                                size_t gpu_count);

/*
 * Generates `days` days of jobs, all of one user; time 0 is midnight. Entry i of the list draws from
 * seed + i. `whole_bytes` is the memory that `whole` jobs use. Free `ret` with trace_done.
 */
void workload_generate(const struct workload *list, size_t count, uint32_t days, uint64_t seed,
                       uint64_t whole_bytes, struct trace *ret);

#endif
