/*
 * kernel_log.h - the simulated kernel module's log messages.
 *
 * They are appended to the machine's dev/kmsg file, in the format of /dev/kmsg ("4,12,34567,-;NVRM:
 * Xid …"). As on a real machine, a line appears before its NVML event.
 */
#ifndef DIVVY_SIM_KERNEL_LOG_H
#define DIVVY_SIM_KERNEL_LOG_H

#include "sim/machine.h"

/*
 * Logs the XIDs, SXids and lost GPUs that are new in `after`. Call it immediately before committing
 * `after`.
 */
int kernel_log_faults(const struct machine *m, const struct sim_state *before,
                      const struct sim_state *after, struct err *e);

#endif
