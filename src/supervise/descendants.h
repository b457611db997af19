/*
 * descendants.h - lists the descendants of a process, from the parent PIDs in /proc.
 *
 * Orphans are reparented to a subreaper, so they remain its descendants. This is how a job's
 * processes are tracked without cgroups.
 */
#ifndef DIVVY_SUPERVISE_DESCENDANTS_H
#define DIVVY_SUPERVISE_DESCENDANTS_H

#include <sys/types.h>

#include "base/err.h"

/* Calls `each` for every descendant and returns their number. May miss a concurrent fork. */
typedef void (*descendants_fn)(void *user, pid_t pid);
int descendants_each(pid_t top, descendants_fn each, void *user, struct err *e);

#endif
