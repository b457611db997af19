/*
 * sbatch.h - options of Slurm's sbatch, as ours.
 *
 * What has a counterpart becomes that; what has none is named in a note and
 * left out; what asks for another machine, for two things at once or for a GPU
 * that is not given in that way (gres.h) is refused with file and line.
 *
 *     script_parse_sbatch("train.sh", text, len, &found, e);
 *     sbatch_translate("train.sh", &found, false, &ours, &note, e);
 *     job_options_parse_directives("train.sh", ours.argv, ours.lines, ours.count, &options, e);
 *
 * Pure.
 */
#ifndef DIVVY_SLURM_OPTIONS_SBATCH_H
#define DIVVY_SLURM_OPTIONS_SBATCH_H

#include "config/script_directives.h"

/*
 * Words of line 0 are those of sbatch's command line, in front of the script's: they count where
 * both say the same thing.
 * `own_gpu`: the job's GPU is said by options of ours, and what these lines ask for is not
 * looked at. `ret` is script_options_done's. *ret_note (owned) names what was left out; NULL: nothing.
 */
int sbatch_translate(const char *file, const struct script_options *found, bool own_gpu,
                     struct script_options *ret, char **ret_note, struct err *e);

/* How many words the option of sbatch's at words[0] has; 0: it has none of that name. */
size_t sbatch_option_arg_count(char *const *words);

/*
 * "test-only" of "--test-only", "--test" or such a letter: a flag that says how to submit and nothing
 * of the job. NULL: it is none.
 */
const char *sbatch_submit_flag(const char *word);

/* Do sbatch's own words (of line 0) say what `word`, an option of its, is about? */
bool sbatch_is_given(const struct script_options *said, const char *word);

/* "unrecognized option '--tme=1h'; did you mean --time?", of such a word. Caller frees. */
char *sbatch_unknown_option_text(const char *word);
/* sbatch refuses a misspelled option in a script (-EINVAL), but not another site's own. */
int sbatch_check_names(const char *file, const struct script_options *found, struct err *e);

/*
 * Our option ("cpus") for a word that names one of sbatch's ("--cpus-per-task=4", "-c"), or the
 * nearest where none is the same; NULL: none is near, or that is no option of sbatch.
 */
const char *sbatch_suggest_divvy_option(const char *word);

/*
 * One option of sbatch's on a command line (NULL-terminated), as ours: "--gres=gpu:1" is
 * "--gpus=1". How many words it took; 0: sbatch has none of that name, or its value cannot be.
 * *ret_ours is the caller's; NULL: it has no counterpart.
 */
size_t sbatch_translate_option(char *const *words, char **ret_ours);

#endif
