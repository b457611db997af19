/*
 * filename_pattern.h - the files that srun's -o, -e and -i name: "%A_%a_%t.log", "out-%3t".
 *
 *     %j job   %A %a array and index   %J job.step   %s step   %t process   %n node (0)
 *     %N host   %u user   %x the job's name   %% a percent sign
 *
 * Numbers take a width up to 10: "%3t" is 007. Other signs stay as they are. In a name with a
 * backslash all do, and the backslash goes. Pure.
 */
#ifndef DIVVY_CMD_SLURM_SRUN_FILENAME_PATTERN_H
#define DIVVY_CMD_SLURM_SRUN_FILENAME_PATTERN_H

#include <stdbool.h>
#include <stdint.h>

/* All borrowed. */
struct srun_pattern_values {
    uint64_t job, array, index; /* array: the job itself where there is none */
    uint32_t step, process;
    const char *host, *user, *name;
};

/* Caller frees. */
char *srun_expand_pattern(const char *words, const struct srun_pattern_values *n);

/* Has a name the step's number? NULL has none. */
bool srun_pattern_has_step(const char *words);

/*
 * "none" is no file, "all" is that of srun, and a number means the one process that has it. The name
 * that is left for `process`; NULL: it has that of srun. `words` may be NULL.
 */
const char *srun_pattern_for_task(const char *words, uint32_t process);

#endif
