/*
 * fixed_mode.h - requests that wait for a MIG change which is not going to happen.
 *
 * Such a request is accepted, because an administrator can remove the obstacle
 * (inventory_mig_mode_is_fixed), but a warning names a request that can start now.
 *
 * An `adaptive` request does without a change in two more cases. A request for one GPU takes the
 * full-size slice of a GPU that cannot leave MIG mode, if no whole GPU is free. A request by size
 * takes a GPU whole instead of enabling MIG, while that would disturb others (`mig_disturbs`).
 */
#ifndef DIVVY_CORE_PLAN_FIXED_MODE_H
#define DIVVY_CORE_PLAN_FIXED_MODE_H

#include "core/gpu/gpu_request.h"
#include "core/gpu/inventory.h"

/*
 * Returns a GPU whose MIG configuration would have to change before `r` can start. NULL if `r` can
 * do without such a change, or is impossible anyway. *ret_instead is the closest request that can
 * start, or REQUEST_NOTHING.
 */
const struct inventory_gpu *fixed_mode_blocks(const struct inventory *inv, const struct request *r,
                                              struct request *ret_instead);

#endif
