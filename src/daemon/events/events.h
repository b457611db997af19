/*
 * events.h - what happened, for programs that listen: `GET /v1/events`.
 *
 * Each room tells what it did or saw, as it does so:
 *
 *     json_t *facts = json_object();
 *     json_put_u64(facts, "gpu", 3);
 *     events_emit(d, EVENT_HEALTH, facts);
 *
 * Listeners hear of it at the end of the turn, when what was written is committed; of a turn
 * that the store did not keep they hear nothing. Events are kept in memory alone, the
 * newest of them. Whoever asks for others, as after a restart, is told that he missed some:
 * he reads everything anew, and goes on from there.
 *
 * Numbers never come back and never go down: each life of divvyd begins with one that the
 * store has put aside for it. That is done when somebody listens for the first time. Until then
 * nothing is kept, and events cost nothing.
 */
#ifndef DIVVY_DAEMON_EVENTS_EVENTS_H
#define DIVVY_DAEMON_EVENTS_EVENTS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

struct daemon;

/* What is in each stands in docs/openapi.yaml, under Event. */
enum event_kind {
    EVENT_GPU,       /* it came, went, or is another as before */
    EVENT_SLICES,    /* of a card: made, or gone */
    EVENT_LEASE,     /* has its parts, lost them, or ended */
    EVENT_FAULT,     /* the driver or the kernel told of one */
    EVENT_HEALTH,    /* of a card or slice: another state */
    EVENT_LAYOUT,    /* a new one was asked for, or its change is over */
    EVENT_UNMANAGED, /* a process on a part that it was not given */
};

void events_open(struct daemon *d);
void events_close(struct daemon *d);

/* Does anybody listen? Else there is no need to find out what to tell. */
bool events_has_listeners(const struct daemon *d);

/* Takes `take_facts`, an object without `number`, `kind` and `wall_us`. */
void events_emit(struct daemon *d, enum event_kind kind, json_t *take_facts);

/* ---- for loop.c ---- */

/* Before the commit: puts numbers aside if somebody has begun to listen. */
void events_tick(struct daemon *d);
/* At the end of a turn: what is committed is in the feed. True: there is news for api_notify_events. */
bool events_publish(struct daemon *d);
/* The store kept nothing, and everything is read anew: so do those who listen, once they are told. */
void events_on_commit_failed(struct daemon *d);

/* api.h's `events`. */
int events_op(void *ctx, uint64_t after, bool over, char **ret, size_t *ret_len, struct err *e);

#endif
