/*
 * vgpu_instances.h - the GPU instances that MIG-backed vGPUs occupy or need.
 *
 * An instance holds vGPUs of one profile and one memory size, of any series, up to
 * vgpu_count_per_instance. A new vGPU needs a new instance only if no such one has room.
 *
 *     struct vgpu_instances all;
 *     r = vgpu_instances_occupied(gpu, &all, e);
 *     r = vgpu_instances_add(&all, gpu, new_vgpu, e);      // 1: it needs a new instance
 */
#ifndef DIVVY_CORE_VGPU_PLAN_VGPU_INSTANCES_H
#define DIVVY_CORE_VGPU_PLAN_VGPU_INSTANCES_H

#include "core/gpu/gpu.h"

struct vgpu_instance {
    const struct profile *profile; /* points into the GPU's model */
    uint32_t start;                /* LAYOUT_ANYWHERE: it does not exist yet */
    uint64_t vgpu_mem_bytes;       /* of each of its vGPUs */
    uint32_t room;                 /* for how many more */
};

struct vgpu_instances {
    struct vgpu_instance list[GPU_MODEL_UNITS_MAX + VGPU_PER_GPU_MAX]; /* existing, then new */
    size_t count;
};

/* Is the vGPU of a type of which one GPU instance holds several? */
bool vgpu_shares_instance(const struct gpu *c, const struct vgpu *v);

/* The instances that hold the GPU's vGPUs. -EINVAL if the profile of one is unknown. */
int vgpu_instances_occupied(const struct gpu *c, struct vgpu_instances *ret, struct err *e);
/*
 * Counts one of at most VGPU_PER_GPU_MAX new vGPUs. Returns 0 if an instance had room, 1 if one was
 * appended, and -EINVAL if its profile is unknown.
 */
int vgpu_instances_add(struct vgpu_instances *all, const struct gpu *c, const struct vgpu *v,
                       struct err *e);

#endif
