/*
 * wait_comment.h - how `divvy slurm sync` tells `divvy why` that a job waits on its node.
 *
 * It sets the job's AdminComment, unless the site uses that field:
 *
 *     divvy: attempt 1 is waiting on gpu01 for its slices: CAUSE
 *     divvy: attempt 1 is requeued from gpu01, because CAUSE
 *
 * The comment can outlast its attempt, so a reader compares the number.
 */
#ifndef DIVVY_SLURM_CLIENT_WAIT_COMMENT_H
#define DIVVY_SLURM_CLIENT_WAIT_COMMENT_H

#include "core/job/api_views.h"

#define SLURM_WAIT_COMMENT "divvy: attempt %u is "
#define SLURM_WAIT_WAITING "waiting on "

/*
 * What follows "is" in the comment of the job's latest attempt, or NULL. Asks slurmctld, and
 * slurmdbd for a job that slurmctld has forgotten. Caller frees.
 */
char *slurm_wait_read(const struct job_view *v);

/* If Slurm ended the job as TIMEOUT while it waited on its only node, `v->exit` then says so. */
void slurm_wait_explain_timeout(struct job_view *v);

#endif
