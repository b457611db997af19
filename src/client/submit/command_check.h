/*
 * command_check.h - can the command of a job run at all?
 *
 * A slip of the keyboard is seen when the job is submitted, and not in the
 * morning. The program is looked for as the job will do it: along its own PATH,
 * from its own folder, by the user himself. Words that only a shell knows
 * (source, cd, LR=1) get the line that works.
 *
 *     struct command_check_input call = { .argv = argv, .cwd = cwd, .env = env,
 *                                  .before = "divvy submit --gpus 1" };
 *     command_check(&call, e);
 *     // "there is no program ./trian.sh in /home/anna; did you mean
 *     //  divvy submit --gpus 1 -- ./train.sh?"
 *
 * Looks at files; runs nothing.
 */
#ifndef DIVVY_CLIENT_SUBMIT_COMMAND_CHECK_H
#define DIVVY_CLIENT_SUBMIT_COMMAND_CHECK_H

#include <stdbool.h>

#include "base/err.h"

/* All borrowed; the lists end with NULL. */
struct command_check_input {
    char *const *argv;
    const char *cwd;    /* absolute */
    char *const *env;   /* NULL: empty */
    const char *before; /* what is typed before "-- COMMAND", for the line that works */
};

/*
 * -ENOENT: there is no such program; -EACCES: there is one, and this user
 * cannot execute it. 0 in doubt.
 */
int command_check(const struct command_check_input *c, struct err *e);

/*
 * -ENOENT: the program is there, and runs a script that is not: "python3 trian.py".
 * -EAGAIN: so it seems, but who knows what all the words before it mean: "torchrun trian.py".
 */
int command_check_script_arg(const struct command_check_input *c, struct err *e);

/* The first variable that a job has and no shell will put in: "$DIVVY_ARRAY_INDEX". NULL: none. */
char *command_unexpanded_variable(char *const *argv);

/* As command_check, of words for a shell alone: for what runs where we cannot look, as in a container. */
int command_check_shell_syntax(const struct command_check_input *c, struct err *e);

/* -ENOENT: the text of a script begins with #! and a program that is not there. */
int command_check_interpreter(const char *name, const char *text, struct err *e);

/* Is it a name without a slash, found along the PATH of `env`? */
bool command_in_path(const char *name, const char *cwd, char *const *env);

#endif
