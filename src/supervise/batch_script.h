/*
 * batch_script.h - under which name a submitted script runs.
 *
 * A script's text goes along with its job and runs from memory, so that the
 * file may be edited meanwhile. But a script that looks for what lies beside it
 * (`cd "$(dirname "$0")"`, Python's imports) has to run from its file. It does,
 * as long as the file still has that text. Shells read on while they run, and an
 * edited file would confuse them: a shell script runs from its file only when it
 * asks for its own name.
 *
 *     char **words = script_file_argv(&spec->job, &warning);
 *     if (words)
 *         execve(words[0], words, env);
 */
#ifndef DIVVY_SUPERVISE_BATCH_SCRIPT_H
#define DIVVY_SUPERVISE_BATCH_SCRIPT_H

#include "core/job/job.h"

enum script_path_need {
    SCRIPT_NEEDS_NO_PATH = 0, /* it does not ask where it lies */
    SCRIPT_NEEDS_NAME,        /* a shell script that uses its own name, as in `echo "usage: $0"` */
    SCRIPT_NEEDS_DIR,         /* it may look for its folder */
};

/* What a text that begins with "#!" needs. Pure. */
enum script_path_need script_classify(const char *text);

/*
 * The command that runs the job's script from its file: the interpreter and its
 * one argument, as the kernel reads them, the file's whole path, and the job's
 * arguments. NULL: the text in memory is to be run; then *ret_warning, where it
 * is not NULL, says what will be missed. The caller frees both. To be asked as
 * the job's user: reads the file.
 */
char **script_file_argv(const struct job_spec *job, char **ret_warning);

#endif
