/*
 * offers.h - parts that another scheduler may give to somebody at any moment.
 *
 * A kubelet gives out what is on its list and asks nobody. So a slice on that list cannot go,
 * though nobody has it: the pod that is sent there in the same moment would be lost. Whoever
 * keeps such a list tells what is on it, and tells it again before his time is over.
 *
 * What a new layout has no room for is `leaving` in the inventory. He takes it off his
 * list, tells the shorter one, and then it goes. A pod that was quicker has it until it ends.
 *
 * The last list is in the store, so that a divvyd which comes back does not cut before he has
 * told it again.
 */
#ifndef DIVVY_DAEMON_OFFERS_OFFERS_H
#define DIVVY_DAEMON_OFFERS_OFFERS_H

#include <stdbool.h>
#include <stdint.h>

#include "core/proto/scheduler_offer.h"

struct api_caller;
struct api_request;
struct daemon;

int offers_load(struct daemon *d, struct err *e);
void offers_done(struct daemon *d);

/* Whose list is it on? "kubernetes"; NULL: on none. */
const char *offers_scheduler_of(const struct daemon *d, const char *uuid);
/* The same for shares of a card. */
const char *offers_share_scheduler_of(const struct daemon *d, const char *uuid);
/* The names of the containers that share a lease. Borrowed; NULL: none were reported. */
const json_t *offers_containers(const struct daemon *d, const struct lease *lease);
/* The warnings of the current offers by kind: {"kubernetes": "..."}. New reference. */
json_t *offers_warnings_json(const struct daemon *d);

/*
 * Says in a new inventory which slices serve and are not destroyed for jobs or leases, and keeps cards
 * that went to another pool for as long as they are offered.
 */
void offers_mark(struct daemon *d);
/* Forgets what was not told again. */
void offers_expire(struct daemon *d);
/* When that is to be looked at next, in boot time; INT64_MAX: never. */
int64_t offers_next_us(const struct daemon *d);

/* ---- for the API ---- */

/* Operators and those under lease_users: in divvy.yaml give parts to others. */
bool offers_is_authorized(struct daemon *d, const struct api_caller *who);

/* In place of what the same kind offered before. */
void offers_op_change(void *ctx, struct api_request *req, const struct api_caller *who,
                      struct offer *take);

#endif
