/* The limits on long jobs. */
#include "core/sched/long_jobs.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/macros.h"
#include "base/text.h"
#include "core/job/job_time.h"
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
    limit_scope_init(&s->all_long_jobs, SCOPE_LONG, "spare_gpus");
    s->long_jobs.long_jobs = s->multiday_jobs.long_jobs = s->all_long_jobs.long_jobs = true;
    s->long_jobs.over_us = s->all_long_jobs.over_us = over_us;
    s->multiday_jobs.over_us = over_us > CLOCK_DAY ? over_us : CLOCK_DAY;
    s->all_long_jobs.counter.spread = mem_new(sizeof(struct gpu_spread));
}

void long_jobs_done(struct sched *s)
{
    struct gpu_spread *g = s->all_long_jobs.counter.spread;
    free(g->gpus);
    free(g->bans);
    free(g);
    limit_scope_done(&s->long_jobs);
    limit_scope_done(&s->multiday_jobs);
    limit_scope_done(&s->all_long_jobs);
}

bool long_jobs_leaves_last_gpu(const struct sched *s, const struct sched_qos *qos,
                               const struct sched_job *job)
{
    if (!s->policy.long_jobs.spare_auto || job->request.kind == REQUEST_NOTHING)
        return false;
    if (is_preemptible(s, qos) || job_is_replica(&job->facts))
        return false;
    int64_t over_us = s->last_gpu.scope.over_us;
    if (job->soft_time)
        return job_limit_exceeds(&job->facts, over_us);
    return job_is_longer(&job->facts, over_us);
}

bool long_jobs_counts(const struct sched *s, const struct limit_scope *f, const struct sched_qos *c,
                      const struct sched_job *job)
{
    const struct sched_long_jobs *p = &s->policy.long_jobs;
    bool on = f == &s->all_long_jobs ? p->spare_gpus : p->per_user_ppm;
    if (f == &s->headroom.scope)
        on = s->policy.dominant_charge && (p->spare_gpus || p->per_user_ppm);
    bool by_node =
        s->policy.dominant_charge && f != &s->all_long_jobs && (job->cpu_milli || job->mem_bytes);
    return on && (job->request.kind != REQUEST_NOTHING || by_node) &&
           job_is_longer(&job->facts, f->over_us) && !is_preemptible(s, c) &&
           !job_is_replica(&job->facts);
}

uint64_t long_jobs_size_ppm(const struct fit_query *q)
{
    return MAX_OF(q->need.compute_ppm, q->need.mem_ppm);
}

bool long_jobs_exceeded(const struct limit_counter *m, struct long_job_demand d,
                        struct limit_excess *ret)
{
    uint64_t used = MAX_OF(m->compute_ppm, m->mem_ppm), asks = MAX_OF(d.compute_ppm, d.mem_ppm);
    uint64_t total = MAX_OF(m->compute_ppm + d.compute_ppm, m->mem_ppm + d.mem_ppm);
    uint64_t spread = m->spread_ppm + d.spread_ppm, max = m->limits->compute_ppm;
    bool full = used && total > max, too_wide = used && d.spread_ppm && spread > max;
    bool reserved = asks < m->first_ppm && total + m->first_ppm > max;
    if (m->spread && m->spread->first_is_whole)
        reserved = asks < m->first_ppm && (d.spread_ppm ? spread : PPM) + m->first_ppm > max;
    reserved = reserved && !(m->spread && d.reserved);
    if (!asks || (!full && !too_wide && !reserved))
        return false;
    enum limit_kind kind = total > m->compute_ppm + d.compute_ppm ? LIMIT_MEMORY : LIMIT_COMPUTE;
    *ret = (struct limit_excess){ .counter = m,
                                  .kind = too_wide ? LIMIT_GPUS : kind,
                                  .used = too_wide ? m->spread_ppm : used,
                                  .requested = too_wide ? d.spread_ppm : asks,
                                  .max = max,
                                  .reserved_for = full || too_wide ? 0 : m->first_job };
    return true;
}

/* ---- the GPUs with long jobs ---- */

static bool may_join(const struct limit_counter *m, uint32_t ordinal)
{
    const struct gpu_spread *g = m->spread;
    return ordinal < g->count && g->gpus[ordinal].allocations && !g->gpus[ordinal].draining;
}

uint64_t long_jobs_added_spread_ppm(const struct limit_counter *m, const struct placement *p)
{
    uint64_t gpus = 0;
    for (size_t i = 0; i < p->count; i++) {
        size_t first = 0;
        while (p->items[first].ordinal != p->items[i].ordinal)
            first++;
        gpus += first == i && !may_join(m, p->items[i].ordinal);
    }
    return gpus * PPM;
}

static void grow_to(struct gpu_spread *g, uint32_t ordinal)
{
    size_t known = g->count;
    ARRAY_ROOM(g->gpus, g->count, (size_t)ordinal + 1);
    memset(g->gpus + known, 0, (g->count - known) * sizeof *g->gpus);
}

void long_jobs_count_spread(struct limit_counter *m, const struct placement *p, int change)
{
    struct gpu_spread *g = m->spread;
    for (size_t i = 0; i < p->count; i++) {
        uint32_t at = p->items[i].ordinal;
        grow_to(g, at);
        m->spread_ppm -= g->gpus[at].allocations ? PPM : 0;
        g->gpus[at].allocations +=
            (uint32_t)change; /* a negative value wraps around, as intended */
        m->spread_ppm += g->gpus[at].allocations ? PPM : 0;
    }
}

static bool is_reserved_for(const struct sched *s, const struct fit_query *q, uint32_t ordinal)
{
    const struct reservations *all = &s->timed_reservations;
    for (const struct reservation *b = all->list; b < all->list + all->count; b++)
        for (size_t i = 0; b->entry->group->query == q && i < b->place.count; i++)
            if (b->place.items[i].ordinal == ordinal)
                return true;
    return false;
}

const enum gpu_restriction *long_jobs_bans(const struct sched *s, const struct inventory *inv,
                                           const struct fit_query *q,
                                           const enum gpu_restriction *others)
{
    const struct limit_counter *m = &s->all_long_jobs.counter;
    struct gpu_spread *g = m->spread;
    bool yields = g->first_is_whole && long_jobs_size_ppm(q) < m->first_ppm;
    if (!m->spread_ppm ||
        m->spread_ppm + PPM + (yields ? m->first_ppm : 0) <= m->limits->compute_ppm)
        return others;
    ARRAY_ROOM(g->bans, g->ban_alloc, inv->gpu_count + 1);
    for (size_t i = 0; i < inv->gpu_count; i++) {
        uint32_t at = inv->gpus[i].gpu.ordinal;
        bool open = may_join(m, at) || (q->reserved_jobs && is_reserved_for(s, q, at));
        g->bans[i] = !open ? RESTRICT_ALL : others ? others[i] : RESTRICT_NONE;
    }
    return g->bans;
}

/* The long job that ends last on one GPU. */
struct last_job {
    int64_t ends_us; /* 0: it has none */
    uint64_t id;
    uint32_t ordinal;
};

static int latest_first(const void *a, const void *b)
{
    const struct last_job *x = a, *y = b;
    if (x->ends_us != y->ends_us)
        return x->ends_us > y->ends_us ? -1 : 1;
    return x->ordinal < y->ordinal ? -1 : x->ordinal > y->ordinal;
}

/* Returns an item for each GPU of the spread, latest end first. The caller frees the list. */
static struct last_job *list_last_jobs(const struct sched *s)
{
    size_t count = s->all_long_jobs.counter.spread->count;
    struct last_job *last = mem_new((count + 1) * sizeof *last);
    for (const struct entry *e = s->runs; e; e = e->right)
        for (size_t i = 0; e->group->query->long_job && i < e->run->place.count; i++) {
            uint32_t at = e->run->place.items[i].ordinal;
            if (entry_ends_us(e) > last[at].ends_us)
                last[at] = (struct last_job){ entry_ends_us(e), e->id, at };
        }
    qsort(last, count, sizeof *last, latest_first);
    return last;
}

/* The number of GPUs that may keep their long jobs when a job needs this much. */
static size_t gpus_beside(const struct limit_counter *m, uint64_t ppm)
{
    return ppm < m->limits->compute_ppm ? (m->limits->compute_ppm - ppm) / PPM : 0;
}

int64_t long_jobs_spread_ends_us(const struct sched *s, const struct limit_excess *x,
                                 uint64_t *ret_job)
{
    auto_free struct last_job *last = list_last_jobs(s);
    size_t at = gpus_beside(x->counter, x->requested);
    *ret_job = at < x->counter->spread->count ? last[at].id : 0;
    return *ret_job ? last[at].ends_us : INT64_MAX;
}

/* Returns the number of GPUs that are reserved for long jobs. */
static size_t mark_reserved(const struct sched *s, struct gpu_spread *g)
{
    const struct reservation *list = s->timed_reservations.list;
    size_t count = 0;
    for (size_t i = 0; i < g->count; i++)
        g->gpus[i].reserved = false;
    for (const struct reservation *b = list; b < list + s->timed_reservations.count; b++)
        for (size_t i = 0; b->entry->group->query->long_job && i < b->place.count; i++) {
            grow_to(g, b->place.items[i].ordinal);
            count += !g->gpus[b->place.items[i].ordinal].reserved;
            g->gpus[b->place.items[i].ordinal].reserved = true;
        }
    return count;
}

bool long_jobs_drain_for_first(const struct sched *s, const struct limit_counter *m)
{
    struct gpu_spread *g = m->spread;
    size_t staying = mark_reserved(s, g);
    bool drains = g->first_is_whole && m->spread_ppm + m->first_ppm > m->limits->compute_ppm;
    bool freed = false;
    auto_free struct last_job *last = list_last_jobs(s);
    for (size_t i = 0; i < g->count && last[i].ends_us; i++) {
        struct long_job_gpu *gpu = &g->gpus[last[i].ordinal];
        bool before = gpu->draining;
        gpu->draining = drains && !gpu->reserved && ++staying > gpus_beside(m, m->first_ppm);
        freed = freed || (before && !gpu->draining);
    }
    return freed;
}

/* ---- the sizes of the limits ---- */

static void update_all_users(struct sched *s, const struct inventory *inv)
{
    struct limit_scope *f = &s->all_long_jobs;
    uint64_t all = limit_counters_gpu_total(inv, false) * PPM;
    uint64_t spare = (uint64_t)s->policy.long_jobs.spare_gpus * PPM;
    f->all.compute_ppm = f->all.mem_ppm =
        s->spare.state.rule > SPARE_WANTED ? UINT64_MAX : all - MIN_OF(spare, all / 2);
}

static void set_user_limit(struct limit_scope *f, uint64_t max)
{
    f->each_user.compute_ppm = f->each_user.mem_ppm = max;
}

void long_jobs_update(struct sched *s, const struct inventory *inv)
{
    if (s->policy.long_jobs.spare_gpus)
        update_all_users(s, inv);
    if (!s->policy.long_jobs.per_user_ppm)
        return;
    uint64_t gpus = limit_counters_gpu_total(inv, false);
    uint64_t max = gpus * s->policy.long_jobs.per_user_ppm;
    set_user_limit(&s->multiday_jobs, max && max < PPM ? max : UINT64_MAX);
    /* A limit of the only GPU restricts nothing, but would deny waiting jobs a reservation. */
    set_user_limit(&s->long_jobs, gpus == 1 ? UINT64_MAX : MAX_OF(max, PPM));
}
