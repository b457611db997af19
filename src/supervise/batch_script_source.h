/*
 * batch_script_source.h - decides whether a batch script runs from its file or from the submitted
 * copy.
 *
 * A script's text is submitted with the job and normally runs from memory, so the file may be
 * edited in the meantime. A script that looks for neighbouring files (`cd "$(dirname "$0")"`,
 * Python imports) needs its real path, and runs from the file if that is unchanged. Shells read
 * their script incrementally, which makes later edits dangerous, so a shell script runs from its
 * file only if it refers to its own name.
 *
 *     char **argv = script_file_argv(&spec->job, &warning);
 *     if (argv)
 *         execve(argv[0], argv, env);
 */
#ifndef DIVVY_SUPERVISE_BATCH_SCRIPT_SOURCE_H
#define DIVVY_SUPERVISE_BATCH_SCRIPT_SOURCE_H

#include "core/job/job.h"

enum script_path_need {
    SCRIPT_NEEDS_NO_PATH = 0, /* it does not use its own path */
    SCRIPT_NEEDS_NAME,        /* a shell script that uses its own name, as in `echo "usage: $0"` */
    SCRIPT_NEEDS_DIR,         /* it may look for files in its directory */
};

/* Classifies a script that starts with "#!". Pure. */
enum script_path_need script_classify(const char *text);

/*
 * Returns the command that runs the job's script from its file: the interpreter and its optional
 * argument, as the kernel parses them, the absolute path, and the job's arguments. Returns NULL if
 * the submitted copy should run; `*ret_warning` is then a warning for the user, or NULL. The caller
 * frees both. Reads the file, so call it as the job's user.
 */
char **script_file_argv(const struct job_spec *job, char **ret_warning);

/*
 * For a script that begins like "#!/bin/bash -l": returns a command that runs it from `path`, and
 * puts `directory` first in PATH after the login profile, which replaces PATH on Debian. The shell
 * sources the script, since a second shell would lack the profile's functions, and Lmod's profile
 * overwrites BASH_ENV. NULL for other scripts. The caller frees it with strv_free.
 */
char **script_login_argv(const struct job_spec *job, const char *path, const char *directory);

#endif
