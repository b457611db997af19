#include "core/efficiency/efficiency.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/job/attempt_time.h"

const char *efficiency_by_name(enum efficiency_by by)
{
    static const char *const names[EFFICIENCY_GROUPS] = { "user", "account", "gpu" };
    return names[by];
}

const char *idle_cause_name(enum idle_cause cause)
{
    static const char *const names[IDLE_CAUSES] = { "limit", "reservation", "node", "fit" };
    return names[cause];
}

void efficiency_init(struct efficiency *r, int32_t from_day, int32_t to_day, int64_t now_wall_us)
{
    int64_t to_us = day_begin(to_day);
    *r = (struct efficiency){ .from_day = from_day,
                              .to_day = to_day,
                              .from_us = day_begin(from_day),
                              .to_us = to_us < now_wall_us ? to_us : now_wall_us };
}

static void line_done(struct efficiency_line *l)
{
    free(l->name);
    free(l->recent);
    free(l->waits.list_us);
    free(l->completions.list_us);
    tenancy_done(&l->tenancy);
}

void efficiency_done(struct efficiency *r)
{
    for (struct efficiency_group *g = r->groups; g < r->groups + EFFICIENCY_GROUPS; g++) {
        for (size_t i = 0; i < g->count; i++) {
            line_done(g->lines[i]);
            free(g->lines[i]);
        }
        free(g->lines);
        map_done(&g->by_name);
    }
    line_done(&r->total);
    free(r->days);
    *r = (struct efficiency){};
}

/* ---- lines ---- */

const struct efficiency_line *efficiency_find(const struct efficiency *r, enum efficiency_by by,
                                              const char *name)
{
    return map_get_name(&r->groups[by].by_name, name);
}

struct efficiency_line *efficiency_line_of(struct efficiency *r, enum efficiency_by by,
                                           const char *name)
{
    struct efficiency_group *g = &r->groups[by];
    struct efficiency_line *l = map_get_name(&g->by_name, name);
    if (l)
        return l;
    l = mem_new(sizeof *l);
    l->name = text_dup(name);
    ARRAY_ROOM(g->lines, g->alloc, g->count + 1);
    g->lines[g->count++] = l;
    map_put_name(&g->by_name, l->name, l);
    return l;
}

static struct efficiency_line *gpu_line(struct efficiency *r, uint32_t ordinal)
{
    char name[16];
    (void)snprintf(name, sizeof name, "gpu%u", ordinal); /* always fits */
    return efficiency_line_of(r, EFFICIENCY_GPU, name);
}

void efficiency_add_gpu(struct efficiency *r, uint32_t ordinal, uint64_t mem_bytes)
{
    gpu_line(r, ordinal)->mem_bytes = mem_bytes;
}

void efficiency_add_names(struct efficiency *r, const struct efficiency *other)
{
    for (enum efficiency_by by = 0; by < EFFICIENCY_GROUPS; by++)
        for (size_t i = 0; i < other->groups[by].count; i++)
            (void)efficiency_line_of(r, by, other->groups[by].lines[i]->name);
}

/* ---- hours ---- */

void efficiency_add_usage(struct efficiency *r, const struct ledger *l)
{
    enum efficiency_by by = l->by == LEDGER_BY_USER      ? EFFICIENCY_USER
                            : l->by == LEDGER_BY_ACCOUNT ? EFFICIENCY_ACCOUNT
                                                         : EFFICIENCY_GPU;
    for (size_t i = 0; l->by != LEDGER_BY_PROFILE && i < l->count; i++) {
        usage_totals_add(&efficiency_line_of(r, by, l->lines[i]->key)->usage, &l->lines[i]->sum);
        if (by == EFFICIENCY_USER)
            usage_totals_add(&r->total.usage, &l->lines[i]->sum);
    }
}

void efficiency_add_day(struct efficiency *r, const struct efficiency_day *day)
{
    ARRAY_ROOM(r->days, r->day_alloc, r->day_count + 1);
    r->days[r->day_count++] = *day;
}

/* ---- attempts and sessions ---- */

static void add_tenant(struct efficiency *r, uint32_t ordinal, int64_t from_us, int64_t to_us)
{
    from_us = from_us > r->from_us ? from_us : r->from_us;
    to_us = to_us < r->to_us ? to_us : r->to_us;
    if (from_us < to_us)
        tenancy_add(&gpu_line(r, ordinal)->tenancy, from_us, to_us);
}

void efficiency_add_session(struct efficiency *r, const struct unmanaged_session *s)
{
    add_tenant(r, s->part.ordinal, s->start_wall_us, s->end_wall_us);
}

static void add_time(struct job_times *t, int64_t us)
{
    ARRAY_ROOM(t->list_us, t->alloc, t->count + 1);
    t->list_us[t->count++] = us > 0 ? us : 0; /* the clock may have been set back */
}

static void add_job_times(struct efficiency_line *l, const struct job_view *v)
{
    int64_t eligible_us = job_eligible_wall_us(&v->facts);
    if (v->attempt == 1)
        add_time(&l->waits, v->start_wall_us - eligible_us);
    if (job_state_ended(v->state) && !job_is_replica(&v->facts))
        add_time(&l->completions, v->end_wall_us - eligible_us);
}

static bool is_first_on_its_gpu(const struct placement *p, size_t at)
{
    for (size_t i = 0; i < at; i++)
        if (p->items[i].ordinal == p->items[at].ordinal)
            return false;
    return true;
}

static void add_times(struct efficiency *r, const struct job_view *v)
{
    add_job_times(&r->total, v);
    add_job_times(efficiency_line_of(r, EFFICIENCY_USER, v->user), v);
    add_job_times(efficiency_line_of(r, EFFICIENCY_ACCOUNT, v->account ? v->account : v->user), v);
    for (size_t i = 0; i < v->place.count; i++)
        if (is_first_on_its_gpu(&v->place, i))
            add_job_times(gpu_line(r, v->place.items[i].ordinal), v);
}

/* See job_evidence.held_bytes. A job that asked for a size is judged by that, whatever it got. */
static uint64_t reducible_bytes(struct efficiency *r, const struct job_view *v)
{
    const struct placement_item *item = &v->place.items[0];
    if (v->place.count > 1 || (item->kind == ALLOCATION_SLICE && item->units <= 1))
        return 0;
    if (v->request.kind == REQUEST_BY_SIZE)
        return v->request.mem_bytes;
    return (uint64_t)((double)gpu_line(r, item->ordinal)->mem_bytes * item->mem_ppm / PPM);
}

/* A job on a share may have had the GPU to itself. */
static double fraction_of(const struct placement_item *item)
{
    uint32_t ppm = item->compute_ppm < item->mem_ppm ? item->compute_ppm : item->mem_ppm;
    return item->kind == ALLOCATION_SLICE && ppm ? (double)ppm / PPM : 1;
}

static void add_evidence(struct efficiency *r, const struct job_view *v, struct job_evidence job)
{
    struct efficiency_line *user = efficiency_line_of(r, EFFICIENCY_USER, v->user);
    job.outcome = v->state;
    job.run_us = job_view_attempt_run_us(v, v->end_wall_us);
    job.limit_us = v->limit_us;
    job.held_bytes = reducible_bytes(r, v);
    job.fraction = fraction_of(&v->place.items[0]);
    if (v->place.items[0].kind != ALLOCATION_SHARE) {
        job.asked_bytes = v->request.mem_bytes;
        job.asked_ppm = v->request.compute_ppm;
    }
    if (!user->recent)
        user->recent = mem_new(sizeof *user->recent);
    recent_jobs_add(user->recent, &job);
}

void efficiency_add_attempt(struct efficiency *r, const struct job_view *v,
                            const struct job_evidence *measured)
{
    int64_t end_us = v->end_wall_us ? v->end_wall_us : INT64_MAX;
    if (!v->start_wall_us)
        return;
    for (size_t i = 0; i < v->place.count; i++)
        if (is_first_on_its_gpu(&v->place, i))
            add_tenant(r, v->place.items[i].ordinal, v->start_wall_us, end_us);
    if (end_us < r->from_us || end_us >= r->to_us)
        return;
    add_times(r, v);
    if (v->place.count && !v->request.benchmark)
        add_evidence(r, v, *measured);
}

/* ---- results ---- */

static int by_value(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

static int by_day(const void *a, const void *b)
{
    return ((const struct efficiency_day *)a)->day - ((const struct efficiency_day *)b)->day;
}

static int by_name(const void *a, const void *b)
{
    const struct efficiency_line *const *x = a, *const *y = b;
    return strverscmp((*x)->name, (*y)->name);
}

static int by_hours(const void *a, const void *b)
{
    const struct efficiency_line *const *x = a, *const *y = b;
    double more = (*y)->usage.held + (*y)->usage.outside - ((*x)->usage.held + (*x)->usage.outside);
    return more > 0 ? 1 : more < 0 ? -1 : by_name(a, b);
}

static void finish_times(struct job_times *t)
{
    if (!t->count)
        return;
    qsort(t->list_us, t->count, sizeof *t->list_us, by_value);
    t->ranks = wait_times_of_sorted(t->list_us, t->count);
    for (size_t i = 0; i < t->count; i++)
        t->mean_us += (double)t->list_us[i] / (double)t->count;
}

static void finish_gpu(struct efficiency *r, struct efficiency_line *l)
{
    struct tenancy_totals *all = &r->total.tenants;
    int64_t from_us = r->day_count ? day_begin(r->days[0].day) : r->to_us;
    if (r->first_start_us < r->to_us && day_begin(day_of(r->first_start_us)) == from_us)
        from_us = r->first_start_us;
    l->available_us = (double)(r->to_us - from_us);
    if (l->tenancy.count)
        l->tenants = tenancy_sum(&l->tenancy);
    r->total.available_us += l->available_us;
    all->tenant_us += l->tenants.tenant_us;
    all->in_use_us += l->tenants.in_use_us;
    all->peak = l->tenants.peak > all->peak ? l->tenants.peak : all->peak;
}

void efficiency_finish(struct efficiency *r)
{
    if (r->day_count)
        qsort(r->days, r->day_count, sizeof *r->days, by_day);
    finish_times(&r->total.waits);
    finish_times(&r->total.completions);
    for (enum efficiency_by by = 0; by < EFFICIENCY_GROUPS; by++) {
        struct efficiency_group *g = &r->groups[by];
        if (g->count)
            qsort(g->lines, g->count, sizeof(struct efficiency_line *),
                  by == EFFICIENCY_GPU ? by_name : by_hours);
        for (size_t i = 0; i < g->count; i++) {
            finish_times(&g->lines[i]->waits);
            finish_times(&g->lines[i]->completions);
            if (by == EFFICIENCY_GPU)
                finish_gpu(r, g->lines[i]);
        }
    }
}
