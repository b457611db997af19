/*
 * layouts.h - layouts that operators ask for, and those that cards keep.
 *
 * One change of layouts is under way at a time: an order of an operator (POST
 * /v1/layout), cards that get back what they are to keep, or what a command
 * without a daemon began and did not finish (host/apply/journal.h). All three are a
 * cut (reconfig/reconfig.h).
 *
 * Invariants
 *   - An order is in the store before it is answered, until it is over.
 *   - A card that a change is about takes no new job: layouts_mark says so in
 *     the inventory. A card that an order waits for takes none on what must go.
 *   - Every card that is changed is locked (host/apply/gpu_lock.h), whatever its pool.
 *   - A card that is as wanted sees no step.
 *
 * pending_reboots.c: where no reset works, as in a virtual machine, the mode is
 * stored, the change ends, and goes on by itself when a reboot has come.
 * requests.c: what operators ask for. journal_recovery.c: what a command left.
 * persistent.c: a card whose mode is `slices` with a layout of its own keeps it: it
 * stands in the store with ids of profiles and UUIDs of slices, and is looked
 * for at a start, and when the driver or the card had been away.
 */
#ifndef DIVVY_DAEMON_LAYOUTS_LAYOUTS_H
#define DIVVY_DAEMON_LAYOUTS_LAYOUTS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

struct api_caller;
struct api_request;
struct daemon;
struct err;
struct layout_request;
struct plan;

int layouts_load(struct daemon *d, struct err *e);
void layouts_done(struct daemon *d);

/* ---- a turn ---- */

/* A snapshot was taken into the picture; no step was looked up yet. */
void layouts_snapshot(struct daemon *d);
/* Says in the inventory what changes and what waits. */
void layouts_mark(struct daemon *d);
/* Takes the next step of orders and keeps; before jobs are scheduled, and before the commit. */
void layouts_tick(struct daemon *d);
/* The turn is on disk. */
void layouts_committed(struct daemon *d);

/* ---- for other rooms ---- */

/* The driver went away, or is another one: what cards keep is looked for when it is back. */
void layouts_driver_gone(struct daemon *d);
/* Are slices changed for a layout now? */
bool layouts_busy(const struct daemon *d);
/* gpuN keeps no layout any more. */
int layouts_drop(struct daemon *d, uint32_t ordinal, struct err *e);

/* Has a card what it is to keep? */
enum layouts_restore_state { LAYOUTS_RESTORED = 0, LAYOUTS_RESTORING, LAYOUTS_RESTORE_FAILED };
/* Given up: `ret_why` says why, until the next turn. */
enum layouts_restore_state layouts_restore_state(const struct daemon *d, const char *gpu_uuid,
                                                 const char **ret_why);

/* A job's change has stored these modes for after a reboot; till then the cards serve as they are. */
void layouts_wait_for_reboot(struct daemon *d, const struct plan *aside);

/* ---- for the API ---- */

void layouts_op_change(void *ctx, struct api_request *req, const struct api_caller *who,
                       struct layout_request *take_order);
void layouts_op_stop(void *ctx, struct api_request *req, const struct api_caller *who);
json_t *layouts_op_show(void *ctx);

#endif
