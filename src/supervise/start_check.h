/*
 * start_check.h - finds out, before `started` is written, whether the host lets a batch job start.
 *
 * divvyd takes `started` for a run: it notifies, charges and releases dependent jobs. A job that may
 * wait for its directory (jobdir_spec.may_wait) therefore has none until its tasks have entered that.
 */
#ifndef DIVVY_SUPERVISE_START_CHECK_H
#define DIVVY_SUPERVISE_START_CHECK_H

#include "supervise/attempt.h"

/*
 * Waits for the setup of the spawned tasks, for at most TASK_SETUP_US. Fails as task_confirm does, and
 * then sets a->later or a->stop.
 */
int start_check_tasks(struct attempt *a, struct err *e);

#endif
