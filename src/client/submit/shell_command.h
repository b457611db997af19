/*
 * shell_command.h - gives bash the commands that only a shell can run.
 *
 * A command whose first word is a program runs directly. Bash gets a command that begins with an
 * assignment or with one of its own words, a whole command in one argument, and a line of a batch
 * file that has operators or variables. The job is named after the program, not after bash.
 *
 *     { "cd src && python3 train.py" }  ->  { "bash", "-c", "cd src && python3 train.py" }
 *
 * A container's command is left as it is, because the image's entry point may expect such words.
 */
#ifndef DIVVY_CLIENT_SUBMIT_SHELL_COMMAND_H
#define DIVVY_CLIENT_SUBMIT_SHELL_COMMAND_H

#include "client/submit/job_spec.h"

/* How the command was written. The texts are borrowed. */
struct shell_source {
    const char *before; /* the command line before it, for suggestions; NULL: give none */
    const char *text;   /* the command as a batch file has it; NULL: only its words are known */
    bool has_syntax;    /* `text` has operators or variables, so its words are incomplete */
    bool checked;       /* an earlier call has accepted it */
};

struct shell_command {
    char **argv;   /* bash, -c and the line */
    char *name;    /* the job's default name */
    char *warning; /* about a missing program; may be NULL */
};

void shell_command_done(struct shell_command *c);

/*
 * Returns 1 and fills `ret`, which must be zeroed, if the command of `spec` needs a shell. Returns 0
 * for other commands. -ENOEXEC: as a job, the line cannot do what it does in a terminal.
 */
int shell_command_make(const struct shell_source *source, const struct job_spec *spec,
                       struct shell_command *ret, struct err *e);

/* True if a job with the command `argv` gets `name` without --name. `argv` may be NULL. */
bool shell_command_has_default_name(char *const *argv, const char *name);

/* Makes `spec` again from its options, because the names of its files may contain the job's name. */
int shell_command_apply(const struct shell_command *c, struct job_options options,
                        struct submit_context where, struct job_spec *spec, struct err *e);

#endif
