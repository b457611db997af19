/*
 * sbatch_translation.h - what the options of sbatch come to, while they are read. Inside slurm/options/sbatch.c.
 *
 * One option may say what another means: GPUs for each task need the number of tasks, memory for
 * each CPU that of CPUs. What stands alone is written at once, the rest by translation_finish.
 */
#ifndef DIVVY_SLURM_OPTIONS_SBATCH_TRANSLATION_H
#define DIVVY_SLURM_OPTIONS_SBATCH_TRANSLATION_H

#include <stdbool.h>
#include <stdint.h>

#include "slurm/options/gres.h"
#include "slurm/options/sbatch_resources.h"
#include "config/script_directives.h"

struct translation {
    const char *file;
    unsigned line;
    struct script_options *ret;
    struct text left_out;
    const char *requeue; /* --requeue-on-fault or --no-requeue; NULL: neither was said */
    unsigned requeue_line;
    bool own_gpu;   /* said elsewhere, which counts */
    bool by_sbatch; /* which looks itself for what is about how to submit */
    struct gres_request *asks;
    size_t ask_count, ask_alloc;
    struct resource_amount mem, cpus;
    struct text told;       /* what the job finds of it in its environment: ",NAME=VALUE" */
    uint32_t tasks;         /* 0: not said */
    uint32_t sockets;       /* the same */
    uint32_t gpus_per_task; /* 0: not said */
    uint32_t tasks_per_gpu; /* 0: not said */
    unsigned tasks_per_gpu_line;
    char *gpu_error; /* see translation_unusable_gpu; owned; NULL: none */
    unsigned gpu_error_line;
    bool sounds_like_gpu; /* "--partition=gpu" */
    struct err *e;
};

/* One more word of ours, of the line that is read. */
void translation_emit(struct translation *t, char *take_word);

/* -EINVAL with the line, if it has one. */
int translation_fail(const struct translation *t, const char *why);

/* Adds an option to the warning about ignored options. */
void translation_ignore(struct translation *t, const char *word);

/*
 * For an option that seems to request a GPU but cannot be translated. It is left out if another
 * option requests one; otherwise translation_finish fails with `why`. sbatch fails immediately.
 */
int translation_unusable_gpu(struct translation *t, const char *word, const char *why);
/* Leaves `word` out; `why` becomes an error if nothing else requests a GPU. */
void translation_maybe_gpu(struct translation *t, const char *word, const char *why);

/* The job finds SLURM_NAME in its environment. Only what was asked for: programs go by that. */
void translation_set_env(struct translation *t, const char *name, const char *value);

/* Writes what several lines say together. -EINVAL. */
int translation_finish(struct translation *t);

#endif
