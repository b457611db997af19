/* Counts the users of slices, and the compute that they divide. */
#include "core/sched/sizing/equal_part.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/macros.h"

#define CROWD_SLICES 3 /* with two, jobs on one GPU end 5 to 8% later */

static bool has_model(const struct inventory_gpu *c, const struct gpu_model *model)
{
    return c && strcmp(c->gpu.gpu_model.name, model->name) == 0;
}

static size_t count_gpus(const struct inventory *inv, const struct gpu_model *model)
{
    size_t count = 0;
    for (const struct inventory_gpu *c = inv->gpus; c < inv->gpus + inv->gpu_count; c++)
        count += has_model(c, model) && inventory_gpu_closed(c) == GPU_OPEN;
    return count;
}

static bool wants_slice(const struct fit_query *q, const struct gpu_model *model)
{
    struct request_fit fits[GPU_MODEL_PROFILES_MAX + 1];
    if (q->request.kind != REQUEST_SLICES && q->request.kind != REQUEST_BY_SIZE)
        return false;
    if (!request_fits(&q->request, model, fits))
        return false;
    return fits[0].profile && fits[0].dominant_ppm < PPM;
}

static bool runs_slice_job(const struct entry *e, const struct inventory *inv,
                           const struct gpu_model *model)
{
    const struct placement *p = &e->run->place;
    for (size_t i = 0; i < p->count; i++)
        if (has_model(inventory_gpu(inv, p->items[i].ordinal), model))
            return wants_slice(e->group->query, model);
    return false;
}

/* Stops counting at `most`, so that the cost does not grow with the queue. */
static size_t count_users(const struct sched *s, const struct inventory *inv,
                          const struct gpu_model *model, size_t most)
{
    AUTO(map) struct map users = MAP_INIT;
    for (struct fit_query *q = s->queries; q && users.count < most; q = q->next) {
        struct job_group *g;
        size_t i = 0;
        if (!q->waiting.count || q->never || !wants_slice(q, model))
            continue;
        while (users.count < most && (g = heap_next_at_most(&q->waiting, INT64_MAX, &i)))
            map_put(&users, g->uid, g);
    }
    for (const struct entry *e = s->runs; e && users.count < most; e = e->right) {
        bool counted = map_get(&users, e->group->uid);
        if (!counted && runs_slice_job(e, inv, model))
            map_put(&users, e->group->uid, e->group);
    }
    return users.count;
}

size_t equal_part_units(const struct sched *s, const struct inventory *inv,
                        const struct gpu_model *model)
{
    size_t units = count_gpus(inv, model) * model->slices;
    size_t users = MAX_OF(count_users(s, inv, model, units), (size_t)1);
    return (units + users - 1) / users;
}

static bool is_crowded(const struct sched *s, const struct inventory *inv,
                       const struct gpu_model *model, uid_t uid)
{
    size_t slices = 0;
    for (const struct entry *e = s->runs; e && slices < CROWD_SLICES; e = e->right)
        slices += e->group->uid != uid && runs_slice_job(e, inv, model);
    return slices == CROWD_SLICES;
}

static bool offers_slices(const struct inventory_gpu *c)
{
    if (inventory_gpu_closed(c) != GPU_OPEN || !gpu_mode_allows_slices(c->mode))
        return false;
    return c->holder.kind == HOLDER_NOBODY && !c->share_count;
}

/* A compute unit is of use only together with a memory unit. */
static size_t free_units(const struct inventory_gpu *c)
{
    const struct gpu_model *model = &c->gpu.gpu_model;
    size_t compute = model->slices, memory = model->units;
    for (size_t i = 0, counted = SIZE_MAX; i < c->gpu.slice_count; i++) {
        const struct slice *slice = &c->gpu.slices[i];
        if (c->slices[i].holder.kind == HOLDER_NOBODY || slice->start == counted)
            continue;
        counted = slice->start; /* once for all its compute instances */
        const struct profile *p = gpu_model_profile_by_id(model, slice->profile_id);
        compute -= MIN_OF(compute, (size_t)(p ? p->slices : slice->units));
        memory -= MIN_OF(memory, (size_t)slice->units);
    }
    return MIN_OF(compute, memory);
}

size_t equal_part_crowded_units(const struct sched *s, const struct inventory *inv,
                                const struct gpu_model *model, uid_t uid)
{
    size_t units = 0;
    if (!is_crowded(s, inv, model, uid))
        return SIZE_MAX;
    for (const struct inventory_gpu *c = inv->gpus; c < inv->gpus + inv->gpu_count; c++)
        if (has_model(c, model) && offers_slices(c))
            units += free_units(c);
    return units / 2;
}
