/*
 * command_line.h - a subcommand's arguments, split by its own option tables but not acted upon.
 *
 * That tells the job in `gpu02:41` from the value in `--name run:2`, and knows every abbreviation.
 * The tables come from the session's `inspect` hook.
 */
#ifndef DIVVY_CMD_DIVVY_REMOTE_COMMAND_LINE_H
#define DIVVY_CMD_DIVVY_REMOTE_COMMAND_LINE_H

#include "client/submit/submission.h"

struct command_item {
    const char *option; /* its long name; NULL: an argument */
    char *value;        /* the end of words[word], or all of it; NULL: none */
    int word;
};

struct command_line {
    char **words; /* a copy, from the subcommand on */
    struct command_item *items;
    size_t count, alloc;
    bool submits;                 /* it is submit or run, and `items` ends before the command */
    struct submission submission; /* with `submits` */
};

void command_line_done(struct command_line *l);
/* False if the subcommand's own parser would print an error or its help, and exit. */
bool command_line_parse(struct command_line *l, char *const *words, const struct argp_option *own,
                        const struct argp_option *common);
/* The last use of an option, or NULL. */
const struct command_item *command_line_find(const struct command_line *l, const char *option);

#endif
