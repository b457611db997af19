/*
 * scheduler_offer.h - parts that another scheduler may give to somebody at any moment.
 *
 * It is what POST /v1/offers carries, and what the store keeps of it.
 */
#ifndef DIVVY_CORE_PROTO_SCHEDULER_OFFER_H
#define DIVVY_CORE_PROTO_SCHEDULER_OFFER_H

#include "core/proto/lease.h"

#define OFFER_DEVICES_MAX 1024u
#define OFFER_CONTAINERS_MAX 1024u /* of one lease */
#define OFFER_SHARES "::"          /* after the UUID of a card */
#define OFFER_MAX_US (10 * CLOCK_MINUTE)

struct offer {
    char kind[LEASE_KIND_SIZE]; /* whose list it is: "kubernetes" */
    char **parts;       /* UUIDs of cards and slices; NULL-terminated. GPU-…:: too, where a
                                   card is offered in shares */
    int64_t for_us;     /* unless it is told again */
    char warning[512];  /* why removing a part is unsafe at present; "": it is safe. Not stored */
    json_t *containers; /* of shared leases: {holder ID: ["NAMESPACE/POD/CONTAINER"]}. Not stored */
};

#define OFFER_INIT                                                                                 \
    {                                                                                              \
        .parts = NULL                                                                              \
    }
void offer_done(struct offer *o);

/* {"kind": "kubernetes", "parts": ["MIG-…"], "for_ms": 60000}, strictly. -EINVAL. */
int offer_from_json(json_t *j, struct offer *ret, struct err *e);
/* New reference. */
json_t *offer_to_json(const struct offer *o);

bool offer_has(const struct offer *o, const char *uuid);

#endif
