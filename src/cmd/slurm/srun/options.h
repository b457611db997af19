/*
 * options.h - parses srun's command line.
 *
 * Slurm options that are meaningful on a single node are applied, other known options are ignored
 * and listed in a warning, and unsupported ones are rejected. The first non-option argument starts
 * the command. No I/O, but it uses getopt's global state.
 */
#ifndef DIVVY_CMD_SLURM_SRUN_OPTIONS_H
#define DIVVY_CMD_SLURM_SRUN_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/text.h"
#include "cmd/slurm/srun/gpu_binding.h"

struct srun_options {
    uint32_t tasks;             /* 0: the job's task count */
    struct srun_gpus gpus;      /* zeroed: the job's settings */
    const char *output, *error; /* filename patterns; NULL: inherited from srun */
    const char *input, *cwd;    /* NULL: inherited from srun */
    const char *exported;       /* --export; NULL: all */
    bool append;                /* --open-mode=append, or SLURM_OPEN_MODE */
    bool overlap;               /* may use a slice that already runs a step */
    bool kill_on_bad_exit;      /* a failing task terminates the others */
    bool label;                 /* prefix each line with the task number */
    bool pty;                   /* the first task gets a terminal, and the others /dev/null */
    bool silent;                /* do not warn about ignored options */
    bool version;               /* print the version and exit */
    char *const *command;       /* borrowed, at least one word */
    struct text left_out;       /* ignored options: "--mpi, --cpu-bind" */
};

void srun_options_done(struct srun_options *w);
/* -EINVAL with a message. Release `ret` with srun_options_done, also after an error. */
int srun_options_parse(int argc, char **argv, struct srun_options *ret, struct err *e);

#endif
