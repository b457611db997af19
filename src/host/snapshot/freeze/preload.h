/*
 * preload.h - puts libdivvy-freeze.so into a job's environment, and takes it out again.
 *
 * LD_PRELOAD names the installed library, since /run is usually mounted noexec. It cannot contain a
 * space or a colon, so for such an installation it names a link in the instance's run directory.
 * `root` is the instance's root directory.
 */
#ifndef DIVVY_HOST_SNAPSHOT_FREEZE_PRELOAD_H
#define DIVVY_HOST_SNAPSHOT_FREEZE_PRELOAD_H

#include "base/err.h"

/* Fails unless the caller's programs can preload the library. */
int freeze_preload_check(const char *root, struct err *e);
/* Creates the link if it is needed, and returns the path for LD_PRELOAD; caller frees. */
int freeze_preload_provide(const char *root, char **ret_library, struct err *e);

/* `table` is as in table.h. The user's own libraries stay first. */
void freeze_preload_add(char ***env, const char *library, const char *table);
void freeze_preload_remove(char ***env);

/* Returns the snapshot of the running job that this process belongs to, or NULL. Caller frees. */
char *freeze_preload_own_snapshot(void);

#endif
