/*
 * internal.h - private state of the notify module. Include it only within notify/.
 */
#ifndef DIVVY_DAEMON_NOTIFY_INTERNAL_H
#define DIVVY_DAEMON_NOTIFY_INTERNAL_H

#include "daemon/notify/notify.h"

struct notify {
    struct notify_setup setup;
    char ***waiting; /* one environment per queued event, oldest first */
    size_t count, alloc;
    size_t committed; /* how many of them are committed */
    unsigned running, dropped;
    struct owner_hook *owners;
    size_t owner_count, owner_alloc;
};

/* ---- hook_env.c: variables for all hooks ---- */

const char *notification_kind_name(enum notification_kind kind);

/* Appends NAME=N. */
void hook_env_put_number(char ***env, const char *name, int64_t n);

/*
 * Appends DIVVY_EVENT, _JOB_ID, _JOB_NAME, _STATE, _REASON (`why`, or else the exit's text),
 * _SLICES, and _EXIT_STATUS if the job has exited.
 */
void hook_env_add_job(char ***env, const struct job_notification *notification);

/* ---- owner_hooks.c ---- */

/* Queues the owner's hook if they requested one for this event. */
void owner_hooks_add(struct notify *n, const struct job_notification *notification);

#endif
