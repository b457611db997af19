/*
 * jobdir_holders.h - finds the allocations of running jobs when divvyd is not running.
 *
 * A job outlives the daemon, and may hold a slice that none of its processes has opened yet. Only
 * its job directory records that.
 */
#ifndef DIVVY_CMD_DIVVY_LAYOUT_JOBDIR_HOLDERS_H
#define DIVVY_CMD_DIVVY_LAYOUT_JOBDIR_HOLDERS_H

#include "core/gpu/inventory.h"

/*
 * Marks the GPUs, slices and shares of every unfinished attempt under ROOT/var/lib/divvy/jobs as
 * held by its job. A missing directory means that there are no jobs. An unreadable one is an error,
 * because its allocations are unknown.
 */
int holders_mark_from_jobdirs(const char *root, struct inventory *inv, struct err *e);

#endif
