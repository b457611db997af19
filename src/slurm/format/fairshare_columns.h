/*
 * fairshare_columns.h - what sshare and sacctmgr can show of accounts and their users.
 *
 * Tables for output_format.h; a row is a struct slurm_fairshare_row. Pure.
 */
#ifndef DIVVY_SLURM_FORMAT_FAIRSHARE_COLUMNS_H
#define DIVVY_SLURM_FORMAT_FAIRSHARE_COLUMNS_H

#include "core/proto/fairshare_report.h"
#include "slurm/format/output_format.h"

struct slurm_fairshare_row {
    const struct fairshare_row *row;
    const char *user; /* "": the account itself */
};

extern const struct slurm_field slurm_sshare_fields[];   /* of sshare */
extern const struct slurm_field slurm_sacctmgr_fields[]; /* of sacctmgr */

#endif
