/*
 * descendants.h - the processes below this one, by their parents.
 *
 * A subreaper's descendants stay its descendants, whatever they fork: that is
 * how a tree is known where there is no cgroup.
 */
#ifndef DIVVY_SUPERVISE_DESCENDANTS_H
#define DIVVY_SUPERVISE_DESCENDANTS_H

#include <sys/types.h>

#include "base/err.h"

/* Calls `each` for all of them. Returns how many. One that forks meanwhile may be missed. */
typedef void (*descendants_fn)(void *user, pid_t pid);
int descendants_each(pid_t top, descendants_fn each, void *user, struct err *e);

#endif
