#include "core/vgpu/plan/vgpu_instances.h"

#include "core/plan/layout.h"
#include "core/vgpu/plan/vgpu_fit.h"
#include "core/vgpu/plan/vgpu_goal.h"

static uint32_t count_per_instance(const struct gpu *c, const struct vgpu *v)
{
    return vgpu_count_per_instance(c, vgpu_host_type(c->vgpu, v->type));
}

bool vgpu_shares_instance(const struct gpu *c, const struct vgpu *v)
{
    return count_per_instance(c, v) > 1;
}

/* A new instance that holds only this vGPU. */
static int instance_for(const struct gpu *c, const struct vgpu *v, struct vgpu_instance *ret,
                        struct err *e)
{
    *ret = (struct vgpu_instance){
        .profile = gpu_model_profile_by_id(&c->gpu_model, vgpu_profile_id(c, v)),
        .start = LAYOUT_ANYWHERE,
        .vgpu_mem_bytes = v->mem_bytes,
        .room = count_per_instance(c, v) - 1,
    };
    if (ret->profile)
        return 0;
    (void)err_set(e, -EINVAL, "gpu%u does not report the GPU instance profile that %s needs",
                  c->ordinal, v->type);
    return -EINVAL;
}

static struct vgpu_instance *instance_at(struct vgpu_instances *all, uint32_t start)
{
    for (size_t i = 0; i < all->count; i++)
        if (all->list[i].start == start)
            return &all->list[i];
    return NULL;
}

static void add_existing(struct vgpu_instances *all, struct vgpu_instance one, uint32_t start)
{
    one.start = start;
    if (all->count < GPU_MODEL_UNITS_MAX)
        all->list[all->count++] = one;
}

/* Another program can put different sizes into one instance. It then counts as full. */
static void occupy_reported(struct vgpu_instances *all, const struct gpu *c, uint32_t gi,
                            struct vgpu_instance one)
{
    for (size_t i = 0; i < c->slice_count; i++) {
        if (c->slices[i].gi != gi)
            continue;
        struct vgpu_instance *known = instance_at(all, c->slices[i].start);
        if (!known)
            add_existing(all, one, c->slices[i].start);
        else if (known->room && known->vgpu_mem_bytes == one.vgpu_mem_bytes)
            known->room--;
        else
            known->room = 0;
        return;
    }
}

/*
 * The driver does not say where the vGPU is. If it fills an instance, any of its profile stands for
 * that one. If it shares one, each may be in use and full.
 */
static void occupy_unreported(struct vgpu_instances *all, const struct gpu *c,
                              struct vgpu_instance one)
{
    bool shares = one.room > 0;
    one.room = 0;
    for (size_t i = 0; i < c->slice_count; i++) {
        const struct slice *s = &c->slices[i];
        if (s->profile_id != one.profile->id || instance_at(all, s->start))
            continue;
        add_existing(all, one, s->start);
        if (!shares)
            return;
    }
}

int vgpu_instances_occupied(const struct gpu *c, struct vgpu_instances *ret, struct err *e)
{
    ret->count = 0;
    for (size_t i = 0; i < c->vgpu->count; i++) {
        const struct vgpu *v = &c->vgpu->vgpus[i];
        struct vgpu_instance one;
        int code = instance_for(c, v, &one, e);
        if (code < 0)
            return code;
        if (v->gi == VGPU_NONE)
            occupy_unreported(ret, c, one);
        else
            occupy_reported(ret, c, v->gi, one);
    }
    return 0;
}

int vgpu_instances_add(struct vgpu_instances *all, const struct gpu *c, const struct vgpu *v,
                       struct err *e)
{
    struct vgpu_instance one;
    int code = instance_for(c, v, &one, e);
    if (code < 0)
        return code;
    for (size_t i = 0; i < all->count; i++) {
        struct vgpu_instance *other = &all->list[i];
        if (other->room && other->profile == one.profile &&
            other->vgpu_mem_bytes == one.vgpu_mem_bytes) {
            other->room--;
            return 0;
        }
    }
    all->list[all->count++] = one;
    return 1;
}
