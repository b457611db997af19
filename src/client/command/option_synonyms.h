/*
 * option_synonyms.h - accepts other tools' spellings of the options of the job commands.
 *
 *     submit --after 17 --label x ./run   ->  submit --dependency afterok:17 --name x ./run
 *     cancel --all                        ->  cancel --mine
 *     submit --gres gpu:2 --delay 10m     ->  submit --gpus 2 --begin now+10m
 *
 * Besides the spellings that divvy(1) lists, --depends-on-all means --dependency, and --stashed and
 * --paused mean --hold. `change` takes --first, --front and --top for --next, `queue` takes
 * --states, --status and -s for --state, and `history` takes --limit for --last. Where --all means
 * --mine, so do -a and the word `all`. `run` ignores -it.
 *
 * Only words that the subcommand would refuse are replaced, so a synonym never makes an abbreviation
 * ambiguous. foreign_option_hint.h explains the options that have no exact equivalent.
 */
#ifndef DIVVY_CLIENT_COMMAND_OPTION_SYNONYMS_H
#define DIVVY_CLIENT_COMMAND_OPTION_SYNONYMS_H

#include <argp.h>

/*
 * Rewrites argv in place, up to the job's command, and returns the new argc, which is never larger.
 * `own` and `common` are the subcommand's options. New words last as long as the process. Exits
 * through subcommand_reject_args if a synonym would override another option.
 */
int option_synonyms_apply(const char *subcommand, const struct argp_option *own,
                          const struct argp_option *common, int argc, char **argv);

#endif
