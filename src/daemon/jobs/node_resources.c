/* The CPUs and RAM that the node offers to jobs. */
#include "daemon/daemon.h"
#include "core/sched/node/ram_growth.h"
#include "daemon/gpus/gpus.h"

#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/macros.h"
#include "daemon/jobs/internal.h"
#include "core/gpu/unified_memory.h"
#include "config/sched_policy.h"
#include "core/sched/node/dominant_share.h"
#include "daemon/jobs/off_gpu.h"
#include "daemon/jobs/stuck.h"

#define JOBS_PER_CPU 4 /* default limit for jobs without a GPU */
#define QUOTA_FILE_MAX 64

static uint64_t machine_memory(const struct daemon *d)
{
    uint64_t page = (uint64_t)getpagesize();
    return d->jobs->host_memory_bytes / page / 100 * MACHINE_MEMORY_PERCENT * page;
}

uint64_t node_memory(const struct daemon *d)
{
    const struct config_node *n = &d->config.node;
    uint64_t unified = unified_budget_bytes(gpus_cached_inventory(d));
    if (n->memory == COUNT_EXPLICIT)
        return n->mem_bytes;
    return unified ? unified : machine_memory(d);
}

static char *read_cgroup_file(const struct daemon *d, const char *name)
{
    auto_free char *below = file_under("/sys/fs/cgroup", name);
    auto_free char *path = file_under(d->paths.driver_root, below);
    char *text = NULL;
    return file_read(AT_FDCWD, path, QUOTA_FILE_MAX, &text, NULL, NULL) < 0 ? text_dup("") : text;
}

/* In whole CPUs, rounded up. The root of a hierarchy has a quota only in a container. */
static uint64_t within_cpu_quota(const struct daemon *d, uint64_t cpus)
{
    auto_free char *v2 = read_cgroup_file(d, "cpu.max");
    auto_free char *v1_quota = read_cgroup_file(d, "cpu/cpu.cfs_quota_us");
    auto_free char *v1_period = read_cgroup_file(d, "cpu/cpu.cfs_period_us");
    char *rest;
    long long quota = strtoll(v2[0] ? v2 : v1_quota, &rest, 10); /* without one: "max" or -1 */
    long long period = strtoll(v2[0] ? rest : v1_period, NULL, 10);
    if (quota <= 0 || period <= 0)
        return cpus;
    return MIN_OF(cpus, (uint64_t)((quota - 1) / period + 1));
}

uint64_t node_cpu_milli(const struct daemon *d)
{
    const struct config_node *n = &d->config.node;
    cpu_set_t ours;
    if (n->cpus == COUNT_EXPLICIT)
        return n->cpu_milli;
    if (sched_getaffinity(0, sizeof ours, &ours) < 0)
        return 0;
    return within_cpu_quota(d, (uint64_t)CPU_COUNT(&ours)) * 1000;
}

void node_policy(const struct daemon *d, struct sched_policy *p)
{
    const struct config_node *n = &d->config.node;
    p->node.cpu_milli = n->cpus == COUNT_OFF ? 0 : node_cpu_milli(d);
    p->node.mem_bytes = n->memory == COUNT_OFF ? 0 : node_memory(d);
    p->node.mem_auto = n->memory == COUNT_AUTO;
    if (n->jobs_count == COUNT_AUTO)
        p->node.jobs = node_cpu_milli(d) * JOBS_PER_CPU / 1000;
    p->node.cpu_shares = p->node.cpu_shares && d->cgroup_root[0];
    p->node.mem_shares = p->node.mem_shares && d->cgroup_root[0];
}

/* The RAM of a paused job that its entry in the scheduler lacks. */
static uint64_t off_gpu_ram_bytes(const struct job *j)
{
    const struct pause_record *p = j->attempt->pause;
    if (!job_may_be_off_gpu(j))
        return 0;
    return p->away ? p->ram_bytes : p->request.gpu_bytes;
}

static uint64_t unscheduled_bytes(const struct daemon *d)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        const struct job *j = jobs_active(d, i);
        bytes += job_is_stuck(j) ? j->needs_mem_bytes : off_gpu_ram_bytes(j);
    }
    return bytes;
}

void node_tick(struct daemon *d)
{
    d->schedule |= sched_ram_set_unavailable(d->sched, unscheduled_bytes(d));
}

void node_view(struct daemon *d, struct daemon_view *v)
{
    struct sched_policy p = policy_from_config(&d->config);
    struct sched_amount used = sched_node_used(d->sched, gpus_cached_inventory(d));
    node_policy(d, &p);
    v->mem_bytes = p.node.mem_bytes;
    v->cpu_milli = p.node.cpu_milli;
    v->mem_used_bytes = used.mem_bytes + (p.node.mem_bytes ? unscheduled_bytes(d) : 0);
    v->cpu_used_milli = used.cpu_milli;
}

void node_count_job(struct daemon *d, uint64_t id, struct job_attrs *ret)
{
    struct sched_amount needs;
    const struct job *j = jobs_find(d, id);
    if ((j && job_is_away(j)) || !sched_node_needs(d->sched, gpus_cached_inventory(d), id, &needs))
        return;
    ret->needs_mem_bytes = needs.mem_bytes;
    ret->needs_cpu_milli = needs.cpu_milli;
    struct reason charge;
    charge.count = 0;
    sched_explain_charge(d->sched, gpus_cached_inventory(d), id, &charge);
    ret->counts_as_ppm = charge.count ? charge.clauses[0].requested : 0;
}
