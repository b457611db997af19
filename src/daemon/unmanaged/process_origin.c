/* Reads a process's owner, groups and cgroups from /proc. */
#include "daemon/unmanaged/process_origin.h"

#include <fcntl.h>
#include <linux/nsfs.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/file_probe.h"
#include "base/proc.h"
#include "host/driver/gpu_openers.h"
#include "host/jobdir/jobdir.h"

#define STATUS_BYTES_MAX (1u << 20) /* a user may be in 65,536 groups */
#define GROUPS_MAX 65536u
#define NESTED_MAX 32 /* the kernel's limit on nested namespaces */
#define ANCESTORS_MAX 64
#define STEP_TITLE "slurmstepd: [" /* continues with JOB.STEP] */

void process_origin_done(struct process_origin *o)
{
    free(o->groups);
    free(o->cgroups);
    *o = (struct process_origin)PROCESS_ORIGIN_INIT;
}

static char *read_of(pid_t pid, const char *name)
{
    auto_free char *path = text_fmt("/proc/%d/%s", (int)pid, name);
    char *text = NULL;
    return file_read(AT_FDCWD, path, STATUS_BYTES_MAX, &text, NULL, NULL) < 0 ? text_dup("") : text;
}

/* "Groups:\t4 27 100", and the second number of "Gid:", the effective one. */
static void read_groups(const char *status, struct process_origin *o)
{
    const char *gid = strstr(status, "\nGid:");
    const char *at = strstr(status, "\nGroups:");
    char *end;
    o->gid = (gid_t)-1;
    if (gid) {
        (void)strtoul(gid + strlen("\nGid:"), &end, 10); /* the real one */
        o->gid = (gid_t)strtoul(end, NULL, 10);
    }
    if (!at)
        return;
    size_t alloc = 0;
    for (at += strlen("\nGroups:"); o->group_count < GROUPS_MAX; at = end) {
        at += strspn(at, " \t");
        unsigned long n = strtoul(at, &end, 10);
        if (end == at || *at == '\n')
            break;
        ARRAY_ROOM(o->groups, alloc, o->group_count + 1);
        o->groups[o->group_count++] = (gid_t)n;
    }
}

uint32_t process_origin_slurm_job(pid_t pid)
{
    uint32_t job = 0;
    struct proc_stat st;
    for (int i = 0; i < ANCESTORS_MAX && proc_stat_of(pid, &st); i++) {
        pid = st.parent;
        auto_free char *title =
            process_memory_responds(pid) ? read_of(pid, "cmdline") : text_dup("");
        if (text_starts(title, STEP_TITLE))
            job = (uint32_t)strtoul(title + strlen(STEP_TITLE), NULL, 10);
    }
    return job;
}

/* ---- namespaces ---- */

static int open_namespace(pid_t pid, const char *name)
{
    auto_free char *path = text_fmt("/proc/%d/ns/%s", (int)pid, name);
    return open(path, O_RDONLY | O_CLOEXEC);
}

static bool same(int a, int b)
{
    struct stat x, y;
    return fstat(a, &x) == 0 && fstat(b, &y) == 0 && x.st_ino == y.st_ino && x.st_dev == y.st_dev;
}

/* The owner of the outermost user namespace below ours. False if it is in ours, or unreadable. */
static bool namespace_owner(pid_t pid, uid_t *ret)
{
    auto_close int ours = open_namespace(getpid(), "user");
    auto_close int at = open_namespace(pid, "user");
    if (ours < 0 || at < 0 || same(at, ours))
        return false;
    for (int i = 0; i < NESTED_MAX; i++) {
        auto_close int above = ioctl(at, NS_GET_PARENT);
        if (above < 0 || same(above, ours))
            break;
        (void)close(at); /* read-only */
        at = take_fd(above);
    }
    return ioctl(at, NS_GET_OWNER_UID, ret) == 0;
}

static bool has_own_pid_namespace(pid_t pid)
{
    auto_close int ours = open_namespace(getpid(), "pid");
    auto_close int its = open_namespace(pid, "pid");
    return ours >= 0 && its >= 0 && !same(ours, its);
}

bool process_origin_read(pid_t pid, uint64_t start_ticks, const char *root,
                         struct process_origin *ret)
{
    const struct jobdir_process p = { .pid = pid, .start_ticks = start_ticks };
    auto_free char *path = text_fmt("/proc/%d", (int)pid);
    struct stat st;
    *ret = (struct process_origin)PROCESS_ORIGIN_INIT;
    if (stat(path, &st) < 0 || !process_memory_responds(pid))
        return false;
    ret->uid = st.st_uid;
    auto_free char *status = read_of(pid, "status");
    read_groups(status, ret);
    ret->cgroups = read_of(pid, "cgroup");
    if (!namespace_owner(pid, &ret->uid))
        ret->container = has_own_pid_namespace(pid);
    opener_attempt_id(pid, root, ret->attempt, sizeof ret->attempt);
    if (jobdir_process_is_alive(&p)) /* the PID was not reused while we read */
        return true;
    process_origin_done(ret);
    return false;
}
