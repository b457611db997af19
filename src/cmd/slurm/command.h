/*
 * command.h - shared code of the Slurm-compatible commands.
 *
 * squeue, scancel, sbatch, sinfo, scontrol, sacct and the others are one program that dispatches on
 * argv[0] to the command_* function of that name. Their output (slurm/format) and exit codes match
 * Slurm 22.05, because programs depend on both. An option that has no meaning on a single node is
 * ignored: with a warning if it selects jobs or nodes, and otherwise with advice (advice.h).
 */
#ifndef DIVVY_CMD_SLURM_COMMAND_H
#define DIVVY_CMD_SLURM_COMMAND_H

#include <getopt.h>

#include "client/rpc/client.h"
#include "config/script_directives.h"

int command_squeue(int argc, char **argv);
int command_scancel(int argc, char **argv);
int command_sbatch(int argc, char **argv);
int command_sinfo(int argc, char **argv);
int command_scontrol(int argc, char **argv);
int command_sacct(int argc, char **argv);
int command_sshare(int argc, char **argv);
int command_sacctmgr(int argc, char **argv);
int command_salloc(int argc, char **argv);
int command_srun(int argc, char **argv); /* srun outside a job; see srun/ for inside */

extern const char *command_name; /* the name that the program was invoked as */

/* Prints "squeue: error: text" to standard error. Returns 1. */
int command_fail(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* Prints "squeue: text" to standard error. */
void command_note(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* Prints the --help hint after getopt has reported a bad option. Returns 1. */
int command_usage(void);
/* Does the host list include this host? */
bool command_nodelist_has_host(const char *names);
/* Warns that the current option is ignored, unless its value is this host or the partition. */
void command_warn_ignored(const struct option *options, int index, int letter);
/* Prints "slurm 22.05.8 …" for --version. Returns 0. */
int command_version(void);

/*
 * Adds options from environment variables such as SBATCH_TIMELIMIT (`prefix` "SBATCH_"), unless the
 * command-line options in `ret` already have that setting. Returns the variables used, separated by
 * spaces ("SBATCH_TIMELIMIT=5"), or NULL. Caller frees.
 */
char *command_add_env_options(const char *prefix, struct script_options *ret);

/* Connects to divvyd, waiting if it is starting. On failure, prints the error and returns NULL. */
struct client *command_connect(void);
/* This host's name, as in SLURM_JOB_NODELIST. */
const char *command_host(void);
/* The caller's user name, or else their UID. */
const char *command_user(void);
/* The name of a group; valid until the next call. */
const char *command_group(gid_t gid);
/* Writes to standard output. Returns 0, or 1 on failure. */
int command_print(const struct text *t);
/*
 * Prints `take_answer`, whose last member is an empty list, filling that list with the values that
 * `next` returns until NULL. The values are streamed to save memory. Takes the references to all of
 * them. Returns 0, or 1 on failure.
 */
int command_print_list(json_t *take_answer, json_t *(*next)(void *arg), void *arg);

#endif
