/*
 * sharing.h - how much memory of a card can be promised to those who share it, and what
 * is said of such a card.
 *
 * A card without slices can be used by several jobs at the same time. Each is promised memory,
 * and all promises together fit the card; compute time is the driver's to give. Nobody is
 * isolated there: a fault of one can end all, and what holds a job to its promise is either
 * the driver or somebody who looks (memory held, cooperative).
 */
#ifndef DIVVY_CORE_GPU_SHARING_H
#define DIVVY_CORE_GPU_SHARING_H

#include "core/gpu/inventory.h"
#include "core/gpu/gpu_request.h"

/*
 * What all who share the card can be promised together: its memory without what the driver
 * keeps, and without 2 % (256 MiB at least) for what programs take beside their own.
 * 0: its memory is not known.
 */
uint64_t sharing_capacity_bytes(const struct gpu *c);

/*
 * Could a task of that request have a share of the card, if nobody else had one? A share is
 * promised memory, and no compute.
 */
bool sharing_can_serve(const struct inventory_gpu *c, const struct request *r);

/* "shared, memory held": the driver refuses more; "shared, cooperative": who takes more is ended. */
const char *sharing_mode_text(bool share_limits_enforced);

#endif
