/*
 * arrangement.h - the set of MIG slices that serves the most of a demand on one GPU.
 */
#ifndef DIVVY_CORE_ADVISOR_ARRANGEMENT_H
#define DIVVY_CORE_ADVISOR_ARRANGEMENT_H

#include "core/gpu/gpu_model.h"

struct arrangement {
    uint8_t counts[GPU_MODEL_PROFILES_MAX]; /* indexed like gpu_model->profiles */
};

/* Returns the larger of the profile's fractions of the GPU's compute and memory. */
double arrangement_profile_size(const struct gpu_model *model, const struct profile *p);

/*
 * `demand` has the wanted number of slices of each profile, which need not be whole. Among the
 * arrangements that leave no room for another slice, finds the one that covers the most of it,
 * weighted by size; of equal ones, that with the fewest slices. Returns false if none covers any.
 */
bool arrangement_find(const struct gpu_model *model, const double demand[GPU_MODEL_PROFILES_MAX],
                      struct arrangement *ret);

#endif
