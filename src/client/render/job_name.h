/*
 * job_name.h - default job names, and names with arguments that distinguish the jobs of a sweep.
 *
 *   python3 -u train.py --lr 0.1  ->  "train.py"; shown to its owner as "train.py --lr 0.1"
 *
 * No I/O.
 */
#ifndef DIVVY_CLIENT_RENDER_JOB_NAME_H
#define DIVVY_CLIENT_RENDER_JOB_NAME_H

#include "base/text.h"

/*
 * Returns the name of the script or module that an interpreter or launcher runs, else the program's
 * name, or "job" if that is not a valid name. Caller frees.
 */
char *job_name_of(char *const *command);

/* Returns the index of the argument that job_name_of uses; 0: the program itself. */
size_t job_name_arg_index(char *const *command);

/* Appends `name`, followed by the command's arguments if it is the default name. */
void job_name_add_with_args(struct text *t, const char *name, char *const *command);

#endif
