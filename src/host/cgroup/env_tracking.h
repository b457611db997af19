/*
 * env_tracking.h - finds the processes of an attempt by their environment variables.
 *
 * Every task gets DIVVY_ATTEMPT=ID.ATTEMPT and DIVVY_ROOT, and its children inherit them. Without
 * cgroups, this is how they are found after the supervisor has died. A process can escape by
 * clearing its environment, so this is a last resort, reported as `tracking: none`.
 */
#ifndef DIVVY_HOST_CGROUP_ENV_TRACKING_H
#define DIVVY_HOST_CGROUP_ENV_TRACKING_H

#include <sys/types.h>

#include "base/err.h"

/*
 * Sends `sig` (0: count only) to every process, except the caller, whose initial environment has
 * DIVVY_ATTEMPT=`attempt` and DIVVY_ROOT=`root`. Returns their number. Scans /proc, which takes
 * milliseconds on a large server. Skips a process whose environment hangs (base/file_probe.h).
 */
int env_tracking_signal(const char *root, const char *attempt, int sig, struct err *e);

#endif
