/*
 * cgroupfs.h - the control files of cgroup directories. Inside cgroup.
 *
 * Names are relative to a directory's path: cgroupfs_write("/sys/fs/cgroup/x",
 * "memory.max", "1000"). Nothing here gives up over a missing file: -ENOENT
 * tells that the kernel or the host has no such controller.
 */
#ifndef DIVVY_HOST_CGROUP_CGROUPFS_H
#define DIVVY_HOST_CGROUP_CGROUPFS_H

#include "base/text.h"
#include "host/cgroup/cgroup.h"

/* One write(2), as the kernel wants it. Negative errno without text: callers know better. */
int cgroupfs_write(const char *dir, const char *name, const char *value);
/* At most 64 KiB; caller frees. NULL: not there. */
char *cgroupfs_read(const char *dir, const char *name);
/* A file that holds one number. False when there is none. */
bool cgroupfs_read_u64(const char *dir, const char *name, uint64_t *ret);
/* The number behind "key " in a file of lines; false when there is none. */
bool cgroupfs_read_key(const char *dir, const char *name, const char *key, uint64_t *ret);

/* Paths of payload/ and payload/task-N of a tree in a hierarchy. Caller frees. */
char *cgroupfs_payload_path(const struct cgroup *c, enum cgroup_hierarchy h);
char *cgroupfs_task_path(const struct cgroup *c, enum cgroup_hierarchy h, unsigned task);

/* mkdir -p below a mount; 0755. */
int cgroupfs_mkdirs(const char *path, struct err *e);

/* The hierarchy that knows the tree: UNIFIED, else the first v1 one that is used. */
enum cgroup_hierarchy cgroupfs_tracking_hierarchy(const struct cgroup *c);

/* Calls `each` for every process in `dir` and below. Returns how many; -ENOENT. */
typedef void (*cgroupfs_pid_fn)(void *user, pid_t pid);
int cgroupfs_each_pid(const char *dir, cgroupfs_pid_fn each, void *user);
/* Calls `f` for each cgroup directly below. The sum of what it gives; negative errno. */
typedef int (*cgroupfs_child_fn)(const char *path, void *user);
int cgroupfs_each_child(const char *dir, cgroupfs_child_fn f, void *user);
/* rmdir of `dir` and every cgroup below. 0 also when it is not there. Negative errno. */
int cgroupfs_remove(const char *dir);

#endif
