/*
 * command.h - what Slurm's commands share here.
 *
 * They are one program, which is called by their names: squeue, scancel, sbatch, sinfo,
 * scontrol, sacct and others, each a function of its name. They write what Slurm 22.05 writes
 * (slurm/format/job_values.h, slurm/format/output_format.h) and exit as it does, since programs compare both. What asks
 * for something that one machine does not have is told on standard error and does no harm.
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
int command_srun(int argc, char **argv); /* of src/srun, where there is no job */

extern const char *command_name; /* by which it was called */

/* "squeue: error: text" on standard error; always 1. */
int command_fail(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* "squeue: text" */
void command_note(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* getopt has told what is wrong with an option; always 1. */
int command_usage(void);
/* Does a list of machines have this one? Jobs that have not begun are on none. */
bool command_nodelist_has_host(const char *names);
/* An option that has no meaning here; told, unless its value is right anyway. */
void command_warn_ignored(const struct option *options, int index, int letter);
/* "slurm 22.05.8 …", as --version has it; always 0. */
int command_version(void);

/*
 * Adds what variables as SBATCH_TIMELIMIT say of a job, where the words in `ret`, all of line 0, say
 * nothing of it. `prefix`: "SBATCH_". Gives "SBATCH_TIMELIMIT=5", those that were taken, with a blank
 * between them; NULL: none. Caller frees.
 */
char *command_add_env_options(const char *prefix, struct script_options *ret);

/* Connects, and waits for a daemon that just starts; NULL: it was told. */
struct client *command_connect(void);
/* The name of this machine, as jobs have it in SLURM_JOB_NODELIST. */
const char *command_host(void);
/* The name of whoever calls, or his number. */
const char *command_user(void);
/* The name of a group, for as long as no other is asked for. */
const char *command_group(gid_t gid);
/* Writes to standard output; 1 when that fails. */
int command_print(const struct text *t);
/*
 * The same with `answer`, whose last value is an empty list, and what `next` makes for that list until
 * it is NULL: one after the other, since all of them together would take much memory. Both are decrefed.
 */
int command_print_list(json_t *take_answer, json_t *(*next)(void *arg), void *arg);

#endif
