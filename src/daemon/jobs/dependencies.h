/*
 * dependencies.h - what a dependency needs from the jobs that it names.
 */
#ifndef DIVVY_DAEMON_JOBS_DEPENDENCIES_H
#define DIVVY_DAEMON_JOBS_DEPENDENCIES_H

#include "daemon/jobs/jobs.h"

/* "afterok:41 can never be met: ...". The caller frees it. */
char *dependency_never_text(const struct depend *item);

#endif
