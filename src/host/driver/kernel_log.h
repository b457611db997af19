/*
 * kernel_log.h - the kernel's log (/dev/kmsg below the driver's root) as a source of faults.
 *
 * NVML forgets events that nobody waited for in time, and a card that hangs sends none; what the
 * kernel logged is still there. Reading never blocks.
 */
#ifndef DIVVY_HOST_DRIVER_KERNEL_LOG_H
#define DIVVY_HOST_DRIVER_KERNEL_LOG_H

#include "host/driver/driver.h"

#define KERNEL_LOG_RECORD 8192u /* no record is longer */

struct kernel_log {
    int fd;         /* -1: not open */
    uint64_t read;  /* records up to this number were read, counted from 1; 0: none yet */
    uint64_t there; /* the same of those that are there, read before or not */
    char buf[2 * KERNEL_LOG_RECORD + 1]; /* a record and the beginning of another */
    size_t len;
};

/*
 * Goes on behind record `read`; 0: only with records that come from now on. A failure (-ENOENT,
 * -EPERM, …) leaves it closed: there is nothing to be read then.
 */
int kernel_log_open(struct kernel_log *k, const char *driver_root, uint64_t read, struct err *e);
void kernel_log_close(struct kernel_log *k);

/* The next fault; false: none now. */
bool kernel_log_next(struct kernel_log *k, struct driver_event *ret);

#endif
