/*
 * kernel_log.h - reads GPU faults from the kernel log, DRIVER_ROOT/dev/kmsg.
 *
 * NVML drops events that are not collected in time, and a hung GPU sends none, but the kernel log
 * keeps them. Reading never blocks.
 */
#ifndef DIVVY_HOST_DRIVER_KERNEL_LOG_H
#define DIVVY_HOST_DRIVER_KERNEL_LOG_H

#include "host/driver/driver.h"

#define KERNEL_LOG_RECORD 8192u /* maximum record size */

struct kernel_log {
    int fd;                              /* -1: not open */
    uint64_t read;                       /* last sequence number processed, plus 1; 0: none yet */
    uint64_t seen;                       /* last sequence number seen in the file, plus 1 */
    char buf[2 * KERNEL_LOG_RECORD + 1]; /* a record and the start of the next */
    size_t len;
};

/*
 * Opens the log and resumes after position `read`; 0 skips all existing records. On failure
 * (-ENOENT, -EPERM, …) it stays closed and yields no faults.
 */
int kernel_log_open(struct kernel_log *k, const char *driver_root, uint64_t read, struct err *e);
void kernel_log_close(struct kernel_log *k);

/* Reads the next fault. Returns false if there is none yet. */
bool kernel_log_next(struct kernel_log *k, struct driver_event *ret);

#endif
