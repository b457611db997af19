#include "slurm/conf/allocatable_gres_counts.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "core/plan/mig_occupancy.h"
#include "slurm/conf/gres_list.h"

void slurm_counts_done(struct slurm_counts *c)
{
    free(c->rows);
    *c = (struct slurm_counts)SLURM_COUNTS_INIT;
}

static struct slurm_count_row *row_of(struct slurm_counts *c, const char *name)
{
    for (size_t i = 0; i < c->count; i++)
        if (strcmp(c->rows[i].name, name) == 0)
            return &c->rows[i];
    ARRAY_ROOM(c->rows, c->alloc, c->count + 1);
    struct slurm_count_row *row = &c->rows[c->count++];
    *row = (struct slurm_count_row){ .now = 0 };
    text_fit(row->name, sizeof row->name, name);
    return row;
}

/* Does Slurm allocate this GPU itself, as a whole? */
static bool is_whole(const struct inventory_gpu *c)
{
    return !gpu_mode_allows_slices(c->mode) || !c->gpu.mig_capable;
}

static bool is_healthy(const struct inventory_gpu *c)
{
    return c->gpu.health == GPU_OK && !c->quarantined && health_accepts_jobs(c->health.state);
}

static bool works(const struct inventory_gpu *c)
{
    return is_healthy(c) && !c->reserved[0];
}

static bool add_whole_gpus(struct text *t, const struct inventory *inv, const char *word,
                           bool (*is_usable)(const struct inventory_gpu *))
{
    bool found = false;
    for (size_t i = 0; i < inv->gpu_count; i++) {
        const struct inventory_gpu *c = &inv->gpus[i];
        if (c->pool != POOL_SLURM || !is_whole(c) || is_usable(c))
            continue;
        text_addf(t, "%sgpu%u", found ? "," : word, c->gpu.ordinal);
        found = true;
    }
    return found;
}

void slurm_add_drain_reason(struct text *t, const struct inventory *inv)
{
    if (!add_whole_gpus(t, inv, "unhealthy ", is_healthy))
        (void)add_whole_gpus(t, inv, "reserved ", works); /* nothing follows it */
}

static bool counts_as_free(const struct holder *h, bool constant)
{
    return h->kind == HOLDER_NOBODY || (constant && h->kind == HOLDER_LEASE);
}

static void count_whole(const struct inventory_gpu *c, struct slurm_counts *ret)
{
    AUTO(text) struct text type = TEXT_INIT;
    slurm_add_type(&type, &c->gpu.gpu_model);
    struct slurm_count_row *row = row_of(ret, type.buf);
    row->max++;
    row->now++; /* Slurm cannot drain a single GPU: see slurm_add_drain_reason */
}

/* The occupied memory units. An idle slice counts as free space unless it is unhealthy. */
static struct occupancy occupied(const struct inventory_gpu *c, bool constant)
{
    struct occupancy o = { .units = 0 };
    for (size_t i = 0; i < c->gpu.slice_count; i++) {
        const struct slice *s = &c->gpu.slices[i];
        const struct profile *p = gpu_model_profile_by_id(&c->gpu.gpu_model, s->profile_id);
        bool free = counts_as_free(&c->slices[i].holder, constant) &&
                    health_accepts_jobs(c->slices[i].health.state);
        if (free || (i && c->gpu.slices[i - 1].gi == s->gi))
            continue;
        if (p)
            occupancy_add(&o, &c->gpu.gpu_model, p, s->start);
        else
            occupancy_add_units(&o, s->start, s->units);
    }
    return o;
}

/* Slurm jobs hold leases. Other holders can remain if the GPU has just moved to pool slurm. */
static uint32_t in_use(const struct inventory_gpu *c, const struct profile *p)
{
    uint32_t n = 0;
    for (size_t i = 0; i < c->gpu.slice_count; i++)
        n += c->gpu.slices[i].profile_id == p->id && c->slices[i].holder.kind == HOLDER_LEASE;
    return n;
}

static uint32_t units_of(const struct inventory_gpu *c)
{
    uint32_t n = c->gpu.gpu_model.units, others = 0;
    if (c->pool != POOL_SLURM || !works(c))
        return 0;
    if (c->holder.kind != HOLDER_NOBODY)
        return c->holder.kind == HOLDER_LEASE ? n : 0;
    for (size_t i = 0; i < c->gpu.slice_count; i++) {
        enum holder_kind kind = c->slices[i].holder.kind;
        bool free = kind == HOLDER_NOBODY && health_accepts_jobs(c->slices[i].health.state);
        if (!free && kind != HOLDER_LEASE && (!i || c->gpu.slices[i - 1].gi != c->gpu.slices[i].gi))
            others += c->gpu.slices[i].units;
    }
    return others < n ? n - others : 0;
}

/* How many slices of this profile fit, placing each at the first free position. */
static uint32_t would_fit(struct occupancy o, const struct gpu_model *b, const struct profile *p)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < p->start_count; i++)
        if (occupancy_fits(&o, b, p, p->starts[i])) {
            occupancy_add(&o, b, p, p->starts[i]);
            n++;
        }
    return n;
}

static void count_partitioned(const struct inventory_gpu *c, struct slurm_counts *ret)
{
    const struct gpu_model *b = &c->gpu.gpu_model;
    struct occupancy o = occupied(c, ret->constant);
    bool ours = c->pool == POOL_SLURM;
    bool open = ours && works(c) && counts_as_free(&c->holder, ret->constant);
    ret->units_total += b->units;
    ret->units_max += ours ? b->units : 0;
    ret->units += units_of(c);
    ret->gpu_units = b->units > ret->gpu_units ? b->units : ret->gpu_units;
    for (uint32_t i = 0; i < b->profile_count; i++) {
        const struct profile *p = &b->profiles[i];
        if (strpbrk(p->name, "+")) /* not every Slurm release allows + in a type */
            continue;
        struct slurm_count_row *row = row_of(ret, p->name);
        if (!row->units || p->units < row->units) /* models differ: see job_submit.c */
            row->units = p->units;
        row->compute_slices = p->slices;
        row->mem_bytes = p->mem_bytes;
        row->leased += ours ? in_use(c, p) : 0;
        row->total += p->max;
        row->max += ours ? p->max : 0;
        row->now +=
            (ours && !(open && ret->constant) ? in_use(c, p) : 0) + (open ? would_fit(o, b, p) : 0);
    }
}

void slurm_count_gres(const struct inventory *inv, struct slurm_counts *ret)
{
    for (int partitioned = 0; partitioned < 2; partitioned++)
        for (size_t i = 0; i < inv->gpu_count; i++) {
            const struct inventory_gpu *c = &inv->gpus[i];
            if (is_whole(c) == !partitioned && (partitioned || c->pool == POOL_SLURM))
                (partitioned ? count_partitioned : count_whole)(c, ret);
        }
}

void slurm_add_gres(struct text *t, const struct slurm_counts *c)
{
    uint32_t left = 0;
    for (size_t i = 0; i < c->count; i++)
        if (!c->rows[i].units)
            text_addf(t, "%sgpu:%s:%u", t->len ? "," : "", c->rows[i].name, c->rows[i].now);
    if (!c->units_total)
        return;
    text_addf(t, "%sunit:mem:%u,unit:none:%u", t->len ? "," : "", c->units,
              c->units_total - c->units);
    for (size_t i = 0; i < c->count; i++) {
        const struct slurm_count_row *row = &c->rows[i];
        uint32_t now = row->now < row->max ? row->now : row->max;
        if (row->units)
            text_addf(t, ",mig:%s:%u", row->name, now);
        left += row->units ? row->total - now : 0;
    }
    text_addf(t, ",mig:none:%u", left);
}

void slurm_add_placeholder_gres(struct text *t, const struct slurm_counts *c)
{
    if (!c->units_max)
        return;
    text_addf(t, "unit:mem:%u", c->units_max);
    for (size_t i = 0; i < c->count; i++)
        if (c->rows[i].units && c->rows[i].max)
            text_addf(t, ",mig:%s:%u", c->rows[i].name, c->rows[i].max);
}
