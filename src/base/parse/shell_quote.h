/*
 * shell_quote.h - words of a command line, as somebody can type them again.
 *
 * For messages that repeat what was typed, corrected:
 *
 *     shell_quote_args(&t, argv, 3);     // python3 train.py --name 'my run'
 *     shell_quote_bash_command(&t, argv);  // bash -c 'cd x && python3 train.py'
 *
 * Pure.
 */
#ifndef DIVVY_BASE_PARSE_SHELL_QUOTE_H
#define DIVVY_BASE_PARSE_SHELL_QUOTE_H

#include "base/text.h"

/* Appends one word, in quotes where a shell would change it. */
void shell_quote_arg(struct text *t, const char *word);

/* Appends n words with spaces between them, and one before them where `t` does not end with one. */
void shell_quote_args(struct text *t, char *const *words, size_t n);

/*
 * Appends bash -c '…' with words that were meant for a shell (NULL-terminated): its operators
 * and variables work there. `more` (may be NULL) is what follows in the same shell.
 */
void shell_quote_bash_command(struct text *t, char *const *words, const char *more);

/* Is it one of a shell's operators, as && and | are? */
bool shell_is_operator(const char *word);

#endif
