/*
 * health_request.h - what POST /v1/health asks for.
 */
#ifndef DIVVY_CORE_PROTO_HEALTH_REQUEST_H
#define DIVVY_CORE_PROTO_HEALTH_REQUEST_H

#include "base/parse/json_fields.h"

#define HEALTH_GPUS_MAX 64u

enum health_action {
    HEALTH_CLEAR = 0,  /* a person has looked: the cards are well */
    HEALTH_QUARANTINE, /* they take no jobs until they are cleared */
};

struct health_request {
    enum health_action action;
    uint32_t gpus[HEALTH_GPUS_MAX];
    size_t count; /* at least 1 */
};

/* {"action": "clear", "gpus": [0, 1]} or {"action": "out", "gpus": [2]}, strictly. -EINVAL. */
int health_request_from_json(json_t *j, struct health_request *ret, struct err *e);

#endif
