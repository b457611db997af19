/* Sets a task's resource limits and reads its usage. */
#include "host/cgroup/cgroup.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/eventfd.h>

#include "base/cleanup.h"
#include "base/macros.h"
#include "host/cgroup/cgroupfs.h"

#define CPU_PERIOD_US 100000u
#define DEFAULT_WEIGHT_MILLI 4000u /* keeps hundreds of CPUs within the kernel's range */

/*
 * Writes one limit. Returns 1 if the kernel accepted it, 0 if the controller is missing or not
 * writable, and a negative errno if the value was rejected.
 */
static int write_limit(const char *dir, const char *name, const char *value, struct err *e)
{
    int r = cgroupfs_write(dir, name, value);
    if (r == 0)
        return 1;
    if (r == -EINVAL || r == -ERANGE || r == -ENOSPC)
        return err_set(e, r, "the kernel refuses %s=%s: %s", name, value, strerror(-r));
    return 0;
}

static int set_u64(const char *dir, const char *name, uint64_t n, struct err *e)
{
    auto_free char *value = text_fmt("%" PRIu64, n);
    return write_limit(dir, name, value, e);
}

static uint64_t quota_us(uint32_t cpu_milli)
{
    uint64_t us = (uint64_t)cpu_milli * CPU_PERIOD_US / 1000;
    return us < 1000 ? 1000 : us; /* the kernel's minimum */
}

static int memory_v2(const char *dir, const struct cgroup_limits *l, struct err *e)
{
    int r = set_u64(dir, "memory.max", l->mem_bytes, e);
    if (r > 0) {
        (void)cgroupfs_write(dir, "memory.swap.max", "0");  /* absent without swap */
        (void)cgroupfs_write(dir, "memory.oom.group", "1"); /* absent before Linux 4.19 */
    }
    return r;
}

static int memory_v1(const char *dir, const struct cgroup_limits *l, struct err *e)
{
    int r = set_u64(dir, "memory.limit_in_bytes", l->mem_bytes, e);
    if (r > 0)
        (void)set_u64(dir, "memory.memsw.limit_in_bytes", l->mem_bytes,
                      NULL); /* absent without swap */
    return r;
}

static int cpu_v2(const char *dir, const struct cgroup_limits *l, struct err *e)
{
    auto_free char *value = text_fmt("%" PRIu64 " %u", quota_us(l->cpu_milli), CPU_PERIOD_US);
    return write_limit(dir, "cpu.max", value, e);
}

/* Each write visits every CPU, so skip the period if it is already correct, as it is by default. */
static int cpu_v1(const char *dir, const struct cgroup_limits *l, struct err *e)
{
    uint64_t period_us = 0;
    int r = 1;
    if (!cgroupfs_read_u64(dir, "cpu.cfs_period_us", &period_us) || period_us != CPU_PERIOD_US)
        r = set_u64(dir, "cpu.cfs_period_us", CPU_PERIOD_US, e);
    return r > 0 ? set_u64(dir, "cpu.cfs_quota_us", quota_us(l->cpu_milli), e) : r;
}

static int cpuset_any(const char *dir, const struct cgroup_limits *l, struct err *e)
{
    int r = l->mems && l->mems[0] ? write_limit(dir, "cpuset.mems", l->mems, e) : 1;
    return r > 0 ? write_limit(dir, "cpuset.cpus", l->cpus, e) : r;
}

static int pids_any(const char *dir, const struct cgroup_limits *l, struct err *e)
{
    return set_u64(dir, "pids.max", l->pids, e);
}

/* A new v1 cpuset is empty and cannot be joined, so copy each level's values from its parent. */
static void inherit_cpuset(char *mount_end, char *path)
{
    static const char *const names[] = { "cpuset.cpus", "cpuset.mems" };
    for (char *p = mount_end; p;) {
        char *slash = strchr(p + 1, '/');
        if (slash)
            *slash = '\0';
        char *last = strrchr(path, '/');
        for (size_t i = 0; i < 2; i++) {
            *last = '\0';
            auto_free char *above = cgroupfs_read(path, names[i]);
            *last = '/';
            auto_free char *here = cgroupfs_read(path, names[i]);
            if (above && here && (here[0] == '\n' || !here[0]))
                /* a failure shows when the task joins */
                (void)cgroupfs_write(path, names[i], above);
        }
        if (slash)
            *slash = '/';
        p = slash;
    }
}

/* Returns the task's directory in a v1 hierarchy, creating it on first use. */
static char *v1_task_dir(const struct cgroup *c, enum cgroup_hierarchy h, unsigned task)
{
    auto_free char *dir = cgroupfs_task_path(c, h, task);
    if (cgroupfs_mkdirs(dir, NULL) < 0)
        return NULL;
    if (h == CGROUP_CPUSET)
        inherit_cpuset(strstr(dir, "/cpuset/") + strlen("/cpuset"), dir);
    return take_ptr(dir);
}

typedef int (*limit_fn)(const char *dir, const struct cgroup_limits *l, struct err *e);

static const struct {
    enum cgroup_enforced bit;
    enum cgroup_hierarchy v1;
    limit_fn set_v1, set_v2;
} table[] = {
    { CGROUP_ENFORCES_MEMORY, CGROUP_MEMORY, memory_v1, memory_v2 },
    { CGROUP_ENFORCES_CPU, CGROUP_CPU, cpu_v1, cpu_v2 },
    { CGROUP_ENFORCES_CPUS, CGROUP_CPUSET, cpuset_any, cpuset_any },
    { CGROUP_ENFORCES_PIDS, CGROUP_PIDS, pids_any, pids_any },
};

static int wanted(const struct cgroup_limits *l)
{
    return (l->mem_bytes ? CGROUP_ENFORCES_MEMORY : 0) | (l->cpu_milli ? CGROUP_ENFORCES_CPU : 0) |
           (l->cpus && l->cpus[0] ? CGROUP_ENFORCES_CPUS : 0) |
           (l->pids ? CGROUP_ENFORCES_PIDS : 0);
}

int cgroup_limit(const struct cgroup *c, unsigned task, const struct cgroup_limits *limits,
                 struct err *e)
{
    int enforced = 0;
    for (size_t i = 0; i < ARRAY_LEN(table) && c->kind != CGROUP_NONE; i++) {
        if (!(wanted(limits) & (int)table[i].bit))
            continue;
        bool v2 = c->kind == CGROUP_V2;
        auto_free char *dir = v2                      ? cgroupfs_task_path(c, CGROUP_UNIFIED, task)
                              : c->paths[table[i].v1] ? v1_task_dir(c, table[i].v1, task)
                                                      : NULL;
        if (!dir)
            continue;
        int r = (v2 ? table[i].set_v2 : table[i].set_v1)(dir, limits, e);
        if (r < 0)
            return r;
        if (r > 0)
            enforced |= (int)table[i].bit;
    }
    return enforced;
}

int cgroup_change_memory_limit(const struct cgroup *c, unsigned task, uint64_t bytes, struct err *e)
{
    if (c->kind != CGROUP_V2 && c->paths[CGROUP_MEMORY]) {
        /* The limit with swap may never be the lower one, so it rises first, and falls last. */
        auto_free char *dir = v1_task_dir(c, CGROUP_MEMORY, task);
        if (dir)
            (void)set_u64(dir, "memory.memsw.limit_in_bytes", bytes, NULL);
    }
    int r = cgroup_limit(c, task, &(struct cgroup_limits){ .mem_bytes = bytes }, e);
    return r < 0 ? r : 0;
}

/* The defaults and ranges are those of the kernel's cgroup-v2.rst and sched-design-CFS.rst. */
static bool set_weight(const char *dir, bool v2, uint64_t milli)
{
    uint64_t least = v2 ? 1 : 2, most = v2 ? 10000 : 262144;
    uint64_t weight = milli * (v2 ? 100 : 1024) / DEFAULT_WEIGHT_MILLI;
    weight = weight < least ? least : weight > most ? most : weight;
    return dir && set_u64(dir, v2 ? "cpu.weight" : "cpu.shares", weight, NULL) > 0;
}

bool cgroup_set_cpu_weights(const struct cgroup *c, const uint32_t *milli)
{
    bool v2 = c->kind == CGROUP_V2;
    enum cgroup_hierarchy h = v2 ? CGROUP_UNIFIED : CGROUP_CPU;
    bool accepted = c->paths[h];
    uint64_t sum = 0;
    for (unsigned i = 0; accepted && i < c->tasks; i++) {
        auto_free char *dir = v2 ? cgroupfs_task_path(c, h, i) : v1_task_dir(c, h, i);
        accepted = set_weight(dir, v2, milli[i]);
        sum += milli[i];
    }
    return accepted && (cgroupfs_is_flat(c, h) || set_weight(c->paths[h], v2, sum));
}

/* Registers eventfd `fd` for a task's OOM events. -ENOENT: the task has no memory limit. */
static int watch_oom(const struct cgroup *c, unsigned task, int fd)
{
    auto_free char *dir = cgroupfs_task_path(c, CGROUP_MEMORY, task);
    auto_free char *path = text_fmt("%s/memory.oom_control", dir);
    auto_close int control = open(path, O_RDONLY | O_CLOEXEC);
    if (control < 0)
        return -errno;
    auto_free char *line = text_fmt("%d %d", fd, control);
    return cgroupfs_write(dir, "cgroup.event_control", line);
}

int cgroup_oom_fd(const struct cgroup *c, int *ret_fd, struct err *e)
{
    if (!c->paths[CGROUP_MEMORY])
        return err_set(e, -ENOTSUP, "there is no v1 memory controller");
    auto_close int fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (fd < 0)
        return err_sys(e, "cannot make an event descriptor");
    bool any = false;
    for (unsigned i = 0; i < c->tasks; i++)
        any |= watch_oom(c, i, fd) == 0;
    if (!any)
        return err_set(e, -ENOTSUP, "no task has a memory limit that can be watched");
    *ret_fd = take_fd(fd);
    return 0;
}

static void usage_v2(const char *dir, struct cgroup_usage *ret)
{
    (void)cgroupfs_read_u64(dir, "memory.peak", &ret->mem_peak_bytes); /* stays 0 if unknown */
    (void)cgroupfs_read_key(dir, "memory.events", "oom_kill", &ret->oom_kills);
}

/* v1 counts an OOM kill in the victim's cgroup, not in the one with the limit. */
static int add_kills(const char *dir, void *user)
{
    uint64_t *sum = user, kills = 0;
    if (cgroupfs_read_key(dir, "memory.oom_control", "oom_kill", &kills))
        *sum += kills;
    return 0;
}

static void usage_v1(const char *dir, struct cgroup_usage *ret)
{
    (void)cgroupfs_read_u64(dir, "memory.max_usage_in_bytes", &ret->mem_peak_bytes);
    (void)cgroupfs_read_key(dir, "memory.oom_control", "oom_kill", &ret->oom_kills);
}

/*
 * The kernel's own throttled time is a sum over all CPUs, which can exceed the run time many times
 * over. The number of throttled periods gives a time that users can compare with it.
 */
static void usage_throttled(const struct cgroup *c, unsigned task, struct cgroup_usage *ret)
{
    bool v2 = c->kind == CGROUP_V2;
    enum cgroup_hierarchy h = v2 ? CGROUP_UNIFIED : CGROUP_CPU;
    uint64_t periods = 0;
    if (!c->paths[h])
        return;
    auto_free char *dir = cgroupfs_task_path(c, h, task);
    if (access(dir, F_OK) < 0) { /* cgroup_open cannot know of `alike` */
        struct cgroup nested = *c;
        nested.alike = true;
        free(dir);
        dir = cgroupfs_task_path(&nested, h, task);
    }
    auto_free char *quota = cgroupfs_read(dir, v2 ? "cpu.max" : "cpu.cfs_quota_us");
    ret->cpu_quota = quota && quota[0] >= '0' && quota[0] <= '9' && /* otherwise "max" or -1 */
                     cgroupfs_read_key(dir, "cpu.stat", "nr_throttled", &periods);
    ret->cpu_throttled_us = (int64_t)(periods * CPU_PERIOD_US);
}

void cgroup_usage(const struct cgroup *c, unsigned task, struct cgroup_usage *ret)
{
    *ret = (struct cgroup_usage){};
    usage_throttled(c, task, ret);
    if (c->paths[CGROUP_UNIFIED]) {
        auto_free char *dir = cgroupfs_task_path(c, CGROUP_UNIFIED, task);
        uint64_t us = 0;
        if (cgroupfs_read_key(dir, "cpu.stat", "usage_usec", &us))
            ret->cpu_us = (int64_t)us;
        usage_v2(dir, ret);
    }
    if (c->paths[CGROUP_MEMORY]) {
        auto_free char *dir = cgroupfs_task_path(c, CGROUP_MEMORY, task);
        usage_v1(dir, ret);
        if (c->alike)
            /* there may be no children */
            (void)cgroupfs_each_child(dir, add_kills, &ret->oom_kills);
    }
}
