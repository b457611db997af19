/*
 * sbatch_resources.h - memory and CPUs, as sbatch is asked for them. Inside slurm/options/sbatch.c.
 *
 * Slurm counts them for the node, for each of its CPUs or GPUs, or for each task that srun starts;
 * Divvy for each of its own tasks, of which a script has one, or one for each slice.
 *
 *     --ntasks=4 --cpus-per-task=2 --mem-per-cpu=1G --gres=gpu:1g.10gb:2
 *     // 8 CPUs and 8 GiB; each of two slices has 4 and 4 GiB
 *
 * Pure.
 */
#ifndef DIVVY_SLURM_OPTIONS_SBATCH_RESOURCES_H
#define DIVVY_SLURM_OPTIONS_SBATCH_RESOURCES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/text.h"

enum resource_basis { PER_NODE = 0, PER_TASK, PER_CPU, PER_GPU };

struct resource_amount {
    const char *words;       /* as it stood; NULL: not said */
    enum resource_basis per; /* of what */
    uint64_t n;              /* MiB, or thousandths of a CPU */
    unsigned line;
};

/* For how many: all at least 1, but for the GPUs. */
struct resource_counts {
    uint32_t tasks;  /* of srun */
    uint32_t gpus;   /* 0: none */
    uint32_t slices; /* tasks of ours */
};

/* "4G", or "4000" for so many MiB; 0 for all that the machine has. -EINVAL, -ERANGE. */
int resource_parse_mem(const char *words, struct resource_amount *ret, struct err *e);
/* "4", "1.5". -EINVAL. */
int resource_parse_cpus(const char *words, struct resource_amount *ret, struct err *e);

/* What our --mem and --cpus are to say; NULL: nothing. Caller frees. -EINVAL: for GPUs, without one. */
int resource_translate_mem(const struct resource_amount *mem, const struct resource_amount *cpus,
                           const struct resource_counts *of, char **ret, struct err *e);
int resource_translate_cpus(const struct resource_amount *cpus, const struct resource_counts *of,
                            char **ret, struct err *e);

#endif
