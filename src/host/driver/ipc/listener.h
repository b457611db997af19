/*
 * listener.h - a second process that receives NVML's events while a watching child has no session.
 *
 * NVML delivers only the events that follow a subscription, and a process has one session at a
 * time. The kernel log would fill the gap, but it is often unreadable. So the child starts a copy
 * of itself, with its own arguments, for the time of a reopening:
 *
 *     struct driver_child *l = listener_start(skip, n, progress, arg);
 *     ... read the old session's events, reopen NVML, and subscribe again ...
 *     listener_finish(l, on_event, arg);
 *
 * The subscriptions overlap, so an event may arrive twice (event_dedup.h).
 *
 * The process is named divvyd-listen.
 */
#ifndef DIVVY_HOST_DRIVER_IPC_LISTENER_H
#define DIVVY_HOST_DRIVER_IPC_LISTENER_H

#include "host/driver/ipc/child.h"

/*
 * Blocks until the listener has subscribed to the GPUs that are not in `skip`. Its progress goes to
 * `at`, so that a GPU that hangs is blamed. Returns NULL if it cannot be started.
 */
struct driver_child *listener_start(const struct driver_skip *skip, size_t skip_count,
                                    driver_progress_fn at, void *arg);

typedef void (*listener_event_fn)(const struct driver_event *ev, void *arg);

/* Passes on the events that it has received, waits for its exit, and frees it. It may be NULL. */
void listener_finish(struct driver_child *listener, listener_event_fn each, void *arg);

#endif
