/*
 * health_request.h - the body of POST /v1/health, which quarantines GPUs or clears their faults.
 */
#ifndef DIVVY_CORE_PROTO_HEALTH_REQUEST_H
#define DIVVY_CORE_PROTO_HEALTH_REQUEST_H

#include "base/parse/json_fields.h"

#define HEALTH_GPUS_MAX 64u

enum health_action {
    HEALTH_CLEAR = 0,  /* an operator declares the GPUs healthy */
    HEALTH_QUARANTINE, /* the GPUs accept no jobs until they are cleared */
};

struct health_request {
    enum health_action action;
    uint32_t gpus[HEALTH_GPUS_MAX];
    size_t count; /* at least 1 */
};

/* Parses {"action": "clear" or "out", "gpus": [0, 1]}. Unknown keys are errors. -EINVAL. */
int health_request_from_json(json_t *j, struct health_request *ret, struct err *e);

#endif
