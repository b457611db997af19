/*
 * mail.h - implements --mail-type and --mail-user as job hooks.
 *
 * The options become the job's --on-start, --on-time-warning and --on-end commands: a few lines of
 * sh that pass a message to the local sendmail. The mail is thus sent by a small job that runs as
 * the owner, never by divvyd. The user's own commands for these events run afterwards.
 *
 *     mail_add_hooks("END,FAIL", "ann@example.org", &spec, e);
 *
 * No I/O.
 *
 * An array's single mail at its end knows only how many tasks did not complete, so TIME_LIMIT is
 * the same as FAIL there.
 */
#ifndef DIVVY_SLURM_OPTIONS_MAIL_H
#define DIVVY_SLURM_OPTIONS_MAIL_H

#include "core/job/job.h"

/*
 * `types`: the value of sbatch's --mail-type, case-insensitive. `to`: comma-separated addresses, or
 * NULL for the job's user. -EINVAL: either is invalid.
 */
int mail_add_hooks(const char *types, const char *to, struct job_spec *ret, struct err *e);

#endif
