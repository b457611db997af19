/* Samples the GPU memory and utilization of attempts from the regular snapshots. */
#include "daemon/daemon.h"

#include <inttypes.h>
#include <string.h>

#include "base/log.h"
#include "daemon/attempts/attempts.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/jobs.h"
#include "daemon/jobs/paused.h"
#include "daemon/jobs/share_borrowing_state.h"
#include "core/sharing/usage_attribution.h"

/* A killed divvyd loses at most this much of its samples. */
#define SAVE_EVERY_US CLOCK_MINUTE

bool samples_memory(const struct gpu_record *m, uint64_t job_id, uint64_t *ret_bytes)
{
    const struct allocation whole = { .kind = ALLOCATION_GPU };
    struct attribution a = attribution_of(&m->last, m->owners, &whole, job_id);
    if (a.mem_known)
        *ret_bytes = a.mem_bytes;
    return a.mem_known;
}

static bool seen_before(const struct placement *p, size_t at)
{
    for (size_t i = 0; i < at; i++)
        if (strcmp(p->items[i].gpu_uuid, p->items[at].gpu_uuid) == 0)
            return true;
    return false;
}

static bool is_neighbor(const struct holder *h, const struct job *j)
{
    if (h->kind == HOLDER_JOB)
        return h->job_id != j->id;
    return h->kind == HOLDER_LEASE;
}

static bool has_neighbor(const struct job *j, const struct gpu_record *m)
{
    const struct inventory_gpu *c =
        inventory_gpu_by_uuid(gpus_cached_inventory(j->daemon), m->row.uuid);
    for (size_t i = 0; c && i < c->share_count; i++)
        if (is_neighbor(&c->shares[i].holder, j))
            return true;
    return false;
}

/* What the job has added to the GPU's used memory; 0 if another job or a lease is there. */
static uint64_t lone_job_bytes(const struct job *j, const struct gpu_record *m)
{
    if (has_neighbor(j, m))
        return 0;
    uint64_t used = outside_gpu_used_bytes(&m->last);
    return used > m->outside.bytes ? used - m->outside.bytes : 0;
}

/* In a container, the driver may list the job's processes under the host's PIDs, or not at all. */
static uint64_t presumed_memory(const struct job *j)
{
    const struct placement *p = &j->attempt->place;
    uint64_t sum = 0;
    for (size_t i = 0; i < p->count; i++) {
        const struct gpu_record *m = gpus_find(j->daemon, p->items[i].gpu_uuid);
        if (!m || !m->present)
            continue;
        if (p->items[i].kind == ALLOCATION_SLICE)
            sum += attribution_of(&m->last, m->owners, &p->items[i].part, j->id).presumed_bytes;
        else if (!seen_before(p, i))
            sum += lone_job_bytes(j, m);
    }
    return sum;
}

static void take_memory(struct job *j)
{
    struct attempt *a = j->attempt;
    uint64_t sum = 0;
    bool told = a->place.count > 0;
    for (size_t i = 0; i < a->place.count; i++) {
        const struct gpu_record *m = gpus_find(j->daemon, a->place.items[i].gpu_uuid);
        uint64_t bytes = 0;
        if (seen_before(&a->place, i))
            continue;
        told &= m && m->present && samples_memory(m, j->id, &bytes);
        sum += bytes;
    }
    if (!told && j->state == JOB_RUNNING) /* before that, the memory may be anybody's */
        sum = presumed_memory(j);
    if (sum > a->samples.mem_peak_bytes)
        a->samples.mem_peak_bytes = sum;
}

bool samples_utilization(const struct job *j, const struct placement_item *item,
                         uint32_t *ret_percent)
{
    const struct gpu_record *m = gpus_find(j->daemon, item->gpu_uuid);
    if (!m || !m->present)
        return false;
    const struct slice *s = gpu_slice(&m->last, item->gi, item->ci);
    if (s && s->load_since_boot_us < j->attempt->started_boot_us)
        return false; /* the sample includes the previous job */
    struct attribution a = attribution_of(&m->last, m->owners, &item->part, j->id);
    if (a.load_known)
        *ret_percent = a.load_percent;
    return a.load_known;
}

struct allocation_sample samples_of_allocation(const struct job *j, size_t item)
{
    const struct placement_item *p = &j->attempt->place.items[item];
    const struct gpu_record *m = gpus_find(j->daemon, p->gpu_uuid);
    struct allocation_sample s = {};
    if (!m || !m->present || m->silent || j->state != JOB_RUNNING ||
        j->attempt->started_boot_us > gpus_snapshot_time(j->daemon).boot_us)
        return s;
    struct attribution a = attribution_of(&m->last, m->owners, &p->part, j->id);
    s.mem_known = a.mem_known;
    s.mem_bytes = a.mem_bytes;
    s.load_known = samples_utilization(j, p, &s.load_percent) && a.own_load_known;
    s.load_joint = s.load_known && a.load_holders > 1;
    s.load_percent = a.own_load_percent;
    return s;
}

struct share_utilization samples_of_share(const struct job *j, const char *gpu_uuid)
{
    size_t item = job_share_index(j, gpu_uuid);
    if (item == SIZE_MAX)
        return (struct share_utilization){};
    struct allocation_sample s = samples_of_allocation(j, item);
    return (struct share_utilization){ s.load_known, s.load_joint, s.load_percent };
}

/* The load that all processes cause on the job's slice, or else on its GPU. */
static bool total_load(const struct job *j, const struct placement_item *item,
                       uint32_t *ret_percent)
{
    struct placement_item all = *item;
    if (all.kind == ALLOCATION_SHARE)
        all.kind = ALLOCATION_GPU;
    return samples_utilization(j, &all, ret_percent);
}

/* --gpu-mem auto needs only an upper bound, so it counts outside load that cannot be separated. */
static bool counts_total_load(const struct job *j, const struct placement_item *item)
{
    return j->request.auto_mem && !has_neighbor(j, gpus_find(j->daemon, item->gpu_uuid));
}

/* Sets and stores one of the job's flags. */
static void record_flag(struct job *j, bool *flag)
{
    struct err e = ERR_INIT;
    if (*flag || !commit_begin_write(j->daemon))
        return;
    *flag = true;
    if (store_set_why(j->daemon->store, &j->facts, j->why, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
}

/* Samples all allocations or none, because a partial sample would skew the mean. */
static void take_load(struct job *j)
{
    struct attempt *a = j->attempt;
    uint64_t sum = 0;
    for (size_t i = 0; i < a->place.count; i++) {
        struct allocation_sample s = samples_of_allocation(j, i);
        if (!s.load_known && total_load(j, &a->place.items[i], &s.load_percent)) {
            s.load_known = counts_total_load(j, &a->place.items[i]);
            if (!s.load_known && s.load_percent > 0)
                record_flag(j, &j->missed_busy_sample);
        }
        if (!s.load_known)
            return;
        if (s.load_joint && s.load_percent > 0)
            record_flag(j, &j->load_joint);
        sum += s.load_percent;
    }
    a->samples.load_sum += sum;
    a->samples.load_count += a->place.count;
}

static void save(struct job *j, int64_t now_us)
{
    struct err e = ERR_INIT;
    struct attempt *a = j->attempt;
    if (store_set_samples(j->daemon->store, j->id, a->number, &a->samples, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
    a->samples_peak_saved = a->samples.mem_peak_bytes;
    a->samples_saved_us = now_us;
}

static void save_if_due(struct job *j, int64_t now_us)
{
    const struct attempt *a = j->attempt;
    uint64_t kept = a->samples_peak_saved;
    bool grew = a->samples.mem_peak_bytes > kept + kept / 16;
    bool due = now_us - a->samples_saved_us >= SAVE_EVERY_US;
    if ((grew || due) && commit_begin_write(j->daemon))
        save(j, now_us);
}

void samples_save(struct daemon *d)
{
    struct err e = ERR_INIT;
    if (!jobs_active_count(d) || !commit_begin_write(d))
        return;
    for (size_t i = 0; i < jobs_active_count(d); i++)
        if (jobs_active(d, i)->state == JOB_RUNNING)
            save(jobs_active(d, i), gpus_snapshot_time(d).boot_us);
    if (store_commit(d->store, &e) < 0)
        log_line(LOG_ERROR, "cannot save the GPU usage of running jobs: %s", e.text);
}

void samples_take(struct daemon *d)
{
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        struct job *j = jobs_active(d, i);
        const struct attempt *a = j->attempt;
        if (!job_is_under_way(j) || job_may_be_off_gpu(j) ||
            a->started_boot_us > gpus_snapshot_time(d).boot_us)
            continue;
        take_memory(j);
        if (j->state != JOB_RUNNING)
            continue;
        take_load(j);
        save_if_due(j, gpus_snapshot_time(d).boot_us);
    }
}

void samples_fill_exit(struct job *j)
{
    struct attempt *a = j->attempt;
    const struct attempt_samples *s = &a->samples;
    a->exit.gpu_mem_peak_bytes = s->mem_peak_bytes;
    /* An idle GPU gives a sample even where the driver cannot say who keeps it busy. */
    bool seen_only_while_idle = j->missed_busy_sample && s->load_sum == 0;
    a->exit.gpu_load_known = s->load_count > 0 && !seen_only_while_idle;
    if (s->load_count)
        a->exit.gpu_load_percent = (uint32_t)((s->load_sum + s->load_count / 2) / s->load_count);
}
