/*
 * event_dedup.h - merges duplicate fault reports from NVML and the kernel log.
 *
 * Both sources report the same faults, and either may miss one. Two reports are duplicates if they
 * have the same GPU and XID, no known field differs, and they are at most two seconds apart. Read
 * the log last: its line is written before NVML's event, which can then take the PID from it.
 */
#ifndef DIVVY_HOST_DRIVER_EVENT_DEDUP_H
#define DIVVY_HOST_DRIVER_EVENT_DEDUP_H

#include "host/driver/kernel_log.h"

#define EVENT_DEDUP_WINDOW_US (2 * CLOCK_SECOND)
#define EVENT_DEDUP_MAX 64u

struct event_dedup {
    struct driver_event recent[EVENT_DEDUP_MAX]; /* ring of recently returned events */
    int64_t recent_boot_us[EVENT_DEDUP_MAX];
    size_t next;
    struct driver_event waiting[EVENT_DEDUP_MAX]; /* queue for event_dedup_next */
    size_t count;
};

bool event_dedup_has_room(const struct event_dedup *r);
/* Queues an event, or merges it into a queued duplicate. Requires event_dedup_has_room. */
void event_dedup_add(struct event_dedup *r, const struct driver_event *ev);

/* Returns the oldest event that is not a duplicate; false if none. Only XIDs are deduplicated. */
bool event_dedup_next(struct event_dedup *r, int64_t now_boot_us, struct driver_event *ret);

#endif
