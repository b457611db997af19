#include "core/vgpu/plan/vgpu_fit.h"

#include <string.h>

#include "base/text.h"
#include "core/vgpu/plan/vgpu_goal.h"

uint32_t vgpu_profile_id(const struct gpu *c, const struct vgpu *v)
{
    const struct vgpu_type *t = vgpu_host_type(c->vgpu, v->type);
    return t ? t->profile_id : VGPU_NONE;
}

void vgpu_sort_for_creation(struct vgpu_host *goal)
{
    for (size_t i = 1; i < goal->count; i++) {
        struct vgpu v = goal->vgpus[i];
        size_t k = i;
        for (; k > 0 && goal->vgpus[k - 1].mem_bytes < v.mem_bytes; k--)
            goal->vgpus[k] = goal->vgpus[k - 1];
        goal->vgpus[k] = v;
    }
}

/* The vGPU that the others must be compatible with: an existing or saved one, if there is any. */
static const struct vgpu *reference(const struct gpu *c, const struct vgpu_host *goal)
{
    for (size_t i = 0; i < goal->count; i++)
        if (goal->vgpus[i].vf != VGPU_NONE || vgpu_find_same(c->vgpu, &goal->vgpus[i]))
            return &goal->vgpus[i];
    return &goal->vgpus[0];
}

static int refuse_size(const struct gpu *c, const struct vgpu *first, const struct vgpu *other,
                       struct err *e)
{
    AUTO(text) struct text size = TEXT_INIT;
    text_add_size(&size, first->mem_bytes);
    return err_set(e, -ENOSPC, "gpu%u cannot hold %s beside vGPUs of %s (%s); sizes can differ %s",
                   c->ordinal, other->type, size.buf, first->type,
                   c->vgpu->heterogeneous_capable
                       ? "only in heterogeneous mode"
                       : "only in heterogeneous mode, which this GPU does not support");
}

static int check_mix(const struct gpu *c, const struct vgpu_host *goal, struct err *e)
{
    const struct vgpu *first = reference(c, goal);
    bool mig = vgpu_profile_id(c, first) != VGPU_NONE;
    for (size_t i = 0; i < goal->count; i++) {
        const struct vgpu *v = &goal->vgpus[i];
        if ((vgpu_profile_id(c, v) != VGPU_NONE) != mig)
            return err_set(e, -ENOSPC,
                           "gpu%u cannot hold %s beside %s; a GPU has either time-sliced or "
                           "MIG-backed vGPUs",
                           c->ordinal, v->type, first->type);
        if (!mig && !goal->heterogeneous && v->mem_bytes != first->mem_bytes)
            return refuse_size(c, first, v, e);
    }
    return 0;
}

/* With one size, each type's maximum limits the total; otherwise only the vGPUs of that type. */
static int check_counts(const struct gpu *c, const struct vgpu_host *goal, struct err *e)
{
    for (size_t i = 0; i < goal->count; i++) {
        const struct vgpu_type *t = vgpu_host_type(c->vgpu, goal->vgpus[i].type);
        size_t count = 0;
        if (!t || !t->max)
            continue;
        bool one_size = t->profile_id == VGPU_NONE && !goal->heterogeneous;
        for (size_t k = 0; k < goal->count; k++)
            count += one_size || strcmp(goal->vgpus[k].type, t->name) == 0;
        if (count > t->max)
            return err_set(e, -ENOSPC,
                           "gpu%u is full: it holds at most %u vGPU%s of type %s, not %zu",
                           c->ordinal, t->max, t->max == 1 ? "" : "s", t->name, count);
    }
    if (c->vgpu->vfs_total && goal->count > c->vgpu->vfs_total)
        return err_set(e, -ENOSPC, "gpu%u is full: it has %u virtual functions, one for each vGPU",
                       c->ordinal, c->vgpu->vfs_total);
    if (goal->count > VGPU_PER_GPU_MAX)
        return err_set(e, -ENOSPC, "gpu%u is full: Divvy manages at most %u vGPUs on a GPU",
                       c->ordinal, VGPU_PER_GPU_MAX);
    return 0;
}

/* Which units of the GPU's placement space are taken. */
struct occupancy {
    bool taken[2 * (VGPU_PLACEMENT_MAX + 1)];
};

static bool occupy(struct occupancy *o, uint32_t start, uint32_t size)
{
    if (memchr(&o->taken[start], true, size))
        return false;
    memset(&o->taken[start], true, size);
    return true;
}

static bool occupy_lowest(struct occupancy *o, const struct vgpu_type *t)
{
    for (uint32_t i = 0; i < t->placement_count; i++)
        if (occupy(o, t->placements[i], t->placement_size))
            return true;
    return !t->placement_count; /* not reported, so the driver decides */
}

static int check_placements(const struct gpu *c, const struct vgpu_host *goal, struct err *e)
{
    struct occupancy o = { { false } };
    for (size_t i = 0; i < goal->count; i++) {
        const struct vgpu *v = &goal->vgpus[i];
        const struct vgpu_type *t = vgpu_host_type(c->vgpu, v->type);
        if (t && v->placement <= VGPU_PLACEMENT_MAX)
            (void)occupy(&o, v->placement, t->placement_size); /* the driver put it there */
    }
    for (size_t i = 0; i < goal->count; i++) {
        const struct vgpu *v = &goal->vgpus[i];
        const struct vgpu_type *t = vgpu_host_type(c->vgpu, v->type);
        if (t && v->placement > VGPU_PLACEMENT_MAX && !occupy_lowest(&o, t))
            return err_set(e, -ENOSPC,
                           "gpu%u has no free placement for %s, although it has enough free memory",
                           c->ordinal, t->name);
    }
    return 0;
}

/* The largest type fills the GPU. Its size is exact, unlike the GPU's memory with ECC. */
static int check_memory(const struct gpu *c, const struct vgpu_host *goal, struct err *e)
{
    AUTO(text) struct text needed = TEXT_INIT, all = TEXT_INIT;
    uint64_t sum = 0, capacity = 0;
    for (size_t i = 0; i < c->vgpu->type_count; i++)
        if (c->vgpu->types[i].mem_bytes > capacity)
            capacity = c->vgpu->types[i].mem_bytes;
    for (size_t i = 0; i < goal->count; i++)
        sum += goal->vgpus[i].mem_bytes;
    if (sum <= capacity)
        return 0;
    text_add_size(&needed, sum);
    text_add_size(&all, capacity);
    return err_set(e, -ENOSPC, "gpu%u is full: the vGPUs would need %s of its %s", c->ordinal,
                   needed.buf, all.buf);
}

int vgpu_check_fit(const struct gpu *c, const struct vgpu_host *goal, struct err *e)
{
    if (!goal->count)
        return 0;
    int code = check_mix(c, goal, e);
    if (code == 0)
        code = check_counts(c, goal, e);
    if (code == 0 && goal->heterogeneous)
        code = check_memory(c, goal, e);
    return code == 0 && goal->heterogeneous ? check_placements(c, goal, e) : code;
}
