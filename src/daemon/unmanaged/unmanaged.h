/*
 * unmanaged.h - detects, charges and optionally terminates GPU processes outside any job or lease.
 *
 * Each snapshot's processes are checked unless they are on their own job's allocation. A lease
 * covers its holder's processes. Display servers, small windows, MPS servers, known monitors and
 * programs that divvy.yaml lists as expected are exempt. Any other process is unmanaged, and:
 *
 *     is reported          in the inventory, the log and the event hook
 *     holds its slice      or GPU, as core/sharing/outside_use.h decides; other slices stay available
 *     keeps it             for a short time after it ends (quiet_time.h)
 *     is charged           to fair-share, and as `outside` in the ledger, in every pool
 *     is recorded          with its peak memory and load (core/job/unmanaged_session.h)
 *     may be terminated    if divvy.yaml says so, after a warning on its user's terminals
 *
 * The owner comes from the kernel; in a user namespace it is the namespace's creator. A process in
 * a container that a service such as Docker created counts as a service, which is reported but
 * never terminated. A process that lives only between two snapshots is not seen. A zombie that the
 * driver still lists holds its allocation, and is treated like any other process.
 *
 * The decisions are pure functions: see policy.h and process_tracker.h.
 *
 * A PID that does not identify a local process, as when divvyd runs in a container, is never
 * charged or signalled.
 */
#ifndef DIVVY_DAEMON_UNMANAGED_UNMANAGED_H
#define DIVVY_DAEMON_UNMANAGED_UNMANAGED_H

#include "core/proto/gpu_usage_totals.h"
#include "core/gpu/allocation.h"
#include "base/parse/config_warning.h"

struct daemon;
struct holder;

int unmanaged_load(struct daemon *d, struct err *e);
void unmanaged_done(struct daemon *d);

/* Call for each snapshot, right after process_owners_resolve. */
void unmanaged_snapshot(struct daemon *d);
/* Marks them as holders in a new inventory, on allocations that have no other holder. */
void unmanaged_mark_allocations(struct daemon *d);
/* Sends the reports, warnings and signals that are due. */
void unmanaged_tick(struct daemon *d);
/* Opens what is kept for work that has ended, even if no snapshot has shown its end yet. */
void unmanaged_end_quiet_times(struct daemon *d);
/* Before divvyd exits: saves their usage so far and commits. */
void unmanaged_flush(struct daemon *d);
/* Adds the usage that is not saved yet to the ledger `l`. */
int unmanaged_usage(struct daemon *d, struct ledger *l, struct err *e);

/*
 * Iterates over the processes on a GPU that maintenance waits for before it stops any service,
 * including those in their quiet time. Start with *at == 0. Returns false at the end.
 */
bool unmanaged_next_awaited(const struct daemon *d, const char *gpu_uuid, size_t *at,
                            struct holder *ret);

/* Warnings for `divvy status`: a system-wide MPS server, and PIDs that cannot be resolved. */
void unmanaged_add_warnings(const struct daemon *d, struct config_warnings *ret);

/* The Slurm job of a GPU process that Divvy did not start; 0: none. */
uint32_t unmanaged_slurm_job(const struct daemon *d, pid_t pid);

/* One unmanaged process, for metrics and lists. Borrowed until the next loop iteration. */
struct unmanaged_view {
    pid_t pid;
    uid_t uid;                     /* (uid_t)-1: not known */
    const char *user;              /* user name, or the UID as text */
    const char *program;           /* its process name, made printable */
    const struct allocation *part; /* its GPU or slice; format with allocation_add_text */
    int64_t since_boot_us;         /* first seen on that allocation */
    uint64_t job_id; /* the job that started it but does not hold this allocation; 0: none */
};

size_t unmanaged_count(const struct daemon *d);
/* Requires i < unmanaged_count. */
struct unmanaged_view unmanaged_at(struct daemon *d, size_t i);

#endif
