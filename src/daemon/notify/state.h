/*
 * state.h - what the files of notify/ share, and nobody else sees.
 */
#ifndef DIVVY_DAEMON_NOTIFY_STATE_H
#define DIVVY_DAEMON_NOTIFY_STATE_H

#include "daemon/notify/notify.h"

struct notify {
    struct notify_setup setup;
    char ***waiting; /* an environment for each event, the first to be run first */
    size_t count, alloc;
    size_t committed; /* so many of them are in the store */
    unsigned running, dropped;
    struct owner_hook *owners;
    size_t owner_count, owner_alloc;
};

/* ---- hook_env.c: what is said of a job, to whomever ---- */

const char *notification_kind_name(enum notification_kind kind);

/* Appends NAME=VALUE; `value` may be NULL: empty. */
void hook_env_put(char ***env, const char *name, const char *value);
void hook_env_put_number(char ***env, const char *name, int64_t n);

/*
 * Appends what all get: DIVVY_EVENT, _JOB_ID, _JOB_NAME, _STATE, _REASON (`why`,
 * else what its end says), _SLICES, and _EXIT_STATUS once it has one.
 */
void hook_env_add_job(char ***env, const struct job_notification *news);

/* ---- owner_hooks.c ---- */

/* Remembers it when the owner wants to know. */
void owner_hooks_add(struct notify *n, const struct job_notification *news);

#endif
