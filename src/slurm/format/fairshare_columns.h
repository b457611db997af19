/*
 * fairshare_columns.h - the account and user fields of sshare and sacctmgr.
 *
 * These are field tables for output_format.h; a row is a struct slurm_fairshare_row. No I/O.
 */
#ifndef DIVVY_SLURM_FORMAT_FAIRSHARE_COLUMNS_H
#define DIVVY_SLURM_FORMAT_FAIRSHARE_COLUMNS_H

#include "core/proto/fairshare_report.h"
#include "slurm/format/output_format.h"

struct slurm_fairshare_row {
    const struct fairshare_row *row;
    const char *user; /* "": the account itself */
};

extern const struct slurm_field slurm_sshare_fields[];
extern const struct slurm_field slurm_sacctmgr_fields[];

#endif
