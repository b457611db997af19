/*
 * job_steps.h - what the steps of a job have: a number each, and cards of their own.
 *
 * All processes that one `srun` starts are a step. It may ask for some of the cards of the job's
 * only task: while it lives, no other step that asks is given the same.
 *
 *     struct job_step *own = steps_of(&s, srun);
 *     steps_allocate_gpus(&s, own, 1, 4, false, e);       // -EAGAIN: all four are taken
 *     steps_select_gpus("GPU-a,GPU-b,GPU-c,GPU-d", own, &c)   // "GPU-b"
 *
 * A step is forgotten when its last process and its srun have ended.
 */
#ifndef DIVVY_SUPERVISE_JOB_STEPS_H
#define DIVVY_SUPERVISE_JOB_STEPS_H

#include <stdbool.h>
#include <sys/types.h>

#include "base/err.h"
#include "core/proto/attach_protocol.h"

struct job_step {
    pid_t srun;
    uint32_t number;    /* 0 for the first of the job */
    uint32_t processes; /* that run */
    uint32_t *gpus;     /* places in the job's list, rising; NULL: none of its own */
    uint32_t gpu_count;
};

struct steps {
    struct job_step *all;
    size_t count, alloc;
    uint32_t next; /* number */
};

void steps_done(struct steps *s);

/* The step of that `srun`, a new one if it has none yet. Valid until the next call. */
struct job_step *steps_of(struct steps *s, pid_t srun);

/* One of its processes has ended. */
void steps_process_exited(struct steps *s, pid_t srun);

/*
 * Gives it `want` of the `there` cards, unless it has some already. -EAGAIN: not so many are free;
 * with `overlap` it then gets those with the fewest steps. -EINVAL: there are not so many.
 */
int steps_allocate_gpus(struct steps *s, struct job_step *own, uint32_t want, uint32_t there,
                        bool overlap, struct err *e);

/* Of words with commas between them those that `c` says. Caller frees. */
char *steps_select_gpus(const char *words, const struct job_step *own, const struct attach_gpus *c);

#endif
