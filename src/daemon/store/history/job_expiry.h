/*
 * job_expiry.h - deletes the jobs that are past the retention time. Internal to store.
 *
 * A sweep expires whole. Its jobs are kept while any job of the array or batch file, or of their
 * reruns, is unfinished or has ended recently. A copy is kept at least as long as its original.
 */
#ifndef DIVVY_DAEMON_STORE_HISTORY_JOB_EXPIRY_H
#define DIVVY_DAEMON_STORE_HISTORY_JOB_EXPIRY_H

#include "daemon/store/store.h"

/* As store_prune, for jobs. */
int job_expiry_prune(struct store *s, struct now before, uint32_t max, struct err *e);

#endif
