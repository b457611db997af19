/* slurm.h - what the files of `divvy slurm` share. */
#ifndef DIVVY_CMD_DIVVY_ADMIN_SLURM_H
#define DIVVY_CMD_DIVVY_ADMIN_SLURM_H

#include "client/command/subcommand.h"
#include "slurm/conf/adopt.h"

struct slurm_args {
    const char *subcommand; /* "check", "conf", "sync" */
    const char *dir;        /* of Slurm's files; conf: where they are written. NULL: not said */
    const char *node;       /* NULL: this machine's short name */
    bool once;
    bool diff; /* conf: `dir` is read, and a patch is printed */
};

/* `divvy slurm conf`: prints files for this node, or writes them into an empty folder. */
int slurm_conf(const struct session *s, const struct slurm_args *c);

/* Prints the adoption as a unified diff, and its notes on stderr. Changes nothing. */
int slurm_diff(const struct slurm_site *site, const struct slurm_adoption *a,
               const struct slurm_host *host, const struct slurm_counts *counts, struct err *e);

/* `divvy slurm sync`: Slurm's counts follow every cut, until it is ended. */
int slurm_sync(const struct session *s, const struct slurm_args *c);

#endif
