/*
 * event_dedup.h - faults from two sources, each reported once.
 *
 * NVML and the kernel's log tell of the same faults; either may miss one. Two reports are of the
 * same fault if card and number agree, nothing else that both know differs, and no more
 * than two seconds lie between them. The log names the process, so it is asked last: its line is
 * there before NVML's event, which then gets the pid.
 */
#ifndef DIVVY_HOST_DRIVER_EVENT_DEDUP_H
#define DIVVY_HOST_DRIVER_EVENT_DEDUP_H

#include "host/driver/kernel_log.h"

#define EVENT_DEDUP_WINDOW_US (2 * CLOCK_SECOND)
#define EVENT_DEDUP_MAX 64u

struct event_dedup {
    struct driver_event recent[EVENT_DEDUP_MAX]; /* a ring of those that were new */
    int64_t recent_boot_us[EVENT_DEDUP_MAX];
    size_t next;
    struct driver_event waiting[EVENT_DEDUP_MAX]; /* to be given out by event_dedup_next */
    size_t count;
};

bool event_dedup_has_room(const struct event_dedup *r);
/* Adds one to those that wait, or what it knows to the same one among them. There must be room. */
void event_dedup_add(struct event_dedup *r, const struct driver_event *ev);

/* Gives out the oldest that is new; false: none. What is no XID is always new. */
bool event_dedup_next(struct event_dedup *r, int64_t now_boot_us, struct driver_event *ret);

#endif
