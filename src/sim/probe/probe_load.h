/*
 * probe_load.h - keeps a GPU busy, and measures the GPU time that the process receives.
 *
 * Each kernel needs a fixed amount of GPU time, however long it is delayed or preempted. The time
 * received is therefore the number of completed kernels times their length, and events give the
 * time that this took. 100 ms of work is queued ahead, so the GPU does not wait for the host.
 */
#ifndef DIVVY_SIM_PROBE_PROBE_LOAD_H
#define DIVVY_SIM_PROBE_PROBE_LOAD_H

#include "sim/probe/probe_cuda_loader.h"

struct probe_load {
    uint64_t percent; /* 1 to 100 */
    uint64_t kernel_us;
    uint64_t steps; /* unless 0: run this many kernels, whatever the time */
    bool wait_for_each;
    int (*after_batch)(void *data); /* may be NULL; an exit code other than 0 ends the run */
    void *data;
};

/* Up to the first event at or after the end; the work that was queued beyond it is not counted. */
struct probe_load_result {
    uint64_t kernels;
    int64_t busy_ns, elapsed_ns;
};

/* Needs a current context on `device`. Returns an exit code; `ret` is valid in any case. */
int probe_load_run(CUdevice device, const struct probe_load *load, int64_t duration_ns,
                   struct probe_load_result *ret);

/* CLOCK_MONOTONIC. */
int64_t probe_now_ns(void);
void probe_sleep_ns(int64_t ns);

#endif
