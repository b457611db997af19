/*
 * fsync_policy.h - whether fsync of a new file also persists its path. Internal to jobdir.
 *
 * On ext4 (with or without a journal) and XFS, syncing a new file also persists its directory entry
 * and any new parent directories. Syncing those too would only add disk cache flushes. Other or
 * unidentified file systems are not assumed to do this.
 *
 * ext2 lacks this behaviour but has ext4's magic number in statfs(2), so the type is then read from
 * the mount table.
 */
#ifndef DIVVY_HOST_JOBDIR_FSYNC_POLICY_H
#define DIVVY_HOST_JOBDIR_FSYNC_POLICY_H

#include <stdbool.h>
#include <sys/types.h>

/* Returns true if syncing this newly created and renamed file also persists its path. */
bool fsync_covers_parent_dirs(int fd);

/* Returns true if `mountinfo` (the text of /proc/self/mountinfo) lists `device` as ext4. */
bool mount_is_ext4(const char *mountinfo, dev_t device);

#endif
