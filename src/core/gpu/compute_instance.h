/*
 * compute_instance.h - profile names of compute instances that subdivide a GPU instance.
 *
 * With `p` the profile 3g.40gb:
 *
 *     compute_instance_slices("1c.3g.40gb", p)    1: one of its compute slices
 *     compute_instance_slices("3g.40gb", p)       0: the whole GPU instance
 */
#ifndef DIVVY_CORE_GPU_COMPUTE_INSTANCE_H
#define DIVVY_CORE_GPU_COMPUTE_INSTANCE_H

#include "core/gpu/gpu_model.h"

/* Returns "3g.40gb" for "1c.3g.40gb". Other names are returned unchanged. */
const char *compute_instance_parent_profile(const char *name);

/* The number of compute slices of `p` that `name` selects; 0 if all, or if `p` is NULL. */
uint32_t compute_instance_slices(const char *name, const struct profile *p);

#endif
