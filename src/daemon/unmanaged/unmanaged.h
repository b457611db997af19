/*
 * unmanaged.h - programs on the cards that nobody started with Divvy.
 *
 * With each snapshot every process is looked at that is not on a part of its own job. A lease
 * accounts for its holder's processes; display servers, small windows, MPS servers, known monitors
 * and what divvy.yaml expects need none. Whoever is left is a stranger:
 *
 *     he is named        in the inventory, the log, the event hook, and here
 *     his part is his    no job starts there; the rest of the card is free
 *     he pays            his share, and `outside` in the ledger, whatever the card's pool is
 *     he may be ended    where divvy.yaml says so: told on his terminals first
 *
 * Whose a process is the kernel tells, not the process: in a user namespace it is whoever made
 * that. One in a container that a service made, as docker's, is the service's; like all
 * services it is named, and never ended. One that is there between two snapshots alone is not
 * seen. A zombie that the driver lists has its part still, so it is a stranger as any other.
 *
 * What decides is pure: policy.h who is one and what is due, process_tracker.h since when. Logins that
 * land in a job, and cards that are closed to everybody else, would begin here, too.
 */
#ifndef DIVVY_DAEMON_UNMANAGED_UNMANAGED_H
#define DIVVY_DAEMON_UNMANAGED_UNMANAGED_H

#include "core/proto/usage_ledger.h"
#include "core/gpu/allocation.h"
#include "core/job/config_warning.h"

struct daemon;

int unmanaged_load(struct daemon *d, struct err *e);
void unmanaged_done(struct daemon *d);

/* Right after it is known whose the processes of a snapshot are. */
void unmanaged_snapshot(struct daemon *d);
/* Says in a new inventory where they are, on what nobody else has. */
void unmanaged_mark_allocations(struct daemon *d);
/* Tells, warns and ends whom it is time for. */
void unmanaged_tick(struct daemon *d);
/* Before divvyd ends: books what they used so far, and commits. */
void unmanaged_flush(struct daemon *d);
/* Adds what is not in the store yet. */
int unmanaged_usage(struct daemon *d, struct ledger *l, struct err *e);

/* Warnings for `divvy status`: a system-wide MPS server, and PIDs that cannot be resolved. */
void unmanaged_add_warnings(const struct daemon *d, struct config_warnings *ret);

/* The Slurm job of a GPU process that Divvy did not start; 0: none. */
uint32_t unmanaged_slurm_job(const struct daemon *d, pid_t pid);

/* One of them, for metrics and lists. Borrowed until the next turn. */
struct unmanaged_view {
    pid_t pid;
    uid_t uid;                     /* (uid_t)-1: not known */
    const char *user;              /* his name, or his number */
    const char *program;           /* as it calls itself; printable */
    const struct allocation *part; /* where; allocation_add_text names it */
    int64_t since_boot_us;         /* on that part */
    uint64_t job_id;               /* a job that started it, and does not have this part; 0: none */
};

size_t unmanaged_count(const struct daemon *d);
/* The i-th of unmanaged_count. */
struct unmanaged_view unmanaged_at(struct daemon *d, size_t i);

#endif
