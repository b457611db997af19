/*
 * vgpu_goal.h - the complete vGPU state that a request asks of one GPU.
 *
 * A goal is a struct vgpu_host without types. It starts as what the GPU has, and each action edits
 * it. An existing vGPU stays if the goal lists it; a new one has no VF until it is planned.
 *
 *     AUTO_PTR(vgpu_host_free) struct vgpu_host *goal = vgpu_goal_new(gpu->vgpu, saved);
 *     r = vgpu_goal_add(goal, gpu, target, &line, e);
 *
 * `saved` is the goal of the last change, with only its persistent vGPUs.
 */
#ifndef DIVVY_CORE_VGPU_PLAN_VGPU_GOAL_H
#define DIVVY_CORE_VGPU_PLAN_VGPU_GOAL_H

#include "core/gpu/gpu.h"
#include "core/vgpu/vgpu_target.h"

/* The vGPU of `h` that has the type, the VF and, if both have one, the UUID of `v`. Or NULL. */
struct vgpu *vgpu_find_same(const struct vgpu_host *h, const struct vgpu *v);

/* How many vGPUs of the type one GPU instance holds; 1 unless it is MIG-backed, and for NULL. */
uint32_t vgpu_count_per_instance(const struct gpu *c, const struct vgpu_type *type);

/* The existing vGPUs, with the saved settings if there are none. `saved` may be NULL. */
struct vgpu_host *vgpu_goal_new(const struct vgpu_host *now, const struct vgpu_host *saved);

/* How many saved vGPUs do not exist. */
uint32_t vgpu_count_missing(const struct vgpu_host *now, const struct vgpu_host *saved);
/* True if a saved vGPU is missing, or the GPU is empty and has lost a saved setting. */
bool vgpu_needs_restore(const struct vgpu_host *now, const struct vgpu_host *saved);
/*
 * Adds the missing saved vGPUs. One whose type is no longer supported or whose VF is taken is left
 * out, so that the others come back; the result is then -ENOENT, with the reason.
 */
int vgpu_goal_add_missing(struct vgpu_host *goal, const struct gpu *c,
                          const struct vgpu_host *saved, struct err *e);

/*
 * Adds the target's vGPUs as persistent ones, takes its settings, and asks for the VFs even if it
 * has no vGPUs. -EINVAL for an unknown type and the like, and -ENOSPC for too many; *ret_line is
 * then the line at fault.
 */
int vgpu_goal_add(struct vgpu_host *goal, const struct gpu *c, const struct vgpu_target *t,
                  unsigned *ret_line, struct err *e);
/*
 * The same, but the target's vGPUs replace the goal's. Those of the right type stay and become
 * persistent: first the ones named by UUID, then those with a running VM, then persistent ones.
 */
int vgpu_goal_replace(struct vgpu_host *goal, const struct gpu *c, const struct vgpu_target *t,
                      unsigned *ret_line, struct err *e);

#endif
