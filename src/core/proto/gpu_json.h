/*
 * gpu_json.h - JSON forms of GPUs, snapshots and inventories.
 *
 * The same form is used between divvyd and its driver worker processes, by `divvy gpus --json` and
 * in the API. Sizes are bytes, times are µs and unknown values are null. Parsers ignore unknown
 * fields.
 */
#ifndef DIVVY_CORE_PROTO_GPU_JSON_H
#define DIVVY_CORE_PROTO_GPU_JSON_H

#include "base/parse/json_fields.h"
#include "core/gpu/inventory.h"

/* New references; never NULL. */
json_t *gpu_to_json(const struct gpu *gpu);
json_t *inventory_to_json(const struct inventory *inv);

/* On success, fill `ret`, which the caller releases with the matching _done. -EINVAL. */
int gpu_from_json(json_t *j, struct gpu *ret, struct err *e);
int inventory_from_json(json_t *j, struct inventory *ret, struct err *e);

#endif
