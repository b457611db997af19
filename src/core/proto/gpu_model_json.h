/*
 * gpu_model_json.h - the JSON form of a board: a GPU model and what it can be cut into.
 *
 * It stands in that of a card (core/proto/gpu_json.h), in `divvy profiles --json`, and in
 * the messages between divvyd and its driver children. Sizes are bytes; null is what a
 * driver does not tell. Readers accept fields that they do not know.
 */
#ifndef DIVVY_CORE_PROTO_GPU_MODEL_JSON_H
#define DIVVY_CORE_PROTO_GPU_MODEL_JSON_H

#include "core/gpu/gpu_model.h"
#include "base/parse/json_fields.h"

/* New reference; never NULL. */
json_t *gpu_model_to_json(const struct gpu_model *b);

/* `ret` is filled only on success. -EINVAL. */
int gpu_model_from_json(json_t *j, struct gpu_model *ret, struct err *e);

#endif
