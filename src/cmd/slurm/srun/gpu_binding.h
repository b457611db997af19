/*
 * gpu_binding.h - which of a job's cards each process of srun sees.
 *
 *     --gpus-per-task=1 -n4      process 2 sees the third of four
 *     --ntasks-per-gpu=2 -n4     processes 2 and 3 see the second of two
 *     --gres=gpu:1               all of the step see one, which no other such step has
 *
 * Where nothing is said, all see all. Pure.
 */
#ifndef DIVVY_CMD_SLURM_SRUN_GPU_BINDING_H
#define DIVVY_CMD_SLURM_SRUN_GPU_BINDING_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "core/proto/attach_protocol.h"

struct srun_gpus {
    bool said;          /* `step` was: 0 is none */
    uint32_t step;      /* for all processes together */
    uint32_t per_task;  /* 0: not said */
    uint32_t tasks_per; /* processes for each GPU; 0: not said */
    const char *bind;   /* "single:1", "per_task:1", "map_gpu:0,1"; NULL: not said */
    bool of_job;        /* said for the whole job, which a step may differ from */
};

/* Of "gpu:a100:2,tmpdisk:10", "a100:2" or "none" how many GPUs; false: there are none in the list. */
bool srun_parse_gpu_count(const char *words, uint32_t *ret);

/* How many `visible` (CUDA_VISIBLE_DEVICES; NULL: not set) names. */
uint32_t srun_count_gpus(const char *visible);

/*
 * What process `i` of `count` sees of the `there` cards of the job; all 0: what the job sees.
 * -EINVAL: there are not so many.
 */
int srun_bind_gpus(const struct srun_gpus *g, uint32_t i, uint32_t count, uint32_t there,
                   struct attach_gpus *ret, struct err *e);

/* That part of `visible`. Caller frees. */
char *srun_visible_devices(const char *visible, const struct attach_gpus *c);

#endif
