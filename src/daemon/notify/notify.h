/*
 * notify.h - telling people what happened: the administrator's program, which is
 * divvy.yaml's event_hook, and owners by their --on-start and --on-end.
 *
 *     notify_job(n, &(struct job_notification){ .kind = NOTIFICATION_END, .job = &j->facts, .exit = &x });
 *     notify_run(n);                                   // the turn is committed
 *
 * Invariants. What a turn notes is told only after its commit, or forgotten with it.
 *
 * Of the administrator's program eight run at once at most and 1,000 wait; beyond that
 * events are dropped, and the log says so. Nothing here waits: each program has a process
 * over it that knows its time limit and logs how it ended. Told at most once: a divvyd
 * that is killed between a commit and the hook does not tell again; what became of a job
 * stands in the store.
 *
 * What an owner asked for is a job of its own that is written in the transaction that
 * writes the event (queue/owner_hooks.c), so it is there once, whatever is killed. As any
 * job it runs through a supervisor as its owner, in a closed gate, with a time limit;
 * nothing waits for it, and it tells nothing itself.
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
    NOTIFICATION_MEMORY
};

/* What happened to a job. */
struct job_notification {
    enum notification_kind kind;
    const struct job_attrs *job;
    int tells;                     /* bits of enum job_notify_flags: what its owner wants to know */
    uint32_t attempt;              /* its number; 0: it never had one */
    const struct placement *place; /* NULL: it has none */
    const struct job_exit *exit;   /* NULL: it has not ended */
    uint64_t array;                /* it speaks for all tasks of this one; 0: for itself */
    uint64_t array_tasks, array_failed; /* how many there are, and did not complete */
    const char *why;                    /* or NULL */
    const struct reason *reason;        /* the same for programs; NULL: only words are known */
};

/* A program on a card that no job and no lease accounts for. Borrowed. */
struct unmanaged_notification {
    const char *state;   /* "seen" or "ended" */
    const char *address; /* where it is */
    const char *user, *program;
    uid_t uid; /* (uid_t)-1: not known */
    pid_t pid;
    const char *why;
};

struct notify;

/* All of it is borrowed, and outlives the room. */
struct notify_setup {
    sd_event *loop;
    const char *root;
    const char *self; /* divvyd: it runs the program, as `--child hook:…` */
    const char *hook; /* event_hook; NULL: the administrator is told nothing */
    int64_t limit_us; /* so long may it run */
};

struct notify *notify_new(const struct notify_setup *s);
void notify_free(struct notify *n);

void notify_job(struct notify *n, const struct job_notification *news);
/* A slice has another UUID since its layout was made again. */
void notify_uuid_change(struct notify *n, const char *address, const char *was, const char *now);
void notify_unmanaged(struct notify *n, const struct unmanaged_notification *s);
/* A card or a slice is in another state of health: "gpu1", "sick", "XID 95 …". */
void notify_health(struct notify *n, const char *address, const char *state, const char *why);
/* Another program made or removed slices: "found" or "gone", with commas between their addresses. */
void notify_slices(struct notify *n, const char *state, const char *slices, const char *why);
/* After a commit: runs the administrator's program for what was noted. */
void notify_run(struct notify *n);
/* The commit failed: what was noted since the last one did not happen. */
void notify_discard(struct notify *n);

/* `divvyd --child hook:LIMIT_US:PROGRAM`, with the event in its environment. */
int admin_hook_main(const char *what);

/* ---- owners, before the commit ---- */

/* Somebody who wants to know of this turn. */
struct owner_hook {
    struct job_attrs job; /* that it is about; its strings are that job's */
    bool end;             /* it has ended, else started */
    char **argv;          /* all but the owner's command */
};

/* They are told by jobs: all of them, until they are forgotten. */
const struct owner_hook *owner_hooks(const struct notify *n, size_t *ret_count);
void owner_hooks_forget(struct notify *n);
/* The job that tells; `told`: what is known of the one that it is about. The caller ends `ret`. */
void owner_hook_spec(const struct owner_hook *h, const struct job_spec *told, struct job_spec *ret);

#endif
