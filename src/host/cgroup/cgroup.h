/*
 * cgroup.h - cgroups that track, limit and kill the processes of one attempt.
 *
 * A host is `v2` (unified), `v1`, or `hybrid`, where v1 controllers apply limits and a unified
 * mount without controllers tracks and kills. If cgroups are unusable it is `none`,
 * cgroup_host.reason says why, and processes are tracked by an environment variable
 * (env_tracking.h).
 *
 * An attempt's tree, under a configured root in each hierarchy used:
 *
 *     ROOT/ID.ATTEMPT/payload/task-N     one task, with its limits and device filter
 *     ROOT/ID.ATTEMPT.task-N             its limits, in a v1 hierarchy that does not track it
 *     ROOT/ID.ATTEMPT/supervisor         divvy-supervise itself, with "self" only
 *
 * ROOT is a path under the hierarchy's mount ("/divvy"), or "self": the caller's own cgroup,
 * delegated by a service manager. With "self", ID.ATTEMPT is omitted and the caller moves to
 * supervisor/, because a v2 cgroup cannot both contain processes and enable controllers for its
 * children. Otherwise the caller stays put: moving a process takes about 10 ms on an idle machine
 * (an RCU grace period), while cloning into a cgroup is free. v1 hierarchies are used only for
 * requested limits, and are entered per thread, which is cheap.
 *
 * Invariant: a limit is reported as enforced only after the kernel has accepted it.
 *
 *     struct cgroup_host host;
 *     cgroup_host_detect(NULL, NULL, &host);
 *     AUTO(cgroup) struct cgroup c = CGROUP_INIT;
 *     cgroup_create(&host, "/divvy", "41.1", 2, &c, e);
 *     enforced = cgroup_limit(&c, 0, &limits, e);
 *     … clone3 into cgroup_task_fd(&c, 0) …
 *     cgroup_kill(&c, e); … until cgroup_populated(&c) == 0 …
 *     cgroup_remove(&c, e);
 */
#ifndef DIVVY_HOST_CGROUP_CGROUP_H
#define DIVVY_HOST_CGROUP_CGROUP_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/err.h"

enum cgroup_kind { CGROUP_NONE = 0, CGROUP_V1, CGROUP_HYBRID, CGROUP_V2 };

/* Hierarchies that a tree may have directories in. Only V2 and HYBRID have UNIFIED. */
enum cgroup_hierarchy {
    CGROUP_UNIFIED = 0,
    CGROUP_MEMORY,
    CGROUP_CPU,
    CGROUP_CPUSET,
    CGROUP_PIDS,
    CGROUP_DEVICES,
    CGROUP_HIERARCHIES,
};

struct cgroup_host {
    enum cgroup_kind kind;
    char *mounts[CGROUP_HIERARCHIES]; /* NULL: not mounted */
    char reason[256];                 /* why kind is CGROUP_NONE; otherwise "" */
};

/* Gets a path's statfs(2) magic number, or returns a negative errno. Replaced in tests. */
typedef int (*cgroup_magic_fn)(const char *path, uint64_t *ret_magic);

/*
 * Detects the cgroup setup at `mount` (NULL: /sys/fs/cgroup) using `magic` (NULL: statfs). Never
 * fails: an unusable setup yields CGROUP_NONE with a reason.
 */
void cgroup_host_detect(const char *mount, cgroup_magic_fn magic, struct cgroup_host *ret);
void cgroup_host_done(struct cgroup_host *h);
const char *cgroup_kind_name(enum cgroup_kind k); /* "v2", "hybrid", "v1", "none" */

/*
 * Returns the cgroup root for the instance at `divvy_root`: "/divvy" for "/", otherwise "/divvy-"
 * and a hash of the path, so that instances do not collide. The caller frees.
 */
char *cgroup_root_for(const char *divvy_root);

/*
 * Tests whether cgroups can be created under `root`. Returns 0, or an error such as -EACCES or
 * -EROFS. Leaves nothing behind.
 */
int cgroup_root_check(const struct cgroup_host *h, const char *root, struct err *e);

/*
 * cgroup_root_hold creates an empty cgroup `held` in each hierarchy, so that `root` is not created
 * and removed for every attempt on an idle machine. cgroup_root_release removes `held`, and `root`
 * if it is then empty. Any process may call either at any time. This is only an optimization, so
 * errors are ignored; it does not apply to "self".
 */
void cgroup_root_hold(const struct cgroup_host *h, const char *root);
void cgroup_root_release(const struct cgroup_host *h, const char *root);

/* Reports the name of each cgroup under `root` in the unified hierarchy: "41.1", "held". */
typedef void (*cgroup_name_fn)(void *user, const char *name);
void cgroup_root_each(const struct cgroup_host *h, const char *root, cgroup_name_fn each,
                      void *user);

/* Returns the path of `held` in the unified hierarchy, for feature probes, or NULL. */
char *cgroup_root_hold_path(const struct cgroup_host *h, const char *root);

struct cgroup {
    enum cgroup_kind kind;
    char *paths[CGROUP_HIERARCHIES]; /* the attempt's path in each hierarchy; NULL if unused */
    unsigned tasks;
    bool self; /* the paths are a delegated cgroup, which must not be removed */
    /*
     * Use payload/task-N in every hierarchy, for a program such as dockerd that takes one parent
     * cgroup name for all of them. Set this before the first cgroup_limit.
     */
    bool alike;
};

#define CGROUP_INIT { .kind = CGROUP_NONE }

/*
 * Creates the tree. A tree left by a supervisor that died before starting the job is killed and
 * removed first (-EBUSY after one second), because a killed cgroup may also kill processes cloned
 * into it later. On failure nothing is left and `ret` is unchanged. -ENOTSUP, with the host's
 * reason, on CGROUP_NONE.
 */
int cgroup_create(const struct cgroup_host *h, const char *root, const char *name, unsigned tasks,
                  struct cgroup *ret, struct err *e);

/* Opens an existing tree. -ENOENT: it exists in no hierarchy, so it has no processes. */
int cgroup_open(const struct cgroup_host *h, const char *root, const char *name, struct cgroup *ret,
                struct err *e);
void cgroup_done(struct cgroup *c); /* frees memory only */

/* Returns the `root` for a later cgroup_open, with "self" made absolute. The caller frees. */
char *cgroup_find_root(const struct cgroup *c, const char *root);

/* 0, "" or NULL: no limit. */
struct cgroup_limits {
    uint64_t mem_bytes; /* no swap; an OOM kills the whole task, if the kernel supports it */
    uint32_t cpu_milli; /* 1000 = one CPU */
    uint32_t pids;
    const char *cpus; /* "0-7,16" */
    const char *mems; /* NULL with cpus: inherit the parent's NUMA nodes */
};

enum cgroup_enforced {
    CGROUP_ENFORCES_MEMORY = 1 << 0,
    CGROUP_ENFORCES_CPU = 1 << 1,
    CGROUP_ENFORCES_CPUS = 1 << 2,
    CGROUP_ENFORCES_PIDS = 1 << 3,
};

/*
 * Applies the limits that the host supports to a task. Returns the enum cgroup_enforced bits of
 * those now enforced. Fails only if an available controller rejects a value (-EINVAL: no such CPU);
 * the message names it.
 */
int cgroup_limit(const struct cgroup *c, unsigned task, const struct cgroup_limits *limits,
                 struct err *e);

/* Raises or lowers the memory limit of a task that has one. */
int cgroup_change_memory_limit(const struct cgroup *c, unsigned task, uint64_t bytes,
                               struct err *e);

/*
 * Sets the weight of each task, in thousandths of a CPU, for `milli[0]` to `milli[c->tasks - 1]`.
 * Busy CPUs are divided in proportion to the weights, and idle ones are free for all. The kernel
 * compares only siblings, so the attempt's own cgroup gets the sum. A cgroup without a weight
 * counts as 4 CPUs. Returns true if the kernel accepted all weights. It can be repeated.
 */
bool cgroup_set_cpu_weights(const struct cgroup *c, const uint32_t *milli);

/* Opens the task's unified cgroup directory, for CLONE_INTO_CGROUP and BPF. -ENOTSUP on v1. */
int cgroup_task_fd(const struct cgroup *c, unsigned task, int *ret_fd, struct err *e);

/*
 * Opens the files to which a single-threaded child writes "0" to join the task's cgroups. Without
 * `with_unified`, omits the hierarchy that CLONE_INTO_CGROUP covers. Returns the number of
 * descriptors, which are close-on-exec. The caller closes them.
 */
int cgroup_procs_fds(const struct cgroup *c, unsigned task, bool with_unified,
                     int ret_fds[CGROUP_HIERARCHIES], struct err *e);

/*
 * Returns the task's path within the tracking hierarchy, such as "/divvy/41.1/payload/task-0". The
 * caller frees.
 */
char *cgroup_task_name(const struct cgroup_host *h, const struct cgroup *c, unsigned task);

/* Returns the task's absolute path in the unified hierarchy, or NULL on v1. The caller frees. */
char *cgroup_task_path(const struct cgroup *c, unsigned task);

/* Returns 1 if payload/ contains a process, 0 if not, or a negative errno. */
int cgroup_populated(const struct cgroup *c, struct err *e);

/* Opens a descriptor that raises POLLPRI when that changes. -ENOTSUP on v1: use a timer. */
int cgroup_events_fd(const struct cgroup *c, int *ret_fd, struct err *e);

/*
 * Sends SIGKILL to every process in payload/, using cgroup.kill if the kernel has it. Does not
 * wait; see cgroup_populated.
 */
int cgroup_kill(const struct cgroup *c, struct err *e);
/* Sends `sig` to every process of a task, or of all tasks with CGROUP_EVERY_TASK. */
#define CGROUP_EVERY_TASK UINT32_MAX
int cgroup_signal(const struct cgroup *c, unsigned task, int sig, struct err *e);
/* Calls `each` for every process of a task, or of all tasks with CGROUP_EVERY_TASK. */
typedef void (*cgroup_pid_fn)(void *user, pid_t pid);
int cgroup_each_pid(const struct cgroup *c, unsigned task, cgroup_pid_fn each, void *user,
                    struct err *e);

/*
 * Opens a descriptor that becomes readable when a task reaches its v1 memory limit. The kernel then
 * kills one process; the caller must kill the rest once cgroup_usage shows oom_kills, which may lag
 * slightly. -ENOTSUP if no task has a v1 limit; v2 kills the whole group itself. The caller closes.
 */
int cgroup_oom_fd(const struct cgroup *c, int *ret_fd, struct err *e);

/* A task's resource usage so far. */
struct cgroup_usage {
    uint64_t mem_peak_bytes;  /* 0: unknown */
    int64_t cpu_us;           /* 0: unknown */
    bool cpu_quota;           /* it has one */
    int64_t cpu_throttled_us; /* total length of the periods in which it used up that quota */
    uint64_t oom_kills;       /* processes killed by the task's own memory limit */
};
void cgroup_usage(const struct cgroup *c, unsigned task, struct cgroup_usage *ret);

/*
 * Removes copies of the tree from hierarchies that Divvy does not use; container runtimes create
 * them in every hierarchy. Never fails; busy cgroups are kept.
 */
void cgroup_remove_others(const struct cgroup_host *h, const struct cgroup *c);

/*
 * Removes the tree, and also `root` if it is then empty and not held. -EBUSY: processes remain. A
 * missing tree is not an error.
 */
int cgroup_remove(const struct cgroup *c, struct err *e);

#endif
