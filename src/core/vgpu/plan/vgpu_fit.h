/*
 * vgpu_fit.h - whether a set of vGPUs can be on one GPU together.
 *
 * Time-sliced vGPUs must have one size, unless heterogeneous mode is on. Each then takes one of its
 * type's placements: the driver picks the lowest free one, so the largest are created first.
 * MIG-backed vGPUs need GPU instances (vgpu_instances.h), which the layout planner places.
 */
#ifndef DIVVY_CORE_VGPU_PLAN_VGPU_FIT_H
#define DIVVY_CORE_VGPU_PLAN_VGPU_FIT_H

#include "core/gpu/gpu.h"

/* The GPU instance profile of a MIG-backed vGPU; otherwise VGPU_NONE. */
uint32_t vgpu_profile_id(const struct gpu *c, const struct vgpu *v);

/* Sorts a goal into the order of creation: the largest first, and otherwise as it was. */
void vgpu_sort_for_creation(struct vgpu_host *goal);

/*
 * Checks a goal that is sorted for creation. A vGPU with a placement keeps it. -ENOSPC, with the
 * reason. GPU instances are not checked.
 */
int vgpu_check_fit(const struct gpu *c, const struct vgpu_host *goal, struct err *e);

#endif
