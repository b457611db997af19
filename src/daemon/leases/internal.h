/*
 * internal.h - private state of the leases module. Include it only within leases/.
 */
#ifndef DIVVY_DAEMON_LEASES_INTERNAL_H
#define DIVVY_DAEMON_LEASES_INTERNAL_H

#include "daemon/reconfig/reconfig.h"
#include "daemon/daemon.h"
#include "daemon/leases/leases.h"
#include "core/plan/place.h"

/*
 * Outlasts `scontrol requeue` and the end of the job's step. It is shorter than the minute after
 * which sync tries again, so that a job that Slurm refuses to requeue still gets its slices.
 */
#define DEFERRAL_US (45 * CLOCK_SECOND)

struct lease_entry {
    struct lease lease;
    struct reconfig reconfig;    /* creates its slice */
    struct api_request **askers; /* clients waiting for the slice; the array is owned */
    size_t waiter_count, waiter_alloc;
    bool releasing;          /* release it as soon as no reconfiguration is running */
    int64_t charged_boot_us; /* charged up to this time; 0: last charged by an earlier divvyd */
    /* when it was seen to expire or lose its process or cgroup; 0: not yet */
    int64_t ended_boot_us;
    int64_t terminated_boot_us; /* when SIGTERM was sent to its processes; 0: not sent */
    bool over_seen;             /* checked since it expired */
    int64_t again_boot_us;      /* earliest allocation, after a failure or a deferral */
    struct placement reserved;  /* while queued: the placement that later leases must avoid */
    int64_t unservable_boot_us; /* since when no placement could be reserved; 0: one is */
    char error[ERR_TEXT_MAX];   /* why it has no slice, or "" */
};

struct leases {
    struct lease_entry **list; /* in ID order */
    size_t count, alloc;
    char *fallback_minors; /* the GPUs that RUN/slurm-fallback* name; NULL: not written yet */
    struct pod_shims *pod_shims;
    bool seen;           /* a snapshot has arrived */
    bool usage_is_named; /* no recorded usage waits for the name of its UID */
};

/* ---- lookup.c ---- */

struct lease_entry *lease_entry_find(const struct daemon *d, uint64_t id);
/* The lease of another scheduler's job or pod. NULL if it has none or is releasing it. */
struct lease_entry *lease_entry_by_key(const struct daemon *d, const struct lease_key *key);
/* Finds a lease that `who` may use and release. Otherwise returns NULL and sets `e`. */
struct lease_entry *lease_entry_find_for(struct daemon *d, const struct api_caller *who,
                                         uint64_t id, struct err *e);

/* ---- leases.c ---- */

struct lease_entry *lease_entry_add(struct daemon *d, const struct lease *take);
/* Logs the error if the database result `r` is negative. Returns true on success. */
bool lease_entry_stored(const struct lease_entry *l, int r, const struct err *e);

void lease_entry_add_waiter(struct lease_entry *l, struct api_request *req);
/* Replies to all waiting clients: with the lease, or with the error `failed`. */
void lease_entry_reply(struct daemon *d, struct lease_entry *l, const struct err *failed);

/*
 * Gives a saved lease its placement, and creates any missing slices. Takes ownership of both
 * arguments. Returns false if the database is not writable.
 */
bool lease_entry_allocate(struct daemon *d, struct lease_entry *l, struct placement *take,
                          struct plan *plan);
/* Call when the lease's slice has vanished, as after a reboot or a driver reload. */
void lease_entry_on_slice_lost(struct daemon *d, struct lease_entry *l);
/* Allocates a slice to a waiting lease, if one is available. */
void lease_entry_reallocate(struct daemon *d, struct lease_entry *l);
/*
 * A lease is granted without waiting for the user directory, so a new user's has the UID in place
 * of a name, and no account.
 */
bool lease_lacks_name(const struct lease *l);
/* Charges its usage since the last call, as for a job. `ended`: this is the last charge. */
void lease_entry_charge(struct daemon *d, struct lease_entry *l, struct now now, bool ended);
/* Why no lease can be granted now: "disk", "driver" or NULL. */
const char *leases_unavailable(const struct daemon *d);

/* Ends the lease and frees `l`, unless the database is not writable. */
void lease_entry_release(struct daemon *d, struct lease_entry *l, const char *why);
/* The same while its slice is being created, which is rolled back first. */
void lease_entry_cancel(struct daemon *d, struct lease_entry *l);

/* ---- pod_shim.c, pod_mps.c ---- */

/*
 * Limits a Slurm job to its share. `ret_library_dir` must come first in the job's LD_LIBRARY_PATH;
 * the caller frees it. -ENOTSUP: a library is missing.
 */
int pod_shims_set_up_slurm_job(struct daemon *d, const struct lease *lease, char **ret_library_dir,
                               struct err *e);
void pod_shims_load(struct daemon *d);
/* Leaves the files in place. Accepts NULL. */
void pod_shims_free(struct pod_shims *all);
/* Removes the files of the containers that have lost a lease and have no CUDA process. */
void pod_shims_sweep(struct daemon *d);
/*
 * After a snapshot: looks for processes that use a pod's GPU without the shim. The GPU share of a
 * Slurm job is treated like that of a pod. divvyd logs such a process, and the GPU is then shown
 * with soft memory limits.
 */
void pod_shims_check_bypass(struct daemon *d);
void pod_shims_mark(const struct daemon *d, struct inventory_gpu *c);
void pod_mps_mark(const struct daemon *d, struct inventory_gpu *c);

/* ---- monitor.c ---- */

/* lease_follow_clock for every lease; call it before their timestamps are compared with `now`. */
void leases_follow_clock(struct daemon *d, struct now now);
/* Does the process or cgroup still exist? */
bool lease_anchor_is_alive(const struct daemon *d, const struct lease_lifetime *w);

/* ---- slurm_confine.c ---- */

/* Keeps RUN/slurm-fallback in step with the pools and modes. */
void leases_write_fallback(struct daemon *d);

/* ---- waiting_leases.c ---- */

/* Does a Slurm job ask for whole GPUs or for memory? Only those can get a GPU in mode shared. */
bool lease_is_slurm_gpu_request(const struct lease_request *o);
/* Can that request get this GPU? Slurm itself allocates the others. */
bool lease_slurm_gpu_is_offered(const struct inventory_gpu *gpu);
/* -EINVAL if each requested profile could be served here, but never all of them together. */
int leases_check_mix(struct daemon *d, const struct lease_request *o, struct err *e);
/* Does it wait for its turn, so that nothing is being created for it yet? */
bool lease_entry_is_queued(const struct lease_entry *l);
/* Updates the reservation of a queued lease. After a minute without one, the lease is dropped. */
void lease_entry_reserve(struct daemon *d, struct lease_entry *l);
/* Adds to `kept` (one per GPU of `inv`) the reservations of all leases older than that of `key`. */
void leases_add_reservations(const struct daemon *d, const struct lease_key *key,
                             const struct inventory *inv, struct reserved_capacity *kept);
/*
 * The lease of `o` has got `place`. If later waiting leases fit only when it moves, returns
 * rules->reserved plus everything but its new positions, which the caller frees. Otherwise NULL.
 */
struct reserved_capacity *leases_room_for_waiting(const struct daemon *d,
                                                  const struct lease_request *o,
                                                  const struct inventory *inv,
                                                  const struct place_rules *rules,
                                                  const struct placement *place);

/* ---- placement.c ---- */

/*
 * Finds a placement that is available now, and its plan. Fails with -EBUSY, -EINVAL or another
 * code, and a message for the client.
 */
int leases_place(struct daemon *d, const struct lease_request *o, struct placement *ret_place,
                 struct plan *ret_plan, struct err *e);
/* The same for a lease that lost its slice, preferring its previous placement. */
int leases_place_again(struct daemon *d, const struct lease *l, struct placement *ret_place,
                       struct plan *ret_plan, struct err *e);

#endif
