/*
 * batch_script_source.h - decides whether a batch script runs from its file or from the submitted
 * copy.
 *
 * A script's text is submitted with the job and normally runs from memory, so the file may be
 * edited in the meantime. That copy has the file's name, in another directory
 * (container/directory.h). A script that looks for neighbouring files (`cd "$(dirname "$0")"`,
 * Python imports) needs its real path, and runs from the file if that is unchanged. Shells read
 * their script incrementally, which makes later edits dangerous, so a shell script runs from its
 * file only if it refers to its own name. If the file has changed and the script uses its
 * directory (script_location.h), neither version is the submitted job, so it does not start.
 *
 *     if (script_file_argv(&spec->job, &argv, &e) > 0)
 *         execve(argv[0], argv, env);
 */
#ifndef DIVVY_SUPERVISE_BATCH_SCRIPT_SOURCE_H
#define DIVVY_SUPERVISE_BATCH_SCRIPT_SOURCE_H

#include "core/job/job.h"

/*
 * Returns 1 and the command that runs the job's script from its file: the interpreter and its
 * optional argument, as the kernel parses them, the absolute path, and the job's arguments. The
 * caller frees it. Returns 0 if the submitted copy should run, and -ESTALE if neither may. Reads the
 * file, so call it as the job's user.
 */
int script_file_argv(const struct job_spec *job, char ***ret_argv, struct err *e);

/* The program in the script's first line, or NULL. The caller frees it. */
char *script_interpreter(const char *script);

/*
 * Debian's login profile replaces PATH, so a script that begins like "#!/bin/bash -l" would lose the
 * Slurm commands. The next two functions restore them after the profile.
 */

/*
 * The text of the submitted copy. A login script sets PATH on the line of its first command. `env`
 * is the task's own environment. The caller frees the result.
 */
char *script_copy_text(const struct job_spec *job, char *const *env);

/*
 * For a login script that runs from its file: changes `argv`, from script_file_argv, and the shell's
 * `env`. `task_env` is the task's own environment. May open a descriptor for the shell.
 */
void script_restore_path(const struct job_spec *job, char *const *task_env, char ***argv,
                         char ***env);

#endif
