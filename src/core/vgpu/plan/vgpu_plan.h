/*
 * vgpu_plan.h - the steps from a GPU's vGPU state to a goal (vgpu_goal.h), or why there are none.
 *
 * Pure. Only what differs is changed, and a vGPU whose VM runs is never removed. The steps come in
 * this order, because each can undo or prevent the following ones:
 *
 *     remove vGPUs; change the MIG mode, with the VFs disabled; enable the VFs; set heterogeneous
 *     mode; set the scheduler; destroy empty GPU instances; create vGPUs, the largest first
 *
 * The driver chooses a vGPU's instance, and one in an empty instance closes it to other sizes. So
 * an instance is created just before its first vGPU, and where instances are shared, it is
 * destroyed right after its last. Any choice of the driver then fits, also in a rollback.
 *
 * A setting can change only on an empty GPU. Its idle vGPUs are then removed and created again,
 * with the same VFs and UUIDs.
 */
#ifndef DIVVY_CORE_VGPU_PLAN_VGPU_PLAN_H
#define DIVVY_CORE_VGPU_PLAN_VGPU_PLAN_H

#include "core/plan/mig_plan.h"
#include "core/vgpu/plan/vgpu_goal.h"

/*
 * Appends the steps to `steps`, and completes the goal with the VFs of its new vGPUs. With
 * `may_move`, idle vGPUs are also recreated if the goal does not fit around them. Changes nothing on
 * failure: -ENOSPC if the goal does not fit, -EINVAL if the GPU lacks a feature, and -EBUSY if a
 * vGPU that would have to go may be in use.
 */
int vgpu_plan(const struct gpu *c, struct vgpu_host *goal, bool may_move, struct plan *steps,
              struct err *e);

/*
 * A rollback recreates a vGPU and its instance, but the driver may put the vGPU into another one
 * that has room. Appends the destruction of the empty instances, if the GPU has vGPUs that share.
 */
int vgpu_plan_cleanup(const struct gpu *c, struct plan *steps, struct err *e);

/* How many vGPUs of this type can be added to the goal. If none, `why` says why. */
uint32_t vgpu_count_available(const struct gpu *c, const struct vgpu_host *goal,
                              const struct vgpu_type *type, struct err *why);

#endif
