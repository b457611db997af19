/*
 * mail.h - --mail-type and --mail-user: mail when a job starts or has ended.
 *
 * They become what --on-start and --on-end of the job run: a few lines for sh that hand a
 * mail to the machine's sendmail. So it is sent by a small job of its owner's, and divvyd
 * sends nothing. What --on-start and --on-end say themselves is run after it.
 *
 *     mail_add_hooks("END,FAIL", "ann@example.org", &spec, e);
 *
 * Pure.
 */
#ifndef DIVVY_SLURM_OPTIONS_MAIL_H
#define DIVVY_SLURM_OPTIONS_MAIL_H

#include "core/job/job.h"

/*
 * `types`: words of sbatch's --mail-type in any case; `to`: addresses with commas between
 * them, NULL: whoever the job runs as. -EINVAL.
 */
int mail_add_hooks(const char *types, const char *to, struct job_spec *ret, struct err *e);

#endif
