/*
 * option_hint.h - what to type instead of an option that there is not.
 *
 * For the lines of `divvy submit` and `divvy run`, into which people type what sbatch, srun and
 * docker take. The hint is the whole line, corrected:
 *
 *     submit --gres=gpu:1 -p long x.sh   ->  "divvy submit --gpus=1 -p long x.sh"
 *     run -it --gpus 1 bash              ->  "divvy run --gpus 1 bash", for a terminal is given anyway
 *
 * Pure.
 */
#ifndef DIVVY_CLIENT_COMMAND_OPTION_HINT_H
#define DIVVY_CLIENT_COMMAND_OPTION_HINT_H

#include <stddef.h>

/*
 * A sentence for the option words[at], which begins with "-"; words[0] is the verb, the last is
 * NULL. `near`: the name of the option that is spelled nearest, or NULL. NULL when nothing is
 * known. Caller frees.
 */
char *hint_for_option(char *const *words, size_t at, const char *near);

#endif
