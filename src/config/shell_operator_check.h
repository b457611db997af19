/*
 * shell_operator_check.h - detects shell operators in a command that no shell will run.
 *
 * The words of a batch line are passed to the program unchanged. "a > b" cannot do what its author
 * meant, "find -exec cat {} ;" does, and "cut -d | -f2" probably does. "a|b" may be either.
 */
#ifndef DIVVY_CONFIG_SHELL_OPERATOR_CHECK_H
#define DIVVY_CONFIG_SHELL_OPERATOR_CHECK_H

#include <stddef.h>

enum shell_syntax {
    SHELL_SYNTAX_NONE = 0, /* an ordinary argument */
    SHELL_SYNTAX_POSSIBLE, /* an argument or an operator: warn */
    SHELL_SYNTAX_OPERATOR, /* a pipe, list or redirection: refuse */
};

/*
 * Classifies a non-empty `word` as it was typed, with its quotes. `before` has the `count`
 * preceding words; `next` is the first character of the following word, or 0.
 */
enum shell_syntax shell_syntax_of(const char *word, char *const *before, size_t count, char next);

#endif
