/*
 * process.h - the state of libdivvy-freeze.so in one process of a job with --freeze.
 *
 * The job runs in its project. This preloaded library gives Python, shells and cat the submitted
 * scripts and settings; version_choice.h has the rules, and host/snapshot/freeze/table.h the files.
 *
 * The library never prints and keeps no descriptor open between calls, except during a listing. This
 * state is constant after loading, so the hooks need no locks and work after vfork.
 */
#ifndef DIVVY_FREEZE_PROCESS_H
#define DIVVY_FREEZE_PROCESS_H

#include <limits.h>

#include "host/snapshot/freeze/table.h"

struct frozen_process {
    const struct freeze_entry *entries; /* NULL: not in a frozen job, so the hooks do nothing */
    size_t count;
    bool reads_copies;
    bool in_git;         /* it is git, or a hook or filter of git */
    const char *library; /* as in LD_PRELOAD */
    char table[PATH_MAX], snapshot[PATH_MAX], project[PATH_MAX];
};

extern struct frozen_process frozen;

/* False once the job has ended, or its snapshot was removed. */
bool frozen_is_active(void);

/* True if some entry has this last component. No system call. */
bool frozen_has_name(const char *name);
/* `path` is below the project. Returns NULL if it has no entry. */
const struct freeze_entry *frozen_find(const char *path);

/* Facts are shared by the processes of the job. */
void frozen_report(const struct freeze_entry *entry, enum freeze_fact fact);
bool frozen_was_reported(const struct freeze_entry *entry, enum freeze_fact fact);

/* Returns the value if `assignment` is "NAME=VALUE", or else NULL. */
const char *assigned_value(const char *assignment, const char *name);
/* Like getenv, which bash replaces. `env` may be NULL. */
const char *variable_in(char *const *env, const char *name);

#endif
