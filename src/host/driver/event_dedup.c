#include "host/driver/event_dedup.h"

#include <string.h>

#include "core/gpu/health.h"

static bool agree(uint64_t a, uint64_t b, uint64_t unknown)
{
    return a == b || a == unknown || b == unknown;
}

static bool same(const struct driver_event *a, const struct driver_event *b)
{
    return a->xid == b->xid && strcmp(a->bus_id, b->bus_id) == 0 &&
           agree((uint64_t)a->pid, (uint64_t)b->pid, 0) && agree(a->gi, b->gi, NOT_AN_INSTANCE) &&
           agree(a->ci, b->ci, NOT_AN_INSTANCE) && agree(a->severity, b->severity, EVENT_UNRATED);
}

/* Fills the unknown fields of `ev` from another report of the same fault. */
static void merge_event(struct driver_event *ev, const struct driver_event *more)
{
    if (ev->severity == EVENT_UNRATED)
        ev->severity = more->severity;
    if (!ev->pid)
        ev->pid = more->pid;
    if (ev->gi == NOT_AN_INSTANCE)
        ev->gi = more->gi;
    if (ev->ci == NOT_AN_INSTANCE)
        ev->ci = more->ci;
    if (!ev->uuid[0])
        memcpy(ev->uuid, more->uuid, sizeof ev->uuid);
}

bool event_dedup_has_room(const struct event_dedup *r)
{
    return r->count < EVENT_DEDUP_MAX;
}

void event_dedup_add(struct event_dedup *r, const struct driver_event *ev)
{
    for (size_t i = 0; ev->xid && i < r->count; i++)
        if (same(&r->waiting[i], ev)) {
            merge_event(&r->waiting[i], ev);
            return;
        }
    r->waiting[r->count++] = *ev;
}

/* The log line that follows an NVML event decides whether an NVLink error is fatal. */
static bool adds_severity(const struct driver_event *earlier, const struct driver_event *ev)
{
    return xid_has_severity(ev->xid) && earlier->severity == EVENT_UNRATED &&
           ev->severity == EVENT_ERROR;
}

static bool is_new(struct event_dedup *r, const struct driver_event *ev, int64_t now_boot_us)
{
    for (size_t i = 0; i < EVENT_DEDUP_MAX; i++)
        if (r->recent_boot_us[i] && now_boot_us - r->recent_boot_us[i] <= EVENT_DEDUP_WINDOW_US &&
            same(&r->recent[i], ev) && !adds_severity(&r->recent[i], ev))
            return false;
    r->recent[r->next] = *ev;
    r->recent_boot_us[r->next] = now_boot_us;
    r->next = (r->next + 1) % EVENT_DEDUP_MAX;
    return true;
}

bool event_dedup_next(struct event_dedup *r, int64_t now_boot_us, struct driver_event *ret)
{
    while (r->count) {
        struct driver_event ev = r->waiting[0];
        memmove(r->waiting, r->waiting + 1, --r->count * sizeof ev);
        if (ev.xid && !is_new(r, &ev, now_boot_us))
            continue;
        *ret = ev;
        return true;
    }
    return false;
}
