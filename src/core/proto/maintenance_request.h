/*
 * maintenance_request.h - what POST /v1/maintenance asks for.
 */
#ifndef DIVVY_CORE_PROTO_MAINTENANCE_REQUEST_H
#define DIVVY_CORE_PROTO_MAINTENANCE_REQUEST_H

#include "base/parse/json_fields.h"

#define MAINTENANCE_GPUS_MAX 64u

#define MAINTENANCE_REASON_MAX 200u

enum maintenance_action {
    MAINTENANCE_END = 0,
    MAINTENANCE_BEGIN,
    MAINTENANCE_PLAN,   /* cards are to be free from a time on, until another */
    MAINTENANCE_CANCEL, /* of a plan */
    MAINTENANCE_TRY,    /* start a held job on a card that is out */
    MAINTENANCE_REFUSE, /* a card that is out stays out, for this reason; an idle one is taken out */
    MAINTENANCE_PASS,   /* a card was cut, filled and cleared: its kind is known with this driver */
};

struct maintenance_request {
    enum maintenance_action action;
    int64_t from_wall_us, until_wall_us;     /* PLAN */
    char reason[MAINTENANCE_REASON_MAX + 1]; /* PLAN, REFUSE; "": none */
    uint64_t id;                             /* CANCEL; TRY: the job */
    bool verify; /* END: cards stay out until they were tried, and somebody puts them back */
    uint32_t gpus[MAINTENANCE_GPUS_MAX];
    size_t count; /* 0: all cards */
};

/*
 * {"action": "begin", "gpus": [0, 1]}, {"action": "end"}, {"action": "plan",
 * "from_wall_us": …, "until_wall_us": …, "gpus": [0], "reason": "…"},
 * {"action": "cancel", "id": 3}, {"action": "end", "verify": true}, {"action": "try", "id": 41,
 * "gpus": [0]}, {"action": "refuse", "gpus": [0], "reason": "…"} or {"action": "pass", "gpus": [0]},
 * strictly. -EINVAL.
 */
int maintenance_request_from_json(json_t *j, struct maintenance_request *ret, struct err *e);

#endif
