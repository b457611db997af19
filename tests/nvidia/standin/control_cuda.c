/*
 * The requests without which cuInit fails: the layout of the SMs, and the copy engines. The answers
 * are only consistent with each other and with the model's SM count. They suffice to list devices,
 * but not to create a context.
 */
#include "base/macros.h"

#include "control.h"

enum { SM_PER_TPC = 2, WHOLE_GPU_GPCS = 7, GPCS_MAX = 8, TPCS_PER_GPC_MAX = 16, COPY_ENGINES = 3 };

/* SMs come in pairs (TPCs), which fill one cluster (GPC) after the other. */
struct cores {
    uint32_t gpcs, tpcs, tpcs_per_gpc;
};

static struct cores cores_of(const struct request *r)
{
    const struct sim_gpu_model *model = gpus_model(r->gpu);
    struct scope scope = objects_scope(r->object);
    struct cores cores = { WHOLE_GPU_GPCS, model->sm / SM_PER_TPC };
    if (scope.ci != SIM_NO_INSTANCE) {
        const struct sim_gi *gi = &gpus_at(r->gpu)->gi[scope.gi];
        const struct sim_ci_profile *compute =
            &model->profiles[gi->profile].ci[gi->ci[scope.ci].profile];
        cores = (struct cores){ compute->slices, compute->sm / SM_PER_TPC };
    }
    cores.tpcs_per_gpc = (cores.tpcs + cores.gpcs - 1) / cores.gpcs;
    return cores;
}

static NvU32 graphics_property(const struct request *r, NvU32 index)
{
    const struct sim_gpu_model *model = gpus_model(r->gpu);
    const NV2080_CTRL_GR_INFO known[] = {
        { NV2080_CTRL_GR_INFO_INDEX_SM_VERSION, model->cc_major << 8 | model->cc_minor },
        { NV2080_CTRL_GR_INFO_INDEX_SHADER_PIPE_COUNT, GPCS_MAX },
        { NV2080_CTRL_GR_INFO_INDEX_SHADER_PIPE_SUB_COUNT, cores_of(r).tpcs },
        { NV2080_CTRL_GR_INFO_INDEX_LITTER_NUM_GPCS, GPCS_MAX },
        { NV2080_CTRL_GR_INFO_INDEX_LITTER_NUM_TPC_PER_GPC, TPCS_PER_GPC_MAX },
        { NV2080_CTRL_GR_INFO_INDEX_FAMILY_MAX_TPC_PER_GPC, TPCS_PER_GPC_MAX },
        { NV2080_CTRL_GR_INFO_INDEX_LITTER_NUM_SM_PER_TPC, SM_PER_TPC },
        { NV2080_CTRL_GR_INFO_INDEX_MAX_WARPS_PER_SM, 64 },
        { NV2080_CTRL_GR_INFO_INDEX_MAX_THREADS_PER_WARP, 32 },
        { NV2080_CTRL_GR_INFO_INDEX_MAX_SUBCONTEXT_COUNT, 64 },
    };
    for (size_t i = 0; i < ARRAY_LEN(known); i++)
        if (known[i].index == index)
            return known[i].data;
    return 1; /* some are divisors */
}

static NV_STATUS get_graphics_properties(const struct request *r)
{
    const NV2080_CTRL_GR_GET_INFO_PARAMS *p = r->parameters;
    NV2080_CTRL_GR_INFO *list = p->grInfoList;
    for (NvU32 i = 0; i < p->grInfoListSize; i++)
        list[i].data = graphics_property(r, list[i].index);
    return NV_OK;
}

static NV_STATUS get_sm_order(const struct request *r)
{
    NV2080_CTRL_GR_GET_GLOBAL_SM_ORDER_PARAMS *p = r->parameters;
    struct cores cores = cores_of(r);
    p->numTpc = (NvU16)cores.tpcs;
    p->numSm = (NvU16)(cores.tpcs * SM_PER_TPC);
    for (uint32_t sm = 0; sm < p->numSm; sm++) {
        uint32_t tpc = sm / SM_PER_TPC;
        p->globalSmId[sm].gpcId = p->globalSmId[sm].virtualGpcId =
            (NvU16)(tpc / cores.tpcs_per_gpc);
        p->globalSmId[sm].localTpcId = (NvU16)(tpc % cores.tpcs_per_gpc);
        p->globalSmId[sm].globalTpcId = (NvU16)tpc;
        p->globalSmId[sm].localSmId = sm % SM_PER_TPC;
    }
    return NV_OK;
}

static NV_STATUS get_gpc_mask(const struct request *r)
{
    NV2080_CTRL_GR_GET_GPC_MASK_PARAMS *p = r->parameters;
    p->gpcMask = NVBIT(cores_of(r).gpcs) - 1;
    return NV_OK;
}

static NV_STATUS get_tpc_mask(const struct request *r)
{
    NV2080_CTRL_GR_GET_TPC_MASK_PARAMS *p = r->parameters;
    struct cores cores = cores_of(r);
    p->tpcMask = 0;
    for (uint32_t tpc = 0; tpc < cores.tpcs; tpc++)
        if (tpc / cores.tpcs_per_gpc == p->gpcId)
            p->tpcMask |= NVBIT(tpc % cores.tpcs_per_gpc);
    return NV_OK;
}

static NV_STATUS get_engines(const struct request *r)
{
    NV2080_CTRL_GPU_GET_ENGINES_V2_PARAMS *p = r->parameters;
    p->engineCount = 0;
    p->engineList[p->engineCount++] = NV2080_ENGINE_TYPE_GRAPHICS;
    for (NvU32 i = 0; i < COPY_ENGINES; i++)
        p->engineList[p->engineCount++] = NV2080_ENGINE_TYPE_COPY0 + i;
    return NV_OK;
}

/* A capability's macro is "byte:mask". */
#define CAPABILITY_MASK(name) (0 ? NV2080_CTRL_CE_CAPS_CE_##name)

static NV_STATUS get_copy_capabilities(const struct request *r)
{
    NV2080_CTRL_CE_GET_ALL_CAPS_PARAMS *p = r->parameters;
    p->present = NVBIT(COPY_ENGINES) - 1;
    for (size_t i = 0; i < COPY_ENGINES; i++)
        p->capsTbl[i][0] =
            CAPABILITY_MASK(SYSMEM) | CAPABILITY_MASK(SYSMEM_READ) | CAPABILITY_MASK(SYSMEM_WRITE);
    p->capsTbl[0][0] |= CAPABILITY_MASK(GRCE);
    return NV_OK;
}

const struct control cuda_controls[] = {
    CONTROL(NV2080, GR_GET_INFO, get_graphics_properties),
    CONTROL(NV2080, GR_GET_GLOBAL_SM_ORDER, get_sm_order),
    CONTROL(NV2080, GR_GET_GPC_MASK, get_gpc_mask),
    CONTROL(NV2080, GR_GET_TPC_MASK, get_tpc_mask),
    CONTROL(NV2080, GPU_GET_ENGINES_V2, get_engines),
    CONTROL(NV2080, CE_GET_ALL_CAPS, get_copy_capabilities),
    { 0 },
};
