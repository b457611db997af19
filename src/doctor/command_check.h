/*
 * command_check.h - commands that somebody pasted, or that stand in a script: what would happen,
 * and what to type instead. Nothing is run.
 *
 *     command_check_args(&facts, words, &found);                     // divvy doctor -- nvidia-smi …
 *     command_check_text(&facts, "setup.sh", text, len, &found);      // with file and line
 *
 * Rules are as in doctor.h: they speak when it is certain. Some know it by the command alone;
 * others hold it against the cards that are here, and are silent where there are none.
 */
#ifndef DIVVY_DOCTOR_COMMAND_CHECK_H
#define DIVVY_DOCTOR_COMMAND_CHECK_H

#include "doctor/doctor.h"
#include "doctor/shell_parse.h"

/* A command and those around it: what is missing may follow, or have been done before. */
struct command_context {
    const struct commands *all;
    size_t at;
};

struct command_rule {
    const char *id;
    enum severity severity;
    void (*look)(const struct facts *f, const struct command_context *p, struct findings *ret);
};

/* The n-th of all; NULL behind the last. */
const struct command_rule *command_rule(size_t n);

/* A command whose words a shell has made already; one word with blanks is a line of shell. */
void command_check_args(const struct facts *f, char *const *words, struct findings *ret);

/* A file. Call findings_finalize when all are read. */
void command_check_text(const struct facts *f, const char *file, const char *text, size_t len,
                        struct findings *ret);

/* ---- for the files with rules; each list ends with an id NULL ---- */

extern const struct command_rule smi_rules[];
extern const struct command_rule mig_create_rules[];
extern const struct command_rule launch_rules[];

const struct command *command_context_current(const struct command_context *p);

#endif
