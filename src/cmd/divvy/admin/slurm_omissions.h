/*
 * slurm_omissions.h - what a move from Divvy's queue to Slurm does not carry over.
 *
 * Each omission is a comment line of accounts.sh. `divvy slurm conf` and install.sh print them.
 */
#ifndef DIVVY_CMD_DIVVY_ADMIN_SLURM_OMISSIONS_H
#define DIVVY_CMD_DIVVY_ADMIN_SLURM_OMISSIONS_H

#include "base/text.h"
#include "config/divvyd_config.h"

#define SLURM_OMISSION "# Not carried over: "

/* Appends one line. `name` follows `what`, and may be "". */
void slurm_omission_add(struct text *t, const char *what, const char *name);

/* Appends the features that a cluster lacks, and the settings outside of accounts and QOS. */
void slurm_omissions_add(struct text *t, const struct divvyd_config *config);

#endif
