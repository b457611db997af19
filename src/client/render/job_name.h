/*
 * job_name.h - what a job is called when nobody says, and how the queue tells a sweep apart.
 *
 *     python3 -u train.py --lr 0.1  ->  "train.py"; for its owner "train.py --lr 0.1"
 *
 * Pure.
 */
#ifndef DIVVY_CLIENT_RENDER_JOB_NAME_H
#define DIVVY_CLIENT_RENDER_JOB_NAME_H

#include "base/text.h"

/*
 * The script's or module's name where the command is an interpreter or a launcher with one,
 * else the program's; "job" where that cannot be a name. Caller frees.
 */
char *job_name_of(char *const *command);

/* Which word of the command that is; 0: the program itself. */
size_t job_name_arg_index(char *const *command);

/* Appends the name, and the arguments where it is the one that the command gives. */
void job_name_add_with_args(struct text *t, const char *name, char *const *command);

#endif
