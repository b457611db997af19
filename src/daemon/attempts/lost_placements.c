/* Finds out whether an attempt has lost its GPUs or slices, to a fault or to another job. */
#include "daemon/attempts/internal.h"

#include "daemon/gpus/gpus.h"

static bool item_gone(const struct daemon *d, const struct placement_item *item)
{
    const struct gpu_record *m = gpus_find(d, item->gpu_uuid);
    if (!m || !m->seen || !m->present || m->last.health == GPU_LOST)
        return true;
    return item->kind == ALLOCATION_SLICE && item->generation &&
           gpus_slice_generation(d, item->gpu_uuid, item->gi, item->ci) != item->generation;
}

const struct placement_item *recover_find_missing(const struct daemon *d, const struct placement *p)
{
    for (size_t i = 0; i < p->count; i++)
        if (item_gone(d, &p->items[i]))
            return &p->items[i];
    return NULL;
}

static bool items_conflict(const struct placement_item *a, const struct placement_item *b)
{
    if (!text_same(a->gpu_uuid, b->gpu_uuid))
        return false;
    if (a->kind != b->kind || a->kind == ALLOCATION_GPU)
        return true;
    return a->kind == ALLOCATION_SLICE && a->start < b->start + b->units &&
           b->start < a->start + a->units;
}

static bool places_conflict(const struct placement *a, const struct placement *b)
{
    for (size_t i = 0; i < a->count; i++)
        for (size_t k = 0; k < b->count; k++)
            if (items_conflict(&a->items[i], &b->items[k]))
                return true;
    return false;
}

bool recover_superseded(const struct job *j)
{
    for (size_t i = 0; !j->attempt->supervisor && i < jobs_active_count(j->daemon); i++) {
        const struct job *other = jobs_active(j->daemon, i);
        if (other != j && places_conflict(&j->attempt->place, &other->attempt->place))
            return true;
    }
    return false;
}
