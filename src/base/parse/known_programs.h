/*
 * known_programs.h - the shells, and the wrappers: programs that run their arguments as a command.
 *
 * Whatever asks whether a word of a command is one of these asks here, so a new tool is one row.
 * A word may be a path. No I/O.
 *
 *     program_is_shell("/bin/bash")     true
 *     program_wrapper("poetry")->verb   "run"
 */
#ifndef DIVVY_BASE_PARSE_KNOWN_PROGRAMS_H
#define DIVVY_BASE_PARSE_KNOWN_PROGRAMS_H

#include <stddef.h>

enum shell_dialect {
    SHELL_DIALECT_NONE = 0, /* not a shell */
    SHELL_DIALECT_POSIX,
    SHELL_DIALECT_OTHER, /* fish and csh */
};

/* The name may end in a version, as ksh93 does. */
enum shell_dialect program_shell_dialect(const char *word);
bool program_is_shell(const char *word);
bool program_is_posix_shell(const char *word);

/* The lists are words, each between two blanks. */
struct wrapper {
    const char *names;
    const char *verb;   /* its first argument; NULL: none */
    const char *valued; /* the options whose value is the next word; NULL: they are not known */
    size_t operands;    /* between the options and the command */
    bool container;     /* the command sees other files */
};

/* Returns NULL if `word` names no wrapper. */
const struct wrapper *program_wrapper(const char *word);

/* The file name of a program in PATH or in a bin directory, else "": ./node may be anybody's. */
const char *program_installed_name(const char *word);
/*
 * Skips assignments, and the wrappers whose options are known. Returns the program and its arguments,
 * or NULL if there is none. In `uv run -`, the wrapper is the program.
 */
char *const *program_unwrap(char *const *words);
/* The index of the script that Python or a POSIX shell is given in `argv`, or 0 if it is uncertain. */
size_t program_script_index(char *const *argv);

#endif
