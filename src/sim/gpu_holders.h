/*
 * gpu_holders.h - programs that have a GPU open without computing on it.
 *
 * With SIM_HOLDERS, nvmlInit holds every GPU that the process may open, and cuInit every visible
 * one. A holder has the GPU's node among its descriptors, so that a scan of /proc finds it. It
 * blocks resets and MIG mode changes on Ampere, but never its own. On every model, it keeps the
 * driver from being unloaded.
 */
#ifndef DIVVY_SIM_GPU_HOLDERS_H
#define DIVVY_SIM_GPU_HOLDERS_H

#include "sim/machine.h"

/* The GPUs that one library has open. All zero: none. It is not thread-safe. */
struct sim_holder {
    uint32_t gpus; /* bit N is ordinal N; the descriptors are valid only for these */
    int locks;     /* see sim/vgpu/open_gpus.h */
    int nodes[SIM_GPUS_MAX];
};

/* Opens the GPU, unless it is open already. */
void sim_holder_add(struct sim_holder *h, const struct machine *m, uint32_t gpu);
void sim_holder_done(struct sim_holder *h);
/* True if a holder other than `self`, which may be NULL, blocks a reset or a mode change. */
bool sim_holders_block(const struct machine *m, uint32_t gpu, const struct sim_holder *self);
/* True if any program holds the GPU. */
bool sim_holders_exist(const struct machine *m, uint32_t gpu);

#endif
