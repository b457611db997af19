/*
 * indicators_json.h - the JSON form of a GPU's health indicators (struct health_indicators).
 *
 * Values that the driver did not report are null.
 */
#ifndef DIVVY_CORE_PROTO_INDICATORS_JSON_H
#define DIVVY_CORE_PROTO_INDICATORS_JSON_H

#include "core/gpu/gpu.h"
#include "base/parse/json_fields.h"

json_t *health_indicators_to_json(const struct gpu *c);

/* Fills c->indicators and their bits in c->known. A NULL `j` sets nothing. */
int health_indicators_from_json(json_t *j, struct gpu *c, struct err *e);

#endif
