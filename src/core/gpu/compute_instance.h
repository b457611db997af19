/*
 * compute_instance.h - slices that are a part of a larger one, whose memory they share.
 *
 *     compute_instance_slices("1c.3g.40gb", p)    1: one compute slice of a 3g.40gb, which is `p`
 *     compute_instance_slices("3g.40gb", p)       0: all of it
 *
 * Pure.
 */
#ifndef DIVVY_CORE_GPU_COMPUTE_INSTANCE_H
#define DIVVY_CORE_GPU_COMPUTE_INSTANCE_H

#include "core/gpu/gpu_model.h"

/* "1c.3g.40gb" is "3g.40gb"; other names stay as they are. */
const char *compute_instance_parent_profile(const char *name);

/* How many compute slices of `p` the name means; 0: all, or `p` is NULL. */
uint32_t compute_instance_slices(const char *name, const struct profile *p);

#endif
