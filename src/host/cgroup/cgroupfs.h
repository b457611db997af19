/*
 * cgroupfs.h - access to cgroup directories and control files. Internal to cgroup.
 *
 * Files are given as a directory and a name: cgroupfs_write("/sys/fs/cgroup/x", "memory.max",
 * "1000"). A missing file is not fatal: -ENOENT means that the kernel or host lacks the controller.
 */
#ifndef DIVVY_HOST_CGROUP_CGROUPFS_H
#define DIVVY_HOST_CGROUP_CGROUPFS_H

#include "base/text.h"
#include "host/cgroup/cgroup.h"

/* Uses a single write(2), as the kernel requires. Returns 0 or a negative errno. */
int cgroupfs_write(const char *dir, const char *name, const char *value);
/* Reads at most 64 KiB. Returns NULL on failure. The caller frees. */
char *cgroupfs_read(const char *dir, const char *name);
/* Reads a file that contains one number. Returns false if it does not. */
bool cgroupfs_read_u64(const char *dir, const char *name, uint64_t *ret);
/* Reads the number from the line "KEY NUMBER". Returns false if there is no such line. */
bool cgroupfs_read_key(const char *dir, const char *name, const char *key, uint64_t *ret);

/* Return the paths of payload/ and of a task in hierarchy `h`. The caller frees. */
char *cgroupfs_payload_path(const struct cgroup *c, enum cgroup_hierarchy h);
char *cgroupfs_task_path(const struct cgroup *c, enum cgroup_hierarchy h, unsigned task);

/* True if the tasks are beside the attempt's directory in hierarchy `h`, not below it. */
bool cgroupfs_is_flat(const struct cgroup *c, enum cgroup_hierarchy h);

/* Like mkdir -p, with mode 0755. */
int cgroupfs_mkdirs(const char *path, struct err *e);

/* The hierarchy used to track processes: UNIFIED, otherwise the first v1 hierarchy in use. */
enum cgroup_hierarchy cgroupfs_tracking_hierarchy(const struct cgroup *c);

/* Calls `each` for every process in `dir` and its descendants. Returns the count, or -ENOENT. */
typedef void (*cgroupfs_pid_fn)(void *user, pid_t pid);
int cgroupfs_each_pid(const char *dir, cgroupfs_pid_fn each, void *user);
/* Calls `f` for each child cgroup. Returns the sum of its results, or a negative errno. */
typedef int (*cgroupfs_child_fn)(const char *path, void *user);
int cgroupfs_each_child(const char *dir, cgroupfs_child_fn f, void *user);
/* Removes `dir` and its descendants. Returns 0, also if it is missing, or a negative errno. */
int cgroupfs_remove(const char *dir);

#endif
