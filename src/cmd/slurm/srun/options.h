/*
 * options.h - what was said to srun.
 *
 * Slurm's options that have a meaning on one machine are taken, those that
 * have none here are named in a note and left out, what cannot be done is
 * refused. Options end at the first word that is none: the command.
 *
 * Pure but for getopt's own state.
 */
#ifndef DIVVY_CMD_SLURM_SRUN_OPTIONS_H
#define DIVVY_CMD_SLURM_SRUN_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/text.h"
#include "cmd/slurm/srun/gpu_binding.h"

struct srun_options {
    uint32_t tasks;             /* 0: as many as the job says */
    struct srun_gpus gpus;      /* nothing said: as the job says */
    const char *output, *error; /* files; NULL: those of srun */
    const char *input, *cwd;    /* NULL: those of srun */
    const char *exported;       /* of the environment; NULL: all */
    bool append;                /* to its files */
    bool overlap;               /* a slice that has a step is as good as a free one */
    bool kill_on_bad_exit;      /* one that fails ends the others */
    bool label;                 /* number of the process before each line */
    bool silent;                /* about what is left out */
    bool version;               /* say which, and no more */
    char *const *command;       /* borrowed, at least one word */
    struct text left_out;       /* "--mpi, --cpu-bind"; "": nothing */
};

void srun_options_done(struct srun_options *w);
/* -EINVAL with a sentence. `ret` is srun_options_done's either way. */
int srun_options_parse(int argc, char **argv, struct srun_options *ret, struct err *e);

#endif
