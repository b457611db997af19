/*
 * shell_parse.h - the commands in a piece of shell text, one by one. Nothing is run or expanded.
 *
 *     sudo nvidia-smi -i 0 -mig 1 && \
 *       docker run --gpus '"device=0,1"' image     # two commands, of lines 1 and 2
 *
 * Guides and settings can be read as well: their prose gives commands that nobody knows, and a
 * list such as ["nvidia-smi", "-L"] is a command. Words are as the program would get them: quotes, comments, redirections and line breaks are
 * gone. What a shell would put in for $X or $(…) nobody knows here: such a word is not plain.
 */
#ifndef DIVVY_DOCTOR_SHELL_PARSE_H
#define DIVVY_DOCTOR_SHELL_PARSE_H

#include <stdbool.h>
#include <stddef.h>

#include "base/text.h"

struct command {
    char **words; /* NULL-terminated; assignments in front are words, too */
    size_t count, alloc;
    unsigned line; /* of its first word, from 1 */
};

struct commands {
    struct command *list;
    size_t count, alloc;
};

#define COMMANDS_INIT                                                                              \
    {                                                                                              \
        .list = NULL                                                                               \
    }

void commands_done(struct commands *c);

/* Appends the commands of `text`; its first line has the number `line`. */
void shell_read(const char *text, size_t len, unsigned line, struct commands *ret);

/* Appends one command whose words are known already. */
void commands_add(struct commands *c, char *const *words, unsigned line);

/*
 * The words behind a program, whatever stands in front of it (sudo, env, ExecStart=, a path);
 * NULL: the command does not run it.
 */
char *const *command_args_after(const struct command *c, const char *program);

/*
 * What a variable is set to: "X=1 prog", "export X=1", "-e X=1", and as others write it,
 * os.environ["X"] = "1" and X: "1". NULL: it is not.
 */
const char *command_variable_value(const struct command *c, const char *variable);

/* Does a program get this word as it stands here? */
bool shell_word_is_literal(const char *word);

/* Appends words as they may be typed. */
void shell_format_args(struct text *t, char *const *words);

#endif
