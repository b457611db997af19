/*
 * time_slicing.h - processes on one card take turns, as on a real one.
 *
 * A card without MIG, or a slice of one, runs the kernels of one process at a time and
 * goes round those that have work: each has the same time, however many belong to one job.
 * Who has nothing to do is passed over, and his time is the others'.
 *
 * Nobody's kernels run here, so nobody has to keep time either: what has been done until
 * now is worked out whenever somebody asks. That is pure, on a struct sim_runqueue and a time
 * that is handed in:
 *
 *     int64_t mine = sim_runqueue_add(&lane, 0, 3000);      // 3 ms of work for runner 0
 *     sim_runqueue_advance(&lane, now_us, SIM_QUANTUM_US);
 *     bool over = lane.runners[0].done_us >= mine;
 *
 * Below it stands the file `turns` of the machine, which all processes map and change: they
 * are of several users, so what stands there is believed only within limits. A process that
 * was killed is taken out by the next one that looks.
 */
#ifndef DIVVY_SIM_TIME_SLICING_H
#define DIVVY_SIM_TIME_SLICING_H

#include <sys/types.h>

#include "sim/machine.h"

#define SIM_QUANTUM_US 2000
#define SIM_RUNNERS_MAX 64

struct sim_runner {
    int32_t pid; /* 0: nobody */
    uint32_t reserved;
    uint64_t start_ticks;
    int64_t asked_us, done_us; /* of kernels, since it came; done_us is never more */
};

/* Those who share one card, or one compute instance. */
struct sim_runqueue {
    uint32_t gpu, gi, ci;
    uint32_t used;
    int64_t at_us; /* what was done until then is worked out */
    int64_t quantum_left_us;
    uint32_t turn; /* whose it is */
    uint32_t reserved;
    struct sim_runner runners[SIM_RUNNERS_MAX];
};

/* Queues work of a runner behind his own. Returns what `done_us` is when that has been done. */
int64_t sim_runqueue_add(struct sim_runqueue *l, uint32_t runner, int64_t length_us);
/* Works out who has done what until `now_us`. */
void sim_runqueue_advance(struct sim_runqueue *l, int64_t now_us, int64_t turn_us);
/* When a runner will have done `target_us`, if nobody comes or asks for more; at most `until_us`. */
int64_t sim_runqueue_finish_time(const struct sim_runqueue *l, uint32_t runner, int64_t target_us,
                                 int64_t until_us, int64_t turn_us);

/* Microseconds of a turn for 0 to 3: nvidia-smi's default, short, medium, long. */
int64_t sim_quantum_us(uint32_t timeslice);

/* ---- the file that all share ---- */

struct time_slicer;

/* Who asks, and where. */
struct sim_runner_id {
    uint32_t gpu, gi, ci; /* as in struct sim_use */
    pid_t pid;
    uint64_t start_ticks; /* sim_process_start_time */
};

/* Never fails: where the file cannot be had, this process is alone on its card. */
struct time_slicer *time_slicer_open(const struct machine *m);
void time_slicer_close(struct time_slicer *t);
/* As sim_runqueue_add, for now. */
int64_t time_slicer_add(struct time_slicer *t, const struct sim_runner_id *s, int64_t length_us);
/*
 * What was done until now. `ret_look_us`: when to look again for `target_us`; 0 once it has
 * been done.
 */
int64_t time_slicer_progress(struct time_slicer *t, const struct sim_runner_id *s,
                             int64_t target_us, int64_t *ret_look_us);
void time_slicer_leave(struct time_slicer *t, const struct sim_runner_id *s);

/* For machine_create.c: the file, empty and for everybody; -errno. */
int time_slicer_create_file(int dir_fd, const char *dir, struct err *e);

#endif
