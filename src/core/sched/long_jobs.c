/* The per-user limit on long jobs. */
#include "core/sched/long_jobs.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "core/sched/internal.h"

/* By jobs of the default QOS: a QOS that only urgent jobs preempt still locks others out. */
static bool is_preemptible(const struct sched *s, const struct sched_qos *c)
{
    const struct sched_qos *ordinary = sched_qos_find(s, s->policy.long_jobs.default_qos);
    return c && ordinary && c->preempt != PREEMPT_NEVER && c->index < QOS_MAX &&
           ordinary->preempts >> c->index & 1;
}

void long_jobs_init(struct sched *s)
{
    int64_t over_us = s->policy.long_jobs.over_us;
    limit_scope_init(&s->long_jobs, SCOPE_LONG, NULL);
    limit_scope_init(&s->multiday_jobs, SCOPE_LONG, NULL);
    s->long_jobs.over_us = over_us;
    s->multiday_jobs.over_us = over_us > CLOCK_DAY ? over_us : CLOCK_DAY;
}

bool long_jobs_counts(const struct sched *s, const struct limit_scope *f, const struct sched_qos *c,
                      const struct sched_job *job)
{
    return s->policy.long_jobs.per_user_ppm && job->request.kind != REQUEST_NOTHING &&
           (job->limit_us <= 0 || job->limit_us > f->over_us) && !is_preemptible(s, c) &&
           !job_is_replica(&job->facts);
}

static uint64_t larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

bool long_jobs_exceeded(const struct limit_counter *m, uint64_t compute_ppm, uint64_t mem_ppm,
                        struct limit_excess *ret)
{
    uint64_t used = larger(m->compute_ppm, m->mem_ppm), asks = larger(compute_ppm, mem_ppm);
    uint64_t total = larger(m->compute_ppm + compute_ppm, m->mem_ppm + mem_ppm);
    uint64_t max = m->limits->compute_ppm;
    bool full = used && total > max;
    bool reserved = asks < m->first_ppm && total + m->first_ppm > max;
    if (!asks || (!full && !reserved))
        return false;
    *ret = (struct limit_excess){ .counter = m,
                                  .kind = total > m->compute_ppm + compute_ppm ? LIMIT_MEMORY
                                                                               : LIMIT_COMPUTE,
                                  .used = used,
                                  .requested = asks,
                                  .max = max,
                                  .reserved_for = full ? 0 : m->first_job };
    return true;
}

static struct limit_counter *counter_of(const struct limit_scope *f, const struct job_group *sh)
{
    for (size_t i = 0; i < sh->counter_count; i++)
        if (sh->counters[i]->limit_scope == f)
            return sh->counters[i];
    return NULL;
}

static bool precedes(const struct job_group *a, const struct job_group *b)
{
    int order = job_group_compare(a, b);
    return order ? order < 0 : entry_before(a->first, b->first);
}

/* These are a group's last counters, so limit_counters_check reports any other limit first. */
static void consider(struct sched *s, const struct inventory *inv, const struct limit_scope *f,
                     const struct job_group *sh)
{
    struct limit_counter *m = counter_of(f, sh);
    if (!m || !sh->first)
        return;
    if (m->first_job && !precedes(sh, entries_get(&s->entries, m->first_job)->group))
        return;
    fit_query_refresh(s, inv, sh->query);
    const struct limit_counter *full = limit_counters_check(sh).counter;
    if (!full || full == m || full->limit_scope == &s->long_jobs)
        m->first_job = sh->first->id;
}

/* place_possible counts unhealthy GPUs, so it gets a copy in which they are out of the queue. */
static bool fits_healthy_gpus(const struct inventory *inv, const struct request *r)
{
    if (limit_counters_gpu_total(inv, false) == limit_counters_gpu_total(inv, true))
        return place_possible(inv, r, NULL, NULL) != PLACE_NEVER;
    auto_free struct inventory_gpu *gpus = mem_new(inv->gpu_count * sizeof *gpus);
    memcpy(gpus, inv->gpus, inv->gpu_count * sizeof *gpus);
    for (size_t i = 0; i < inv->gpu_count; i++) {
        enum gpu_closed_reason why = inventory_gpu_closed(&gpus[i]);
        if (why == CLOSED_HEALTH || why == CLOSED_QUARANTINE)
            gpus[i].pool = POOL_OFF;
    }
    struct inventory healthy = *inv;
    healthy.gpus = gpus;
    return place_possible(&healthy, r, NULL, NULL) != PLACE_NEVER;
}

/* A job that cannot run on the healthy GPUs must not hold up the user's other jobs. */
static void reserve(const struct sched *s, const struct inventory *inv, uint64_t gpus,
                    struct limit_counter *m)
{
    const struct fit_query *q = entries_get(&s->entries, m->first_job)->group->query;
    if (q->need.compute_ppm <= gpus * PPM &&
        (inv->counted_gpus || fits_healthy_gpus(inv, &q->request)))
        m->first_ppm = larger(q->need.compute_ppm, q->need.mem_ppm);
}

static void update_scope(struct sched *s, const struct inventory *inv, struct limit_scope *f,
                         uint64_t max)
{
    struct limit_counter *m;
    f->each_user.compute_ppm = f->each_user.mem_ppm = max;
    for (size_t i = 0; (m = map_next(&f->users, &i));)
        m->first_job = m->first_ppm = 0;
    for (size_t i = 0; max != UINT64_MAX && i < s->leaf_count; i++)
        for (const struct job_group *sh = s->leaves[i]->groups; sh; sh = sh->next)
            consider(s, inv, f, sh);
    for (size_t i = 0; (m = map_next(&f->users, &i));)
        if (m->first_job)
            reserve(s, inv, limit_counters_gpu_total(inv, false), m);
}

void long_jobs_update(struct sched *s, const struct inventory *inv)
{
    if (!s->policy.long_jobs.per_user_ppm || s->soft_limit.long_jobs_current)
        return;
    s->soft_limit.long_jobs_current = true;
    uint64_t gpus = limit_counters_gpu_total(inv, false);
    uint64_t max = gpus * s->policy.long_jobs.per_user_ppm;
    update_scope(s, inv, &s->multiday_jobs, max && max < PPM ? max : UINT64_MAX);
    /* A limit of the only GPU restricts nothing, but would deny waiting jobs a reservation. */
    update_scope(s, inv, &s->long_jobs, gpus == 1 ? UINT64_MAX : larger(max, PPM));
}

static bool runs_on(const struct sched *s, const struct limit_counter *m, uint32_t ordinal)
{
    for (const struct entry *e = s->runs; e; e = e->right)
        for (size_t i = 0; i < e->run->place.count; i++)
            if (e->run->place.items[i].ordinal == ordinal &&
                counter_of(m->limit_scope, e->group) == m)
                return true;
    return false;
}

void long_jobs_confine(const struct sched *s, const struct inventory *inv,
                       const struct job_group *sh, enum gpu_restriction *bans)
{
    const struct limit_counter *m = counter_of(&s->long_jobs, sh);
    uint64_t used = 0;
    for (size_t i = 0; m && i < inv->gpu_count; i++)
        used += runs_on(s, m, inv->gpus[i].gpu.ordinal);
    if (!m || (used + 1) * PPM <= m->limits->compute_ppm)
        return;
    for (size_t i = 0; i < inv->gpu_count; i++)
        if (!runs_on(s, m, inv->gpus[i].gpu.ordinal))
            bans[i] = RESTRICT_ALL;
}
