/*
 * gpu_model_json.h - the JSON form of a GPU model and its MIG profiles.
 *
 * Used within the form of a GPU (core/proto/gpu_json.h) and by `divvy profiles --json`. Sizes are
 * bytes, and values that the driver does not report are null. The parser ignores unknown fields.
 */
#ifndef DIVVY_CORE_PROTO_GPU_MODEL_JSON_H
#define DIVVY_CORE_PROTO_GPU_MODEL_JSON_H

#include "core/gpu/gpu_model.h"
#include "base/parse/json_fields.h"

/* New reference; never NULL. */
json_t *gpu_model_to_json(const struct gpu_model *model);

/* `ret` is filled only on success. -EINVAL. */
int gpu_model_from_json(json_t *j, struct gpu_model *ret, struct err *e);

#endif
