/*
 * indicators_json.h - what a card says of its own health (struct health_indicators) as JSON: one
 * object, in which null stands for what the driver did not tell.
 */
#ifndef DIVVY_CORE_PROTO_INDICATORS_JSON_H
#define DIVVY_CORE_PROTO_INDICATORS_JSON_H

#include "core/gpu/gpu.h"
#include "base/parse/json_fields.h"

json_t *health_indicators_to_json(const struct gpu *c);

/* Fills c->signs and their bits in c->known. `j` may be NULL: nothing is known. */
int health_indicators_from_json(json_t *j, struct gpu *c, struct err *e);

#endif
