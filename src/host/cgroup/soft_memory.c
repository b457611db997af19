#include "host/cgroup/soft_memory.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "host/cgroup/cgroupfs.h"

/* The host is short of RAM when more than this part of it is in use. */
#define SHORT_PART 0.95
/* Up to this much more is tolerated, so that the job that is furthest over its RAM goes first. */
#define TOLERANCE 0.025
#define ROOM_MARGIN 0.05

#define OOM_SCORE_FIRST "1000"
#define OOM_SCORE_NORMAL "0"

/* The number after `key` in a file of "KEY NUMBER" lines. False if there is no such line. */
static bool find_value(const char *text, const char *key, uint64_t *ret)
{
    size_t len = strlen(key);
    if (!text)
        return false;
    for (const char *at = text; (at = strstr(at, key)); at += len) {
        bool starts_line = at == text || at[-1] == '\n';
        if (starts_line && at[len] == ' ') {
            *ret = strtoull(at + len, NULL, 10);
            return true;
        }
    }
    return false;
}

/* ---- the job ---- */

static char *read_stat(const struct cgroup *c, unsigned task)
{
    enum cgroup_hierarchy h = c->kind == CGROUP_V2 ? CGROUP_UNIFIED : CGROUP_MEMORY;
    if (!c->paths[h])
        return NULL;
    auto_free char *dir = cgroupfs_task_path(c, h, task);
    return cgroupfs_read(dir, "memory.stat");
}

static uint64_t task_used_bytes(const struct cgroup *c, unsigned task)
{
    struct cgroup alike = *c; /* cgroup_open does not know which layout the tree has */
    alike.alike = true;
    auto_free char *stat = read_stat(c, task);
    if (!stat)
        stat = read_stat(&alike, task);
    bool v2 = c->kind == CGROUP_V2;
    uint64_t anonymous = 0, shared = 0; /* they stay 0 if unknown */
    (void)find_value(stat, v2 ? "anon" : "total_rss", &anonymous);
    (void)find_value(stat, v2 ? "shmem" : "total_shmem", &shared);
    return anonymous + shared;
}

uint64_t soft_memory_used_bytes(const struct cgroup *c)
{
    uint64_t sum = 0;
    for (unsigned task = 0; task < c->tasks; task++)
        sum += task_used_bytes(c, task);
    return sum;
}

static void set_oom_score(void *score, pid_t pid)
{
    auto_free char *dir = text_fmt("/proc/%d", (int)pid);
    (void)cgroupfs_write(dir, "oom_score_adj", score); /* it may have exited */
}

static void set_oom_scores(const struct cgroup *c, unsigned task, const char *score)
{
    (void)cgroup_each_pid(c, task, set_oom_score, (char *)score, NULL); /* it may have ended */
}

/* ---- the host ---- */

static bool read_used_part(const char *root, uint64_t more_bytes, double *ret)
{
    auto_free char *proc = file_under(root, "/proc");
    auto_free char *text = cgroupfs_read(proc, "meminfo");
    uint64_t total = 0, available = 0;
    if (!find_value(text, "MemAvailable:", &available))
        return false;
    if (!find_value(text, "MemTotal:", &total) || !total)
        return false;
    *ret = 1 - ((double)available - (double)(more_bytes >> 10)) / (double)total;
    return true;
}

static double used_part_with(const char *root, uint64_t more_bytes)
{
    double part = 0;
    if (!read_used_part(root, more_bytes,
                        &part)) /* a driver container's root need not have /proc */
        (void)read_used_part("/", more_bytes, &part);
    return part;
}

double soft_memory_host_used_part(const char *root)
{
    return used_part_with(root, 0);
}

bool soft_memory_host_has_room(const char *root, uint64_t bytes)
{
    return used_part_with(root, bytes) < SHORT_PART - ROOM_MARGIN;
}

/* ---- the decision ---- */

bool soft_memory_check(struct soft_memory *m, const struct cgroup *c, unsigned task,
                       const char *root)
{
    bool borrowed = m->borrows;
    bool over_limit = task_used_bytes(c, task) > m->limit_bytes;
    uint64_t job_used = over_limit ? soft_memory_used_bytes(c) : 0;
    m->borrows = job_used > m->job_bytes;
    if (!m->borrows) {
        if (borrowed)
            set_oom_scores(c, task, OOM_SCORE_NORMAL);
        return false;
    }
    set_oom_scores(c, task, OOM_SCORE_FIRST); /* at every check, for new processes */
    double own_part = (double)m->job_bytes / (double)job_used;
    return soft_memory_host_used_part(root) > SHORT_PART * (1 + TOLERANCE * own_part);
}
