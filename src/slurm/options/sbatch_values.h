/*
 * sbatch_values.h - values of sbatch's that we write in another way. Inside slurm/options/sbatch.c. Pure.
 */
#ifndef DIVVY_SLURM_OPTIONS_SBATCH_VALUES_H
#define DIVVY_SLURM_OPTIONS_SBATCH_VALUES_H

/*
 * The name of an output file: signs that say of sbatch's own script what is always the same
 * (%s %n %J) are replaced, the others are ours, too. With a backslash in it all of them stay as
 * they are, and the backslash goes. Caller frees.
 */
char *sbatch_translate_output(const char *words);

/* "7,8" is "afterany:7,afterany:8". Caller frees. */
char *sbatch_translate_dependency(const char *words);

/*
 * Of --export what our --env is to say: without ALL, what a login sets and what is named. Names
 * that are not set do no harm. Caller frees.
 */
char *sbatch_translate_export(const char *words);

#endif
