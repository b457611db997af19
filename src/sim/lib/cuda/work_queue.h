/*
 * work_queue.h - this process's kernels on one device, time-sliced with other processes.
 *
 * Kernels run one after the other in the order of their launches, whatever their stream. A point in
 * that order is a position: the microseconds of work up to it (sim/shared_run_queues.h). Position 0
 * is always complete.
 */
#ifndef DIVVY_SIM_LIB_CUDA_WORK_QUEUE_H
#define DIVVY_SIM_LIB_CUDA_WORK_QUEUE_H

#include "sim/lib/cuda/device.h"

/* Learns when a position is reached. */
struct work_marker {
    struct work_marker *previous, *next; /* NULL unless it is pending */
    int64_t position_us;
    int64_t reached_us; /* CLOCK_BOOTTIME; not before the marker was set */
};

/* Queues a kernel, and returns the position of its end. */
int64_t work_queue_add(struct device *d, uint64_t duration_ns);
/* Queues a time in which the process leaves the GPU to others. Returns the position after it. */
int64_t work_queue_add_delay(struct device *d, int64_t length_us);
/* The same for as long as a function runs, which another thread calls. */
int64_t work_queue_add_call(struct device *d, void (*function)(void *), void *data);
bool work_queue_is_complete(struct device *d, int64_t position_us);
/* Is all the work complete? */
bool work_queue_is_idle(struct device *d);
/* Sleeps without the library's lock until a position is complete. Returns device_check(). */
CUresult work_queue_wait(struct device *d, int64_t position_us);
/* Discards all work, when the device's last context is destroyed. No marker may be pending. */
void work_queue_discard(struct device *d);

/* `reached_us` is final once work_queue_is_complete has confirmed the position. */
void work_marker_set(struct device *d, struct work_marker *m, int64_t position_us);
/* Must precede freeing a marker. */
void work_marker_cancel(struct work_marker *m);

#endif
