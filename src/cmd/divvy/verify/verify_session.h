/*
 * verify_session.h - tests whether a watching process sees the MIG changes of another process.
 *
 * divvyd relies on it: one child changes slices, and another watches them. Here a child of the
 * same kind watches, while this process creates and destroys the smallest slice, and replaces a GPU
 * instance and a compute instance by others with the same IDs. divvyd takes no part, because it
 * could not undo a change that it does not see.
 */
#ifndef DIVVY_CMD_DIVVY_VERIFY_VERIFY_SESSION_H
#define DIVVY_CMD_DIVVY_VERIFY_VERIFY_SESSION_H

#include "client/command/subcommand.h"
#include "cmd/divvy/verify/verify_checks.h"
#include "core/gpu/inventory.h"

/*
 * `c` is a GPU of `inv` in pool off, with MIG enabled, known profiles and no slices. Takes its
 * lock, and records the result in `f`. Blocks.
 */
void verify_session(const struct session *s, const struct inventory *inv,
                    const struct inventory_gpu *c, struct verify_finding *f);

#endif
