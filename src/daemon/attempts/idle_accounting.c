/* Accumulates busy and idle time of allocations from the GPU snapshots. */
#include "daemon/daemon.h"

#include "daemon/attempts/attempts.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/jobs.h"
#include "core/proto/usage_ratios.h"
#include "core/sharing/usage_attribution.h"

/* A longer gap between snapshots (hung driver, system suspend) counts as unobserved. */
#define GAP_US (30 * CLOCK_SECOND)

static double share_of(const struct placement_item *item)
{
    uint32_t ppm = item->compute_ppm > item->mem_ppm ? item->compute_ppm : item->mem_ppm;
    return ppm / 1e6;
}

/*
 * Time with unknown utilization counts as unmeasured, not as idle. The `holders` of a joint load
 * get equal parts, so that sums have it once.
 */
static void take_busy(struct job *j, size_t item, double gpu_us, uint32_t holders)
{
    struct idle_allocation *own = &j->attempt->idle.allocations[item];
    uint32_t percent = 0;
    if (!samples_utilization(j, &j->attempt->place.items[item], &percent))
        return;
    double busy_us = gpu_us * percent / 100 / holders;
    own->measured_gpu_us += gpu_us;
    own->busy_gpu_us += busy_us;
    j->attempt->samples.measured_gpu_us += gpu_us;
    j->attempt->samples.busy_gpu_us += busy_us;
}

/*
 * Returns how much idle time this interval adds to the allocation. A pause counts from its
 * beginning once `divvy top` shows it, and time without a process counts at once.
 */
static double take_idle_us(struct job *j, size_t item, bool has_no_process, double span_us,
                           int64_t now_us)
{
    double *pause_us = &j->attempt->idle.allocations[item].pause_us;
    int64_t since_us = idle_allocation_since_us(j, item);
    /* A replica waits for requests, and a benchmark's tenants use its GPU. */
    bool may_be_idle = !job_is_replica(&j->facts) && !j->request.benchmark;
    if (!since_us || since_us == now_us)
        *pause_us = 0;
    if (!since_us || !may_be_idle)
        return 0;
    if (now_us - since_us < USAGE_IDLE_AFTER_US) {
        *pause_us += has_no_process ? 0 : span_us;
        return has_no_process ? span_us : 0;
    }
    double idle_us = *pause_us + span_us;
    *pause_us = 0;
    return idle_us;
}

/* With host PIDs, the processes are unknown, but the GPU's load still tells when a job is idle. */
static bool is_observed(const struct gpu *c, const struct attribution *use)
{
    return use->presence != PRESENCE_UNKNOWN || use->load_known || c->known & KNOWN_LOAD;
}

static void account_interval(struct daemon *d, struct job *j, int64_t since_us, int64_t until_us)
{
    struct attempt *a = j->attempt;
    double span = (double)(until_us - since_us);
    for (size_t i = 0; i < a->place.count; i++) {
        const struct placement_item *item = &a->place.items[i];
        const struct gpu_record *m = gpus_find(d, item->gpu_uuid);
        if (!m || !m->present || !m->owners)
            continue;
        struct attribution use = attribution_of(&m->last, m->owners, &item->part, j->id);
        take_busy(j, i, share_of(item) * span, use.load_holders);
        if (!is_observed(&m->last, &use))
            continue;
        double idle_us = take_idle_us(j, i, use.presence == PRESENCE_NONE, span, until_us);
        a->samples.seen_gpu_us += share_of(item) * span;
        a->samples.idle_gpu_us += share_of(item) * idle_us;
        a->idle.allocations[i].seen_gpu_us += share_of(item) * span;
        a->idle.allocations[i].idle_gpu_us += share_of(item) * idle_us;
    }
}

void idle_accounting_update(struct daemon *d, struct now taken)
{
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        struct job *j = jobs_active(d, i);
        struct attempt *a = j->attempt;
        if (!job_clock_runs(j))
            continue;
        int64_t since =
            a->samples.sampled_boot_us ? a->samples.sampled_boot_us : a->started_boot_us;
        if (taken.boot_us <= since)
            continue;
        bool seen = a->samples.sampled_boot_us && taken.boot_us - since <= GAP_US;
        a->samples.sampled_boot_us = taken.boot_us;
        idle_timeout_check(j, since, taken.boot_us, seen); /* finds the idle allocations */
        if (j->state == JOB_RUNNING && taken.boot_us - since <= GAP_US)
            account_interval(d, j, since, taken.boot_us);
    }
}
