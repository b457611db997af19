/*
 * memory_limit.h - driver_limit_memory for those who must not load the driver's library: the
 * supervisor, whose job's life hangs on it, and divvyd's loop.
 *
 * They run `divvyd … --child memory:LINES`, a line for each limit:
 *
 *     UUID BYTES CGROUP       so much of that card for that cgroup, and read back; 0: no limit
 *     * 0 CGROUP              no limit on any card
 *
 * It ends with 0 when all of them hold, with MEMORY_LIMIT_NONE where the driver has no such
 * limits, else with 1 and a line why; one that fails keeps no other from being carried out. Supervisors of
 * earlier versions ask today's divvyd: the form of a line stays.
 */
#ifndef DIVVY_HOST_DRIVER_MEMORY_LIMIT_H
#define DIVVY_HOST_DRIVER_MEMORY_LIMIT_H

#include "host/driver/driver.h"

#define MEMORY_LIMIT_CHILD "memory:"
#define MEMORY_LIMIT_EVERY_GPU "*"
#define MEMORY_LIMIT_NONE 3

/* What that program does. Codes as driver_open and driver_limit_memory. */
int memory_limit_apply_lines(const struct driver_options *options, const char *lines,
                             struct err *e);

#endif
