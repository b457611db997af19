/*
 * event_queue.h - inside replay/: what happens next on the virtual clock.
 *
 * A binary heap of moments; of equal ones the lower job comes first, so that
 * the order depends on nothing else.
 */
#ifndef DIVVY_CORE_REPLAY_EVENT_QUEUE_H
#define DIVVY_CORE_REPLAY_EVENT_QUEUE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct replay_event {
    int64_t at_us;
    size_t job;
    uint64_t attempt; /* of the job; an older one's moment means nothing any more */
};

struct event_queue {
    struct replay_event *items;
    size_t count, alloc;
};

void event_queue_done(struct event_queue *h);
void event_queue_push(struct event_queue *h, struct replay_event m);
/* The first; the heap must not be empty. */
struct replay_event event_queue_pop(struct event_queue *h);

#endif
