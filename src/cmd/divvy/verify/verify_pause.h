/*
 * verify_pause.h - the check that a paused job can leave its GPU, for `divvy verify` and
 * `divvy doctor`.
 *
 * It runs nothing. divvyd makes the cycle with its own probe (daemon/health/pause_checks.h), and
 * this reads the result.
 */
#ifndef DIVVY_CMD_DIVVY_VERIFY_VERIFY_PAUSE_H
#define DIVVY_CMD_DIVVY_VERIFY_VERIFY_PAUSE_H

#include "client/rpc/client.h"
#include "cmd/divvy/verify/verify_checks.h"

/* Records the result in `f`. Returns false if the check applies to no GPU; `f` then says why. */
bool verify_pause(struct client *c, struct verify_finding *f);

#endif
