/*
 * time_slicing.h - simulates time-slicing between the processes on one GPU.
 *
 * A GPU without MIG, or a slice, runs the kernels of one process at a time, round-robin. Every
 * process with work gets equal time, regardless of how many belong to one job; idle processes are
 * skipped.
 *
 * No kernels really run, so there is no timer: progress is computed on demand, by pure functions of
 * a struct sim_runqueue and the current time:
 *
 *     int64_t mine = sim_runqueue_add(&queue, 0, 3000);      // 3 ms of work for runner 0
 *     sim_runqueue_advance(&queue, now_us, SIM_QUANTUM_US);
 *     bool finished = queue.runners[0].done_us >= mine;
 *
 * The run queues are in the machine's file `turns`, which the processes of all users map and
 * modify, so its contents are range-checked. A killed process is removed by the next one that
 * polls.
 */
#ifndef DIVVY_SIM_TIME_SLICING_H
#define DIVVY_SIM_TIME_SLICING_H

#include <sys/types.h>

#include "sim/machine.h"

#define SIM_QUANTUM_US 2000
#define SIM_RUNNERS_MAX 64

struct sim_runner {
    int32_t pid; /* 0: free slot */
    uint32_t reserved;
    uint64_t start_ticks;
    int64_t submitted_us, done_us; /* kernel time submitted and completed so far */
};

/* The processes that share one GPU or compute instance. */
struct sim_runqueue {
    uint32_t gpu, gi, ci;
    uint32_t used;
    int64_t at_us; /* progress is computed up to this time */
    int64_t quantum_left_us;
    uint32_t turn; /* index of the current runner */
    uint32_t reserved;
    struct sim_runner runners[SIM_RUNNERS_MAX];
};

/* Queues work for a runner. Returns the value that `done_us` has once it is complete. */
int64_t sim_runqueue_add(struct sim_runqueue *l, uint32_t runner, int64_t length_us);
/* Computes all runners' progress up to `now_us`. */
void sim_runqueue_advance(struct sim_runqueue *l, int64_t now_us, int64_t quantum_us);
/* When a runner reaches `target_us` if no more work arrives; at most `until_us`. */
int64_t sim_runqueue_finish_time(const struct sim_runqueue *l, uint32_t runner, int64_t target_us,
                                 int64_t until_us, int64_t quantum_us);

/* The time slice in microseconds for nvidia-smi's settings 0 to 3: default, short, medium, long. */
int64_t sim_quantum_us(uint32_t timeslice);

/* ---- the shared file ---- */

struct time_slicer;

/* A process, and the GPU or instance that it runs on. */
struct sim_runner_id {
    uint32_t gpu, gi, ci; /* as in struct sim_use */
    pid_t pid;
    uint64_t start_ticks; /* sim_process_start_time */
};

/* Never fails: if the file cannot be mapped, the process behaves as if alone on its GPU. */
struct time_slicer *time_slicer_open(const struct machine *m);
void time_slicer_close(struct time_slicer *t);
/* sim_runqueue_add at the current time. */
int64_t time_slicer_add(struct time_slicer *t, const struct sim_runner_id *s, int64_t length_us);
/*
 * Returns the runner's completed time. *ret_poll_us is when to poll again for `target_us`, or 0 if
 * that is reached.
 */
int64_t time_slicer_progress(struct time_slicer *t, const struct sim_runner_id *s,
                             int64_t target_us, int64_t *ret_poll_us);
void time_slicer_leave(struct time_slicer *t, const struct sim_runner_id *s);

/* For machine_create.c: creates the empty, world-writable file. Returns 0 or -errno. */
int time_slicer_create_file(int dir_fd, const char *dir, struct err *e);

#endif
