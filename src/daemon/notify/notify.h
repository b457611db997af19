/*
 * notify.h - runs hooks: the administrator's event_hook, and job owners' notification commands.
 *
 *     notify_job(n, &(struct job_notification){ .kind = NOTIFICATION_END, .job = &j->facts });
 *     notify_run(n);                                   // after the commit
 *
 * An event is delivered only after its loop iteration has committed, and is dropped if the commit
 * fails.
 *
 * The event_hook runs at most once per event: if divvyd is killed between the commit and the hook,
 * the event is lost, though the job's state is in the database. Up to 8 hooks run at a time and
 * 1,000 wait; further events are dropped and logged. Nothing blocks: a helper process enforces each
 * hook's time limit and logs its failure.
 *
 * An owner's hook is a job of its own, saved in the same transaction as the event
 * (queue/owner_hooks.c), so it is submitted exactly once. It runs under a supervisor as the owner,
 * with a time limit and no GPU access. Nothing waits for it, and it has no hooks itself.
 */
#ifndef DIVVY_DAEMON_NOTIFY_NOTIFY_H
#define DIVVY_DAEMON_NOTIFY_NOTIFY_H

#include <systemd/sd-event.h>

#include "core/job/job.h"
#include "core/job/reason.h"

enum notification_kind {
    NOTIFICATION_START = 0,
    NOTIFICATION_END,
    NOTIFICATION_REQUEUE,
    NOTIFICATION_FAULT,
    NOTIFICATION_IDLE,
    NOTIFICATION_IDENTITY,
    NOTIFICATION_UNMANAGED,
    NOTIFICATION_HEALTH,
    NOTIFICATION_SLICES,
    NOTIFICATION_MEMORY,
    NOTIFICATION_SERVICE,
    NOTIFICATION_TIME_WARNING,
    NOTIFICATION_DRIVER,
    NOTIFICATION_QUARANTINE,
    NOTIFICATION_DISK,
    NOTIFICATION_STUCK,
};

/* A job event. */
struct job_notification {
    enum notification_kind kind;
    const struct job_attrs *job;
    int notify_flags;              /* enum job_notify_flags: the hooks that its owner requested */
    uint32_t attempt;              /* 0: it never had one */
    const struct placement *place; /* NULL: it has none */
    const struct job_exit *exit;   /* NULL: it has not ended */
    uint64_t array;                /* the array that this event stands for; 0: only this job */
    uint64_t array_tasks, array_failed; /* its number of tasks, and of unsuccessful ones */
    const char *why;                    /* or NULL */
    const struct reason *reason;        /* structured form of `why`, or NULL */
    const char *extend_command;         /* of a time warning; NULL: the job cannot be extended */
};

/* An event about a GPU process outside any job or lease. All strings are borrowed. */
struct unmanaged_notification {
    const char *state;   /* "seen", "warned" or "ended" */
    const char *address; /* its GPU or slice */
    const char *user, *program;
    uid_t uid; /* (uid_t)-1: not known */
    pid_t pid;
    const char *why;
};

struct notify;

/* All pointers are borrowed, and must outlive the `struct notify`. */
struct notify_setup {
    sd_event *loop;
    const char *root;
    const char *self; /* path of divvyd, which runs the hook as `--child hook:…` */
    const char *hook; /* event_hook, or NULL */
    int64_t limit_us; /* its time limit */
};

struct notify *notify_new(const struct notify_setup *s);
void notify_free(struct notify *n);

void notify_job(struct notify *n, const struct job_notification *notification);
/* For the owner only: `last` has ended its sweep, in which `failed` jobs did not complete. */
void notify_sweep_end(struct notify *n, const struct job_attrs *last, uint64_t jobs,
                      uint64_t failed);
/* A slice got a new UUID when its layout was restored. */
void notify_uuid_change(struct notify *n, const char *address, const char *was, const char *now);
void notify_unmanaged(struct notify *n, const struct unmanaged_notification *s);
/* The health of a GPU or slice changed, e.g. "gpu1", "sick", "XID 95 …". */
void notify_health(struct notify *n, const char *address, const char *state, const char *why);
/* The driver has become unavailable, or the cause of that has changed. */
void notify_driver_lost(struct notify *n, const char *why);
/* A fault has taken a GPU out of service, although its health is ok. */
void notify_quarantine(struct notify *n, uint32_t ordinal, const char *why);
/* A job cannot be killed (jobs/stuck.h), and holds these GPUs or slices. */
void notify_stuck(struct notify *n, uint64_t job_id, const char *slices, const char *why);
/* The disk of the state directory has become full. */
void notify_disk_full(struct notify *n, const char *why);
/* Another program created ("found") or removed ("gone") slices. `slices` is comma-separated. */
void notify_slices(struct notify *n, const char *state, const char *slices, const char *why);
/* A replica of a service, or with `replica` 0 its endpoint, has failed and will start again. */
void notify_replica_failed(struct notify *n, const char *service, uint32_t replica,
                           const char *why);
/* After a commit: starts the event_hook for queued events. */
void notify_run(struct notify *n);
/* After a failed commit: drops the events queued since the last successful one. */
void notify_discard(struct notify *n);

/* `divvyd --child hook:LIMIT_US:PROGRAM`, with the event in its environment. */
int admin_hook_main(const char *what);

/* ---- owner hooks, submitted before the commit ---- */

/* An owner hook that is due in this loop iteration. */
struct owner_hook {
    struct job_attrs job;        /* the job that it reports on; borrows that job's strings */
    enum notification_kind kind; /* START, END or TIME_WARNING */
    bool of_sweep;               /* with END: it reports on the job's whole sweep */
    char **argv;                 /* env(1) and the variables of the event */
};

/* Returns the hooks that are due. They stay listed until owner_hooks_forget. */
const struct owner_hook *owner_hooks(const struct notify *n, size_t *ret_count);
void owner_hooks_forget(struct notify *n);
/*
 * Builds the hook's job from `told`, the spec of the job that it reports on. The caller frees
 * `ret`.
 */
void owner_hook_spec(const struct owner_hook *h, const struct job_spec *told, struct job_spec *ret);

#endif
