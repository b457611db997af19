/*
 * env.h - the environment of a process of srun: that of srun, and what Slurm tells each process.
 *
 *     env = srun_env(environ, "ALL,EPOCHS=3", &(struct srun_process){ 2, 4, "node1", NULL });
 *     // SLURM_PROCID=2, SLURM_NTASKS=4, …
 *
 * Pure.
 */
#ifndef DIVVY_CMD_SLURM_SRUN_ENV_H
#define DIVVY_CMD_SLURM_SRUN_ENV_H

#include <stdint.h>

#include "base/strv.h"

/* All borrowed. */
struct srun_process {
    uint32_t number, count;
    const char *host;
    const char *gpus; /* CUDA_VISIBLE_DEVICES; NULL: as it is */
};

/*
 * `words` is what --export says; NULL: all. Without "ALL" it is what is named, and what the job and
 * a login set, for without PATH no program is found. Caller frees with strv_free.
 */
char **srun_env(char *const *env, const char *words, const struct srun_process *p);

#endif
