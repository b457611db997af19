/*
 * health.h - cards and slices that are ill: known, told, taken out, and back.
 *
 * What happened to a card comes as faults, from the driver and from the kernel's log;
 * what it says of itself comes with each snapshot. All of it is in the store, with the
 * job that ran there, and what lasts counts until a reset or a person clears it. How a
 * card and its slices are follows from that (core/health/evaluate.h), also after a restart.
 *
 *     ill                      the card or the slice takes no job; who runs there runs on
 *     a third of the cards     within ten minutes: none but the first is taken out, and
 *                              Divvy asks (`divvy health`)
 *     health: {resets: on}     an empty card that wants a reset gets one
 *     it was reset, and works  it takes jobs again
 *
 * Queue, layouts and maintenance see it in the inventory (health_mark).
 */
#ifndef DIVVY_DAEMON_HEALTH_HEALTH_H
#define DIVVY_DAEMON_HEALTH_HEALTH_H

#include <jansson.h>

#include "core/gpu/health.h"

struct api_caller;
struct api_request;
struct daemon;
struct err;
struct health_request;
struct health_tracker;
struct config_warnings;

int health_load(struct daemon *d, struct err *e);
void health_done(struct daemon *d);

/*
 * The store kept nothing of this turn, and all is read again: an XID comes once, so what is
 * known is taken along, and written as soon as that works.
 */
struct health_tracker *health_detach(struct daemon *d);
void health_restore(struct daemon *d, struct health_tracker *take);

/* Something happened. Told by the driver and by the kernel's log it counts once. */
void health_fault(struct daemon *d, const struct fault *f);
/* A fatal NVSwitch error (SXid); it is recorded for every GPU, because it names none. */
void health_nvswitch_fault(struct daemon *d, uint64_t number);
/* How far the kernel's log was read for them in this boot: what came since then is not known. */
uint64_t health_kmsg_position(const struct daemon *d);
/* A snapshot was taken into the picture: what do the cards say of themselves? */
void health_snapshot(struct daemon *d);
/* Says in a new inventory how each part is, and which card takes nobody because of that. */
void health_mark(struct daemon *d);
/* Resets cards that want it, are empty, and may be. */
void health_tick(struct daemon *d);
/* Somebody has reset this card, and it works. `how`: "a reset", "maintenance". */
void health_was_reset(struct daemon *d, const char *gpu_uuid, const char *how);
/* A person has looked at it, and says that it is well. */
void health_clear(struct daemon *d, const char *gpu_uuid, const char *who);

/* He gives gpuN to the queue: whoever does that has looked at it. */
void health_return_to_service(struct daemon *d, uint32_t ordinal, const char *who);

/* Adds each card of which a person has to decide whether it stays in use. */
void health_add_warnings(const struct daemon *d, struct config_warnings *ret);

/* ---- for the API ---- */

json_t *health_op_show(void *ctx);
void health_op_change(void *ctx, struct api_request *req, const struct api_caller *who,
                      const struct health_request *o);

#endif
