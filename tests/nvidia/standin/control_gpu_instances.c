/*
 * Requests for the MIG mode and for GPU instances, which the module calls partitions
 * (kernel_mig_manager.c). The firmware decides where an instance fits.
 */
#include <errno.h>

#include "base/macros.h"
#include "sim/gpu_process_registry.h"
#include "sim/mig_placement.h"

#include "control.h"
#include "sizes.h"
#include "usage.h"

static bool supports_mig(uint32_t gpu)
{
    return gpus_model(gpu)->mig_enable != SIM_MIG_NONE;
}

/* The firmware decides when it refuses. Where a reset is needed, the library makes it (pci.h). */
static int change_mode(struct sim_state *st, uint32_t gpu, bool on)
{
    struct sim_gpu *c = &st->gpus[gpu];
    bool was_pending = c->mig_pending;
    if (gpus_model(gpu)->mig_enable == SIM_MIG_GPU_RESET && sim_gpu_instances(c) == 0) {
        c->mig_pending = on;
        return 0;
    }
    int rc = sim_gpu_set_mig(st, machine_gpu_models(gpus_machine()), gpu, on,
                             sim_gpu_busy(gpus_machine(), gpu));
    if (rc == -EBUSY)
        c->mig_pending = was_pending;
    return rc == -EINPROGRESS ? 0 : rc;
}

/* subdeviceCtrlCmdGpuSetPartitioningMode */
static NV_STATUS set_mode(const struct request *r)
{
    const NV2080_CTRL_GPU_SET_PARTITIONING_MODE_PARAMS *p = r->parameters;
    bool on = !FLD_TEST_DRF(2080, _CTRL_GPU_SET_PARTITIONING_MODE, _REPARTITIONING, _LEGACY,
                            p->partitioningMode);
    if (gpus_model(r->gpu)->mig_enable == SIM_MIG_IMMEDIATE && gpus_at(r->gpu)->mig_current != on)
        machine_sleep(gpus_state()->host.mig_switch_s * 1000U);
    struct machine_edit edit = MACHINE_EDIT_INIT;
    int rc = gpus_begin_change(&edit, r->gpu);
    if (rc == 0)
        rc = change_mode(edit.state, r->gpu, on);
    return gpus_end_change(&edit, rc);
}

/* kmigmgrDescribeGPUInstances */
static NV_STATUS describe_profiles(const struct request *r)
{
    NV2080_CTRL_GPU_DESCRIBE_PARTITIONS_PARAMS *p = r->parameters;
    const struct sim_gpu_model *model = gpus_model(r->gpu);
    if (!supports_mig(r->gpu) || model->profile_count > ARRAY_LEN(p->partitionDescs))
        return NV_ERR_NOT_SUPPORTED;
    p->descCount = model->profile_count;
    for (uint32_t i = 0; i < model->profile_count; i++) {
        const struct sim_profile *profile = &model->profiles[i];
        p->partitionDescs[i] = (NV2080_CTRL_GPU_DESCRIBE_PARTITIONS_INFO){
            .partitionFlag = sizes_flag(model, profile),
            .grCount = profile->slices,
            .gpcCount = profile->slices,
            .virtualGpcCount = profile->slices,
            .veidCount = profile->slices * VEIDS_PER_SLICE,
            .smCount = profile->sm,
            .ceCount = profile->engines.copy,
            .nvEncCount = profile->engines.encoder,
            .nvDecCount = profile->engines.decoder,
            .nvJpgCount = profile->engines.jpeg,
            .nvOfaCount = profile->engines.ofa,
            .memorySize = (NvU64)profile->memory_mib << 20,
        };
    }
    return NV_OK;
}

static NV2080_CTRL_GPU_PARTITION_SPAN range_of(struct sim_span span)
{
    return (NV2080_CTRL_GPU_PARTITION_SPAN){ .lo = span.start, .hi = span.start + span.size - 1 };
}

static bool is_free(const struct sim_gpu *c, NV2080_CTRL_GPU_PARTITION_SPAN range)
{
    for (uint32_t gi = 0; gi < SIM_GI_MAX; gi++) {
        NV2080_CTRL_GPU_PARTITION_SPAN taken = range_of(c->gi[gi].span);
        if (c->gi[gi].used && taken.lo <= range.hi && range.lo <= taken.hi)
            return false;
    }
    return true;
}

/* subdeviceCtrlCmdGpuGetPartitionCapacity */
static NV_STATUS get_capacity(const struct request *r)
{
    NV2080_CTRL_GPU_GET_PARTITION_CAPACITY_PARAMS *p = r->parameters;
    const struct sim_gpu_model *model = gpus_model(r->gpu);
    const struct sim_gpu *c = gpus_at(r->gpu);
    if (!supports_mig(r->gpu))
        return NV_ERR_NOT_SUPPORTED;
    if (!p->bStaticInfo && !objects_may_configure(r->object))
        return NV_ERR_INSUFFICIENT_PERMISSIONS;
    const struct sim_profile *profile = sizes_find_flag(model, p->partitionFlag);
    p->partitionCount = p->totalPartitionCount = p->availableSpansCount = p->totalSpansCount = 0;
    if (!profile)
        return NV_OK;
    p->totalPartitionCount = profile->max_instances;
    p->partitionCount = mig_gi_remaining(model, c, profile, sim_branch(gpus_state()));
    for (uint32_t i = 0; i < profile->placement_count && i < ARRAY_LEN(p->totalSpans); i++) {
        NV2080_CTRL_GPU_PARTITION_SPAN range = range_of(profile->placements[i]);
        p->totalSpans[p->totalSpansCount++] = range;
        if (is_free(c, range))
            p->availableSpans[p->availableSpansCount++] = range;
    }
    return NV_OK;
}

/* subdeviceCtrlCmdGpuGetActivePartitionIds: anybody may list them. */
static NV_STATUS get_ids(const struct request *r)
{
    NV2080_CTRL_GPU_GET_ACTIVE_PARTITION_IDS_PARAMS *p = r->parameters;
    p->partitionCount = 0;
    if (!gpus_at(r->gpu)->mig_current)
        return NV_ERR_NOT_SUPPORTED;
    p->swizzId[p->partitionCount++] = NVC637_DEVICE_LEVEL_SWIZZID;
    for (uint32_t gi = 0; gi < SIM_GI_MAX; gi++)
        if (gpus_at(r->gpu)->gi[gi].used)
            p->swizzId[p->partitionCount++] = gi;
    return NV_OK;
}

static NV2080_CTRL_GPU_GET_PARTITION_INFO describe_instance(uint32_t gpu, uint32_t id)
{
    const struct sim_gi *gi = &gpus_at(gpu)->gi[id];
    const struct sim_profile *profile = &gpus_model(gpu)->profiles[gi->profile];
    NV2080_CTRL_GPU_GET_PARTITION_INFO info = {
        .swizzId = id,
        .partitionFlag = sizes_flag(gpus_model(gpu), profile),
        .grEngCount = profile->slices,
        .gpcCount = profile->slices,
        .virtualGpcCount = profile->slices,
        .veidCount = profile->slices * VEIDS_PER_SLICE,
        .smCount = profile->sm,
        .ceCount = profile->engines.copy,
        .nvEncCount = profile->engines.encoder,
        .nvDecCount = profile->engines.decoder,
        .nvJpgCount = profile->engines.jpeg,
        .nvOfaCount = profile->engines.ofa,
        .memSize = (NvU64)profile->memory_mib << 20,
        .span = range_of(gi->span),
        .bValid = NV_TRUE,
    };
    for (uint32_t ci = 0; ci < SIM_CI_MAX; ci++) {
        uint32_t slices = gi->ci[ci].used ? profile->ci[gi->ci[ci].profile].slices : 0;
        info.gpcsPerGr[ci] = info.virtualGpcsPerGr[ci] = slices;
        info.veidsPerGr[ci] = slices * VEIDS_PER_SLICE;
    }
    return info;
}

/* subdeviceCtrlCmdGpuGetPartitions: with MIG off, it succeeds before it checks the caller. */
static NV_STATUS get_instances(const struct request *r)
{
    NV2080_CTRL_GPU_GET_PARTITIONS_PARAMS *p = r->parameters;
    const struct sim_gpu *c = gpus_at(r->gpu);
    if (!supports_mig(r->gpu))
        return NV_ERR_NOT_SUPPORTED;
    p->validPartitionCount = 0;
    if (sim_gpu_instances(c) == 0)
        return NV_OK;
    if (p->bGetAllPartitionInfo && !objects_may_configure(r->object))
        return NV_ERR_INSUFFICIENT_PERMISSIONS;
    uint32_t own = objects_scope(r->object).gi;
    for (uint32_t gi = 0; gi < SIM_GI_MAX; gi++)
        if (c->gi[gi].used && (p->bGetAllPartitionInfo || gi == own))
            p->queryPartitionInfo[p->validPartitionCount++] = describe_instance(r->gpu, gi);
    return NV_OK;
}

static NV_STATUS create(uint32_t gpu, NV2080_CTRL_GPU_SET_PARTITION_INFO *entry)
{
    const struct sim_profile *profile = sizes_find_flag(gpus_model(gpu), entry->partitionFlag);
    if (!profile)
        return NV_ERR_NOT_SUPPORTED;
    bool is_placed =
        FLD_TEST_DRF(2080, _CTRL_GPU_PARTITION_FLAG, _PLACE_AT_SPAN, _ENABLE, entry->partitionFlag);
    struct machine_edit edit = MACHINE_EDIT_INIT;
    int rc = gpus_begin_change(&edit, gpu);
    if (rc == 0 && sim_create_fails(&edit.state->gpus[gpu]))
        rc = -ENOSPC;
    if (rc == 0)
        rc = mig_gi_create(edit.state, machine_gpu_models(gpus_machine()), gpu, profile->id,
                           is_placed ? (uint32_t)entry->placement.lo : MIG_ANYWHERE,
                           &entry->swizzId);
    return gpus_end_change(&edit, rc);
}

/* kmigmgrIsGPUInstanceReadyToBeDestroyed: any subscription blocks it, also that of a query. */
static NV_STATUS destroy(uint32_t gpu, uint32_t gi)
{
    if (gi >= SIM_GI_MAX)
        return NV_ERR_INVALID_ARGUMENT;
    struct machine_edit edit = MACHINE_EDIT_INIT;
    int rc = gpus_begin_change(&edit, gpu);
    int exclusion = usage_exclude(usage_of_instance(gpu, gi, SIM_NO_INSTANCE));
    if (rc == 0)
        rc = mig_gi_destroy(edit.state, gpu, gi,
                            exclusion < 0 || sim_gi_busy(gpus_machine(), gpu, gi));
    NV_STATUS status = gpus_end_change(&edit, rc);
    usage_release(exclusion);
    return status;
}

/* subdeviceCtrlCmdGpuSetPartitions. The libraries send one entry at a time. */
static NV_STATUS set_instances(const struct request *r)
{
    NV2080_CTRL_GPU_SET_PARTITIONS_PARAMS *p = r->parameters;
    if (!objects_may_configure(r->object))
        return NV_ERR_INSUFFICIENT_PERMISSIONS;
    if (!gpus_at(r->gpu)->mig_current || p->partitionCount != 1)
        return NV_ERR_NOT_SUPPORTED;
    NV2080_CTRL_GPU_SET_PARTITION_INFO *entry = &p->partitionInfo[0];
    return entry->bValid ? create(r->gpu, entry) : destroy(r->gpu, entry->swizzId);
}

/* subdeviceCtrlCmdGpuGetComputeProfiles: those with no more SMs than the subscribed instance. */
static NV_STATUS get_compute_profiles(const struct request *r)
{
    NV2080_CTRL_GPU_GET_COMPUTE_PROFILES_PARAMS *p = r->parameters;
    const struct sim_gpu_model *model = gpus_model(r->gpu);
    const struct sim_gpu *c = gpus_at(r->gpu);
    if (!c->mig_current)
        return NV_ERR_INVALID_STATE;
    uint32_t gi = objects_scope(r->object).gi;
    uint32_t most_sm = gi == SIM_NO_INSTANCE ? UINT32_MAX : model->profiles[c->gi[gi].profile].sm;
    p->profileCount = 0;
    for (NvU32 size = SIZES_COUNT; size-- > 0;) {
        const struct sim_profile *example = sizes_example(model, size);
        if (example && example->sm <= most_sm)
            p->profiles[p->profileCount++] = (NV2080_CTRL_GPU_COMPUTE_PROFILE){
                .computeSize = (NvU8)size,
                .gpcCount = example->slices,
                .veidCount = example->slices * VEIDS_PER_SLICE,
                .smCount = example->sm,
            };
    }
    return NV_OK;
}

const struct control gpu_instance_controls[] = {
    CONTROL(NV2080, GPU_SET_PARTITIONING_MODE, set_mode),
    CONTROL(NV2080, GPU_DESCRIBE_PARTITIONS, describe_profiles),
    CONTROL(NV2080, GPU_GET_PARTITION_CAPACITY, get_capacity),
    CONTROL(NV2080, GPU_GET_ACTIVE_PARTITION_IDS, get_ids),
    CONTROL(NV2080, GPU_GET_PARTITIONS, get_instances),
    CONTROL(NV2080, GPU_SET_PARTITIONS, set_instances),
    CONTROL(NV2080, GPU_GET_COMPUTE_PROFILES, get_compute_profiles),
    { 0 },
};
