/*
 * verify_all.h - `divvy verify --all`: every test that applies to this host, and one bundle.
 *
 * First the driver is recorded as by --record. Then each idle GPU is borrowed in turn
 * (verify_loan.h) and gets a round of probe jobs (verify_run.h). One GPU of each model, its lead,
 * is also tested whole, shared and partitioned. Last, one job gets two GPUs.
 *
 * The GPUs are those of pool queue, or all of them on a host where none has left pool off yet.
 * GPUs under NVIDIA's vGPU manager are only read.
 *
 * Enabling MIG changes the devices that other programs see, so a separate question comes first if
 * programs run outside the queue. If the user declines, only the checks that need MIG are left out.
 * The default name of the bundle gets a number if that file exists.
 *
 * The slices of a persistent layout or of another program are tested as they are.
 */
#ifndef DIVVY_CMD_DIVVY_VERIFY_VERIFY_ALL_H
#define DIVVY_CMD_DIVVY_VERIFY_VERIFY_ALL_H

#include "client/command/subcommand.h"

/*
 * `path` is the bundle to write; NULL: a new file in the current directory. `confirm` is asked
 * before GPUs in pool off are used, and before MIG is enabled beside outside work, unless it is NULL. Prints the results and returns the exit
 * status.
 */
int verify_all(const struct session *s, struct client *c, const char *path,
               bool (*confirm)(const char *question));

#endif
