#include "sizes.h"

#include <string.h>

#define SIZE(name) NV2080_CTRL_GPU_PARTITION_FLAG_COMPUTE_SIZE_##name
#define SMALL_GPU_SLICES 4 /* as on an A30 */

static NvU32 size_of_slices(const struct sim_gpu_model *model, uint32_t slices)
{
    static const NvU32 sizes[] = {
        [1] = SIZE(EIGHTH), [2] = SIZE(QUARTER), [3] = SIZE(MINI_HALF), [4] = SIZE(HALF)
    };
    if (slices >= model->slices || slices > SMALL_GPU_SLICES)
        return SIZE(FULL);
    if (model->slices == SMALL_GPU_SLICES)
        return slices == 1 ? SIZE(QUARTER) : SIZE(HALF);
    return sizes[slices];
}

static NvU32 size_of_profile(const struct sim_gpu_model *model, const struct sim_profile *profile)
{
    NvU32 size = size_of_slices(model, profile->slices);
    return size == SIZE(EIGHTH) && profile->placements[0].size > 1 ? SIZE(MINI_QUARTER) : size;
}

NvU32 sizes_flag(const struct sim_gpu_model *model, const struct sim_profile *profile)
{
    NvU32 halvings = (NvU32)__builtin_ctz(model->units / profile->placements[0].size);
    NvU32 has_media = strstr(profile->name, "+me") != NULL;
    return DRF_NUM(2080, _CTRL_GPU_PARTITION_FLAG, _MEMORY_SIZE, halvings) |
           DRF_NUM(2080, _CTRL_GPU_PARTITION_FLAG, _COMPUTE_SIZE, size_of_profile(model, profile)) |
           DRF_NUM(2080, _CTRL_GPU_PARTITION_FLAG, _REQ_DEC_JPG_OFA, has_media);
}

const struct sim_profile *sizes_find_flag(const struct sim_gpu_model *model, NvU32 flag)
{
    flag = FLD_SET_DRF(2080, _CTRL_GPU_PARTITION_FLAG, _PLACE_AT_SPAN, _DISABLE, flag);
    for (uint32_t i = 0; i < model->profile_count; i++)
        if (sizes_flag(model, &model->profiles[i]) == flag)
            return &model->profiles[i];
    return NULL;
}

static const struct sim_profile *first_of_size(const struct sim_gpu_model *model, NvU32 size)
{
    for (uint32_t i = 0; i < model->profile_count; i++)
        if (size_of_profile(model, &model->profiles[i]) == size)
            return &model->profiles[i];
    return NULL;
}

/* The SMs of MINI_QUARTER if they differ from those of EIGHTH; otherwise 0. */
static uint32_t mini_quarter_sm(const struct sim_gpu_model *model)
{
    const struct sim_profile *wide = first_of_size(model, SIZE(MINI_QUARTER));
    const struct sim_profile *narrow = first_of_size(model, SIZE(EIGHTH));
    return wide && narrow && wide->sm != narrow->sm ? wide->sm : 0;
}

const struct sim_profile *sizes_example(const struct sim_gpu_model *model, NvU32 size)
{
    if (size == SIZE(MINI_QUARTER) && !mini_quarter_sm(model))
        return NULL;
    return first_of_size(model, size);
}

NvU32 sizes_compute_size(const struct sim_gpu_model *model, uint32_t slices, uint32_t sm)
{
    bool is_wide = slices == 1 && sm > 0 && sm == mini_quarter_sm(model);
    return is_wide ? SIZE(MINI_QUARTER) : size_of_slices(model, slices);
}

const struct sim_ci_profile *sizes_find_compute(const struct sim_gpu_model *model,
                                                const struct sim_profile *profile, NvU32 size)
{
    for (uint32_t i = 0; i < profile->ci_count; i++)
        if (sizes_compute_size(model, profile->ci[i].slices, profile->ci[i].sm) == size)
            return &profile->ci[i];
    return NULL;
}

uint32_t sizes_slots(const struct sim_gpu_model *model, const struct sim_ci_profile *compute)
{
    static const uint32_t slots[SIZES_COUNT] = { 8, 4, 4, 2, 2, 1 };
    if (!mini_quarter_sm(model))
        return compute->slices;
    return slots[sizes_compute_size(model, compute->slices, compute->sm)];
}
