#include "supervise/process_tree.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/macros.h"
#include "base/proc.h"
#include "base/text.h"
#include "host/cgroup/device_filter.h"
#include "supervise/container/docker.h"
#include "supervise/descendants.h"
#include "supervise/signals/family_order.h"

static void record_limits(const struct jobdir_limits *l, int enforced,
                          struct jobdir_started_task *ret)
{
    ret->memory_enforced = enforced & CGROUP_ENFORCES_MEMORY;
    ret->cpu_enforced = enforced & CGROUP_ENFORCES_CPU;
    ret->cpus_enforced = enforced & CGROUP_ENFORCES_CPUS;
    ret->pids_enforced = enforced & CGROUP_ENFORCES_PIDS;
    ret->mem_bytes = ret->memory_enforced ? l->mem_bytes : 0;
    ret->soft_mem = ret->memory_enforced && l->mem_max_bytes;
    ret->cpu_milli = ret->cpu_enforced ? l->cpu_milli : 0;
    ret->pids = ret->pids_enforced ? l->pids : 0;
    if (ret->cpus_enforced && strlen(l->cpus) < sizeof ret->cpus)
        text_fit(ret->cpus, sizeof ret->cpus, l->cpus);
}

static void set_weights(const struct jobdir_spec *s, const struct tree *t,
                        struct jobdir_started *ret)
{
    if (!s->task_count || !s->tasks[0].limits.cpu_weight_milli)
        return;
    auto_free uint32_t *milli = mem_new(s->task_count * sizeof *milli);
    for (size_t i = 0; i < s->task_count; i++)
        milli[i] = s->tasks[i].limits.cpu_weight_milli;
    bool accepted = cgroup_set_cpu_weights(&t->cgroup, milli);
    for (size_t i = 0; accepted && i < s->task_count; i++)
        ret->tasks[i].cpu_weight_milli = milli[i];
}

void tree_set_reserved_ram(struct tree *t, uint64_t bytes)
{
    uint64_t limits = 0;
    for (unsigned i = 0; t->soft && i < t->cgroup.tasks; i++)
        limits += t->soft[i].memory.limit_bytes;
    for (unsigned i = 0; t->soft && i < t->cgroup.tasks; i++)
        t->soft[i].memory.job_bytes = MAX_OF(limits, bytes);
}

static int set_limits(const struct jobdir_spec *s, struct tree *t, struct jobdir_started *ret,
                      struct err *e)
{
    t->soft = mem_new(s->task_count * sizeof *t->soft);
    for (unsigned i = 0; i < s->task_count; i++) {
        const struct jobdir_limits *l = &s->tasks[i].limits;
        struct cgroup_limits limits = { .mem_bytes = MAX_OF(l->mem_bytes, l->mem_max_bytes),
                                        .cpu_milli = l->cpu_milli,
                                        .pids = l->pids,
                                        .cpus = l->cpus,
                                        .mems = l->mems };
        int enforced = cgroup_limit(&t->cgroup, i, &limits, e);
        if (enforced < 0)
            return enforced;
        record_limits(l, enforced, &ret->tasks[i]);
        if (ret->tasks[i].soft_mem)
            t->soft[i].memory =
                (struct soft_memory){ .limit_bytes = l->mem_bytes, .max_bytes = l->mem_max_bytes };
    }
    tree_set_reserved_ram(t, 0);
    set_weights(s, t, ret);
    return 0;
}

static int make_device_filter(const struct jobdir_task *task, const struct device_filter *denied,
                              struct device_filter *ret, struct err *e)
{
    *ret = *denied;
    int r = 0;
    for (size_t i = 0; r == 0 && i < task->device_count; i++)
        r = device_filter_grant(ret, task->devices[i].major, task->devices[i].minor, e);
    return r;
}

/* Without the filter that the daemon expected, index 0 would be another job's GPU. */
static void bind_by_uuid(struct jobdir_task *t)
{
    const char *uuids = NULL;
    for (char **v = t->env; v && *v; v++)
        if (text_starts(*v, "NVIDIA_VISIBLE_DEVICES="))
            uuids = *v + strlen("NVIDIA_VISIBLE_DEVICES=");
    for (char **v = t->env; uuids && *v; v++)
        if (text_starts(*v, "CUDA_VISIBLE_DEVICES=")) {
            free(*v);
            /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): `uuids` is in another variable */
            *v = text_fmt("CUDA_VISIBLE_DEVICES=%s", uuids);
        }
}

static int attach_device_filters(const struct jobdir_spec *s, struct tree *t,
                                 struct jobdir_started *ret, struct err *e)
{
    struct device_filter denied = {};
    struct err why = ERR_INIT;
    int r = s->device_filter ? device_filter_deny_driver(&denied, s->driver_root, &why)
                             : err_set(&why, -ENOTSUP, "not asked for");
    enum isolation weakest = r < 0 ? ISOLATION_NONE : ISOLATION_BPF;
    for (unsigned i = 0; weakest != ISOLATION_NONE && i < s->task_count; i++) {
        struct device_filter g;
        r = make_device_filter(&s->tasks[i], &denied, &g, e);
        if (r < 0)
            return err_wrap(e, r, "the device filter of task %u", i);
        enum isolation got = device_filter_attach(&g, &t->cgroup, i, &why);
        if (got < weakest)
            weakest = got;
    }
    for (size_t i = 0; s->device_filter && weakest == ISOLATION_NONE && i < s->task_count; i++)
        bind_by_uuid(&s->tasks[i]);
    text_fit(ret->isolation, sizeof ret->isolation, isolation_name(weakest));
    if (weakest == ISOLATION_NONE)
        text_fit(ret->isolation_reason, sizeof ret->isolation_reason, why.text);
    return 0;
}

static int open_cgroup(const struct jobdir_spec *s, struct tree *t, struct err *e)
{
    if (!s->cgroup_root[0])
        return err_set(e, -ENOTSUP, "no cgroup root is configured");
    AUTO(cgroup_host) struct cgroup_host host = {};
    cgroup_host_detect(NULL, NULL, &host);
    auto_free char *name = text_fmt("%" PRIu64 ".%" PRIu32, s->job_id, s->attempt);
    int r = cgroup_create(&host, s->cgroup_root, name, (unsigned)s->task_count, &t->cgroup, e);
    t->cgroup.alike = job_container_is_docker(&s->job.container) || docker_user_has_access(s);
    if (r == 0 && cgroup_events_fd(&t->cgroup, &t->events, NULL) < 0)
        t->events = -1;
    return r;
}

int tree_open(const struct jobdir_spec *s, struct tree *t, struct jobdir_started *ret,
              struct err *e)
{
    struct err why = ERR_INIT;
    if (open_cgroup(s, t, &why) < 0)
        text_fit(ret->tracking_reason, sizeof ret->tracking_reason, why.text);
    else
        ret->cgroup = cgroup_find_root(&t->cgroup, s->cgroup_root);
    text_fit(ret->tracking, sizeof ret->tracking, cgroup_kind_name(t->cgroup.kind));
    int r = set_limits(s, t, ret, e);
    if (r == 0 && cgroup_oom_fd(&t->cgroup, &t->oom, NULL) < 0)
        t->oom = -1;
    if (r == 0)
        r = attach_device_filters(s, t, ret, e);
    if (r < 0)
        tree_close(t);
    return r;
}

/* A process that gets no CPU, or that another one continues, must not block the supervisor. */
#define STOP_PASSES_MAX 100
#define STOP_PAUSE_US 1000

struct signal_request {
    int sig;
    tree_choose_fn chosen;
    void *user;
    uint64_t pid_sum;     /* tells the recipients of one pass from those of the next */
    struct family *later; /* collects the recipients instead; or NULL */
    bool unsettled;       /* A recipient of SIGSTOP still runs, so it may complete a fork. */
};

static void send_one(void *user, pid_t pid)
{
    struct signal_request *s = user;
    struct proc_stat st;
    if (s->chosen && !s->chosen(s->user, pid))
        return;
    if (s->later)
        family_add(s->later, pid);
    else
        (void)kill(pid, s->sig); /* it may have exited already */
    s->pid_sum += (uint64_t)pid;
    s->unsettled |= s->sig == SIGSTOP && proc_stat_of(pid, &st) && st.runnable;
}

static struct signal_request send_to_each(const struct tree *t, struct signal_request s)
{
    /* Errors are ignored: callers repeat until tree_populated returns false. */
    if (t->cgroup.kind == CGROUP_NONE)
        (void)descendants_each(getpid(), send_one, &s, NULL);
    else
        (void)cgroup_each_pid(&t->cgroup, CGROUP_EVERY_TASK, send_one, &s, NULL);
    return s;
}

static struct signal_request send_first(const struct tree *t, struct signal_request s)
{
    AUTO(family) struct family family = {};
    if (s.sig != SIGSTOP && s.sig != SIGCONT)
        return send_to_each(t, s);
    s.later = &family;
    s = send_to_each(t, s);
    family_signal(&family, s.sig);
    s.later = NULL;
    s.unsettled = true; /* it has looked before the signal */
    return s;
}

void tree_signal_some(const struct tree *t, int sig, tree_choose_fn chosen, void *user)
{
    const struct signal_request request = { .sig = sig, .chosen = chosen, .user = user };
    struct signal_request earlier = send_first(t, request);
    for (int pass = 1; sig == SIGSTOP && pass < STOP_PASSES_MAX; pass++) {
        (void)usleep(STOP_PAUSE_US); /* an early wakeup is harmless */
        struct signal_request latest = send_to_each(t, request);
        if (!earlier.unsettled && latest.pid_sum == earlier.pid_sum)
            return;
        earlier = latest;
    }
}

void tree_signal(const struct tree *t, int sig)
{
    if (t->cgroup.kind != CGROUP_NONE && sig == SIGKILL)
        (void)cgroup_kill(&t->cgroup, NULL); /* as above */
    else
        tree_signal_some(t, sig, NULL, NULL);
}

void tree_kill_task(const struct tree *t, unsigned task)
{
    (void)cgroup_signal(&t->cgroup, task, SIGKILL, NULL); /* survivors are killed at the end */
}

struct pid_search {
    pid_t pid;
    bool found;
};

static void match_pid(void *user, pid_t pid)
{
    struct pid_search *search = user;
    search->found |= pid == search->pid;
}

bool tree_task_contains(const struct tree *t, unsigned task, pid_t pid)
{
    struct pid_search search = { .pid = pid };
    (void)cgroup_each_pid(&t->cgroup, task, match_pid, &search, NULL); /* It may be gone. */
    return search.found;
}

bool tree_populated(const struct tree *t)
{
    if (t->cgroup.kind != CGROUP_NONE)
        return cgroup_populated(&t->cgroup, NULL) != 0; /* an error counts as populated */
    siginfo_t info;
    return waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0;
}

void tree_rearm(const struct tree *t)
{
    char bytes[256];
    (void)!pread(t->events, bytes, sizeof bytes, 0); /* the read itself rearms it */
}

int64_t tree_check_memory(struct tree *t, const char *driver_root)
{
    int64_t next_us = 0;
    for (unsigned i = 0; t->soft && i < t->cgroup.tasks; i++)
        if (t->soft[i].memory.max_bytes) {
            t->soft[i].exceeded |=
                soft_memory_check(&t->soft[i].memory, &t->cgroup, i, driver_root);
            next_us = clock_now().boot_us + CLOCK_SECOND;
        }
    return next_us;
}

bool tree_must_yield_memory(const struct tree *t, unsigned task)
{
    return t->soft && t->soft[task].exceeded;
}

uint64_t tree_usage(const struct tree *t, unsigned task, struct job_exit *ret)
{
    struct cgroup_usage u;
    cgroup_usage(&t->cgroup, task, &u);
    if (u.mem_peak_bytes)
        ret->mem_peak_bytes = u.mem_peak_bytes;
    if (u.cpu_us)
        ret->cpu_us = u.cpu_us;
    if (u.cpu_quota) {
        ret->cpu_throttled_known = true;
        ret->cpu_throttled_us = u.cpu_throttled_us;
    }
    return u.oom_kills;
}

static void remove_others(const struct cgroup *c)
{
    AUTO(cgroup_host) struct cgroup_host host = {};
    cgroup_host_detect(NULL, NULL, &host);
    cgroup_remove_others(&host, c);
}

void tree_close(struct tree *t)
{
    if (t->cgroup.kind != CGROUP_NONE && !t->kept)
        (void)cgroup_remove(&t->cgroup, NULL); /* the daemon removes what is still busy */
    if (t->cgroup.alike)
        remove_others(&t->cgroup);
    if (t->events >= 0)
        (void)close(t->events); /* read only */
    if (t->oom >= 0)
        (void)close(t->oom); /* read only */
    cgroup_done(&t->cgroup);
    free(take_ptr(t->soft));
    t->events = t->oom = -1;
}
