/*
 * guesses.h - carries out the subcommands of other queues, and ranges of job IDs.
 *
 *     ls           ->  queue
 *     queue 7      ->  show 7, and likewise history 7
 *     retry 7      ->  submit --again 7, if job 7 has ended
 *     cancel 1-4   ->  cancel 1 3, if those are the caller's unfinished jobs in the range
 *
 * A guess that changes a job applies only to the caller's own jobs, even for an operator. If it
 * does not apply, the command line stays as it is, and subcommand_suggest names the subcommand.
 */
#ifndef DIVVY_CMD_DIVVY_GUESSES_H
#define DIVVY_CMD_DIVVY_GUESSES_H

#include "client/command/subcommand.h"

/*
 * `words` begins with the subcommand. Stores the words to run in *ret_words (see strv_free), and may
 * ask divvyd for that. Prints errors and returns an exit status.
 */
int guesses_apply(const struct session *s, char *const *words, char ***ret_words);

#endif
