/* state.h - what the files of leases/ share. */
#ifndef DIVVY_DAEMON_LEASES_STATE_H
#define DIVVY_DAEMON_LEASES_STATE_H

#include "daemon/reconfig/reconfig.h"
#include "daemon/daemon.h"
#include "daemon/leases/leases.h"
#include "core/plan/place.h"

struct lease_entry {
    struct lease lease;
    struct reconfig cut;         /* of its slice, while that is open */
    struct api_request **askers; /* they are told when the slice is there; owned list */
    size_t waiter_count, waiter_alloc;
    bool back;                  /* given back, or to be, while its slice was being cut */
    int64_t charged_boot_us;    /* up to then it was paid for; 0: by an earlier divvyd */
    int64_t ended_boot_us;      /* its time, or what it lives with, was seen to be over; 0: not */
    int64_t told_boot_us;       /* TERM was sent to what uses it; 0: not */
    bool over_seen;             /* it was looked at since its time was over */
    int64_t again_boot_us;      /* a cut failed: its slice is not sought before */
    struct placement reserved;  /* while queued: the placement that later leases must avoid */
    int64_t unservable_boot_us; /* since when no placement could be reserved; 0: one is */
    char trouble[ERR_TEXT_MAX]; /* why it has no slice; "" */
};

struct leases {
    struct lease_entry **list; /* by number */
    size_t count, alloc;
    char *fallback_minors; /* the GPUs that RUN/slurm-fallback names; NULL: not written yet */
    bool seen;             /* at least one snapshot came */
};

/* ---- leases.c: one of them ---- */

struct lease_entry *lease_entry_find(const struct daemon *d, uint64_t id);
/* That of somebody else's job; NULL: it has none, or gave it back. */
struct lease_entry *lease_entry_by_key(const struct daemon *d, const struct lease_key *key);
struct lease_entry *lease_entry_add(struct daemon *d, const struct lease *take);
/* False: the store failed; it is logged. */
bool lease_entry_stored(const struct lease_entry *l, int r, const struct err *e);

void lease_entry_add_waiter(struct lease_entry *l, struct api_request *req);
/* All who asked for it; `failed` NULL: it is there. */
void lease_entry_reply(struct daemon *d, struct lease_entry *l, const struct err *failed);

/*
 * Its place was found, and it is in the store: cuts what is missing. Takes both. False: the store
 * takes nothing now.
 */
bool lease_entry_allocate(struct daemon *d, struct lease_entry *l, struct placement *take,
                          struct plan *plan);
/* Its slice went away, as with a reboot or a driver that was loaded anew. */
void lease_entry_on_slice_lost(struct daemon *d, struct lease_entry *l);
/* It gets one again, if there is room. */
void lease_entry_reallocate(struct daemon *d, struct lease_entry *l);
/* What it had since the last time is booked as a job's is; `ended`: for the last time. */
void lease_entry_charge(struct daemon *d, struct lease_entry *l, struct now now, bool ended);
/* It is over; `l` is gone then, unless the store takes nothing now. */
void lease_entry_release(struct daemon *d, struct lease_entry *l, const char *why);
/* The same while its slice is being cut, which is undone first. */
void lease_entry_cancel(struct daemon *d, struct lease_entry *l);

/* ---- monitor.c ---- */

/* lease_follow_clock for every lease; call it before their timestamps are compared with `now`. */
void leases_follow_clock(struct daemon *d, struct now now);
/* Is the process or cgroup there? */
bool lease_anchor_is_alive(const struct daemon *d, const struct lease_lifetime *w);

/* ---- slurm_confine.c ---- */

/* Keeps RUN/slurm-fallback in step with the pools and modes. */
void leases_write_fallback(struct daemon *d);

/* ---- queued.c ---- */

/* -EINVAL if each profile of the order could be served here, but never all of them together. */
int leases_check_mix(struct daemon *d, const struct lease_request *o, struct err *e);
/* Updates the reservation of a queued lease. After a minute without one, the lease is dropped. */
void lease_entry_reserve(struct daemon *d, struct lease_entry *l);
/* Adds to `kept` (one per GPU of `inv`) the reservations of all leases older than that of `key`. */
void leases_add_reservations(const struct daemon *d, const struct lease_key *key,
                             const struct inventory *inv, struct reserved_capacity *kept);

/* ---- placement.c ---- */

/* Where it could be now, and by which steps. A sentence for whoever asked: -EBUSY, -EINVAL … */
int leases_place(struct daemon *d, const struct lease_request *o, struct placement *ret_place,
                 struct plan *ret_plan, struct err *e);
/* The same for one whose slice went away: where it was, or else where it could be now. */
int leases_place_again(struct daemon *d, const struct lease *l, struct placement *ret_place,
                       struct plan *ret_plan, struct err *e);

#endif
