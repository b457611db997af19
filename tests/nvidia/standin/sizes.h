/*
 * sizes.h - the simulator's MIG profiles in the module's terms.
 *
 * The module knows no profile IDs and no names; the library makes them. A GPU instance has a flag
 * with a memory size and a compute size, and a compute instance has a compute size:
 *
 *     compute size   FULL  HALF  MINI_HALF  QUARTER  MINI_QUARTER  EIGHTH
 *     GPU instance   7g    4g    3g         2g       1g.20gb       1g.10gb
 *     slots          8     4     4          2        2             1
 *
 * The slots apply where MINI_QUARTER has more SMs than EIGHTH, as on Hopper
 * (kmigmgrIsCTSAlignmentRequired, kmigmgrCtsIdToSpan). Elsewhere, a compute slice takes one slot.
 * The functions are pure.
 */
#ifndef STANDIN_SIZES_H
#define STANDIN_SIZES_H

#include "sim/gpu_model.h"

#include "nvidia_headers.h"

#define SIZES_COUNT NV2080_CTRL_GPU_PARTITION_FLAG_COMPUTE_SIZE__SIZE
#define VEIDS_PER_SLICE 9 /* subcontexts; older callers give a placement in these */

NvU32 sizes_flag(const struct sim_gpu_model *model, const struct sim_profile *profile);
/* NULL if the model has no such profile. The flag may also ask for a placement. */
const struct sim_profile *sizes_find_flag(const struct sim_gpu_model *model, NvU32 flag);
/* A profile that has the slices and SMs of a compute size. NULL if no compute instance has it. */
const struct sim_profile *sizes_example(const struct sim_gpu_model *model, NvU32 size);

/* The compute size with that many slices and SMs. With 0 SMs, the smallest with those slices. */
NvU32 sizes_compute_size(const struct sim_gpu_model *model, uint32_t slices, uint32_t sm);
/* NULL if the GPU instance has no compute profile of that size. */
const struct sim_ci_profile *sizes_find_compute(const struct sim_gpu_model *model,
                                                const struct sim_profile *profile, NvU32 size);
uint32_t sizes_slots(const struct sim_gpu_model *model, const struct sim_ci_profile *compute);

#endif
