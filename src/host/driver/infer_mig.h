/*
 * infer_mig.h - profiles and placements of MIG devices whose GPU instances cannot be listed. Pure.
 *
 * Without MIG privileges the driver reports a device's name and size, but not its placement.
 * Addresses need one, so each GPU instance gets a valid placement that overlaps no other. It may
 * differ from the real one: never plan a change from it (gpu.slices_fixed).
 */
#ifndef DIVVY_HOST_DRIVER_INFER_MIG_H
#define DIVVY_HOST_DRIVER_INFER_MIG_H

#include "core/gpu/gpu.h"
#include "host/nvml/nvml.h"

/*
 * Sets the profile and size of `s` from the device's name ("NVIDIA A100 MIG 1c.3g.40gb"), or else
 * from its attributes (zeroed if unknown). False if neither identifies a profile of the model.
 */
bool infer_profile(const struct gpu_model *b, const char *name, const nvmlDeviceAttributes_t *a,
                   struct slice *s);

/*
 * Gives each profile a size in memory units and aligned placements, from its share of the largest
 * profile's memory, and marks it unconfirmed. For a model whose placements nobody knows.
 */
void infer_geometry(struct gpu_model *b);

/* Sets `start` and `ci_start` of all slices. False if they do not fit on the GPU together. */
bool infer_placements(struct gpu *c);

#endif
