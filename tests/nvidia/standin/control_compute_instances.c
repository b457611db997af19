/*
 * Requests to a subscription, for compute instances, which the module calls execution partitions
 * (gpu_instance_subscription.c). The firmware decides at which slots each size may start.
 */
#include <errno.h>

#include "sim/gpu_process_registry.h"
#include "sim/mig_placement.h"

#include "control.h"
#include "sizes.h"
#include "usage.h"

#define SHARED(engine) NVC637_CTRL_EXEC_PARTITIONS_SHARED_FLAG_##engine
#define ALL_ENGINES_SHARED                                                                         \
    (SHARED(CE) | SHARED(NVDEC) | SHARED(NVENC) | SHARED(OFA) | SHARED(NVJPG))

static const struct sim_gi *instance_of(const struct request *r)
{
    return &gpus_at(r->gpu)->gi[r->object->gi];
}

static const struct sim_profile *profile_of(const struct request *r)
{
    return &gpus_model(r->gpu)->profiles[instance_of(r)->profile];
}

static NVC637_CTRL_EXEC_PARTITION_PARTITION_SPAN
slots_of(const struct request *r, const struct sim_ci_profile *compute, uint32_t start)
{
    uint32_t slots = sizes_slots(gpus_model(r->gpu), compute);
    return (NVC637_CTRL_EXEC_PARTITION_PARTITION_SPAN){ .lo = start, .hi = start + slots - 1 };
}

/* kmigmgrIsCTSIdAvailable */
static bool is_free(const struct request *r, NVC637_CTRL_EXEC_PARTITION_PARTITION_SPAN wanted)
{
    for (uint32_t id = 0; id < SIM_CI_MAX; id++) {
        const struct sim_ci *ci = &instance_of(r)->ci[id];
        if (!ci->used)
            continue;
        NVC637_CTRL_EXEC_PARTITION_PARTITION_SPAN taken =
            slots_of(r, &profile_of(r)->ci[ci->profile], ci->span.start);
        if (taken.lo <= wanted.hi && wanted.lo <= taken.hi)
            return false;
    }
    return true;
}

static NVC637_CTRL_EXEC_PARTITIONS_GET_PROFILE_CAPACITY_PARAMS capacity_of(const struct request *r,
                                                                           NvU32 size)
{
    NVC637_CTRL_EXEC_PARTITIONS_GET_PROFILE_CAPACITY_PARAMS room = { .computeSize = size };
    const struct sim_ci_profile *compute =
        sizes_find_compute(gpus_model(r->gpu), profile_of(r), size);
    struct sim_span spans[SIM_CI_MAX];
    uint32_t count = compute ? mig_ci_placements(profile_of(r), compute, spans) : 0;
    for (uint32_t i = 0; i < count; i++) {
        room.totalSpans[i] = slots_of(r, compute, spans[i].start);
        if (is_free(r, room.totalSpans[i]))
            room.availableSpans[room.availableSpansCount++] = room.totalSpans[i];
    }
    room.totalProfileCount = room.totalSpansCount = count;
    room.profileCount = room.availableSpansCount;
    return room;
}

/* gisubscriptionCtrlCmdExecPartitionsGetProfileCapacity */
static NV_STATUS get_capacity(const struct request *r)
{
    NVC637_CTRL_EXEC_PARTITIONS_GET_PROFILE_CAPACITY_PARAMS *p = r->parameters;
    if (p->computeSize >= SIZES_COUNT)
        return NV_ERR_INVALID_ARGUMENT;
    *p = capacity_of(r, p->computeSize);
    return NV_OK;
}

/* kmigmgrCreateComputeInstances_VF */
static uint32_t requested_start(const NVC637_CTRL_EXEC_PARTITIONS_CREATE_PARAMS *p)
{
    const NVC637_CTRL_EXEC_PARTITIONS_INFO *info = &p->execPartInfo[0];
    if (!FLD_TEST_DRF(C637, _CTRL_DMA_EXEC_PARTITIONS_CREATE_REQUEST, _AT_SPAN, _TRUE, p->flags))
        return MIG_ANYWHERE;
    return info->spanStart ? info->spanStart : info->veidStartOffset / VEIDS_PER_SLICE;
}

static NV_STATUS create_at(const struct request *r, const struct sim_ci_profile *compute,
                           uint32_t start, NvU32 *ret_id)
{
    struct machine_edit edit = MACHINE_EDIT_INIT;
    int rc = gpus_begin_change(&edit, r->gpu);
    if (rc == 0 && sim_create_fails(&edit.state->gpus[r->gpu]))
        rc = -ENOSPC;
    if (rc == 0)
        rc = mig_ci_create(edit.state, machine_gpu_models(gpus_machine()), r->gpu, r->object->gi,
                           compute->id, start, ret_id);
    return gpus_end_change(&edit, rc);
}

/* gisubscriptionCtrlCmdExecPartitionsCreate. The libraries create one at a time. */
static NV_STATUS create(const struct request *r)
{
    NVC637_CTRL_EXEC_PARTITIONS_CREATE_PARAMS *p = r->parameters;
    const struct sim_gpu_model *model = gpus_model(r->gpu);
    if (!objects_may_configure(r->object))
        return NV_ERR_INSUFFICIENT_PERMISSIONS;
    NvU32 size = sizes_compute_size(model, p->execPartInfo[0].gpcCount, p->execPartInfo[0].smCount);
    const struct sim_ci_profile *compute = sizes_find_compute(model, profile_of(r), size);
    NVC637_CTRL_EXEC_PARTITIONS_GET_PROFILE_CAPACITY_PARAMS room = capacity_of(r, size);
    uint32_t start = requested_start(p);
    if (compute && start != MIG_ANYWHERE && !is_free(r, slots_of(r, compute, start)))
        return NV_ERR_STATE_IN_USE;
    if (!compute || room.profileCount < p->execPartCount)
        return NV_ERR_INSUFFICIENT_RESOURCES;
    if (p->bQuery)
        return NV_OK;
    if (p->execPartCount != 1)
        return NV_ERR_NOT_SUPPORTED;
    if (start == MIG_ANYWHERE)
        start = (uint32_t)room.availableSpans[0].lo;
    return create_at(r, compute, start, &p->execPartId[0]);
}

/* kmigmgrDeleteComputeInstance: any subscription blocks it, also that of a query. */
static NV_STATUS destroy(const struct request *r)
{
    const NVC637_CTRL_EXEC_PARTITIONS_DELETE_PARAMS *p = r->parameters;
    uint32_t gi = r->object->gi, ci = p->execPartId[0];
    if (!objects_may_configure(r->object))
        return NV_ERR_INSUFFICIENT_PERMISSIONS;
    if (p->execPartCount != 1 || ci >= SIM_CI_MAX)
        return NV_ERR_INVALID_ARGUMENT;
    struct machine_edit edit = MACHINE_EDIT_INIT;
    int rc = gpus_begin_change(&edit, r->gpu);
    int exclusion = usage_exclude(usage_of_instance(r->gpu, gi, ci));
    if (rc == 0)
        rc = mig_ci_destroy(edit.state, r->gpu, gi, ci,
                            exclusion < 0 || sim_ci_busy(gpus_machine(), r->gpu, gi, ci));
    NV_STATUS status = gpus_end_change(&edit, rc);
    usage_release(exclusion);
    return status;
}

static NVC637_CTRL_EXEC_PARTITIONS_INFO describe(const struct request *r, const struct sim_ci *ci)
{
    const struct sim_engines *engines = &profile_of(r)->engines;
    const struct sim_ci_profile *compute = &profile_of(r)->ci[ci->profile];
    NvU32 size = sizes_compute_size(gpus_model(r->gpu), compute->slices, compute->sm);
    const struct sim_profile *example = sizes_example(gpus_model(r->gpu), size);
    return (NVC637_CTRL_EXEC_PARTITIONS_INFO){
        .gpcCount = compute->slices,
        .veidCount = compute->slices * VEIDS_PER_SLICE,
        .ceCount = engines->copy,
        .nvEncCount = engines->encoder,
        .nvDecCount = engines->decoder,
        .nvJpgCount = engines->jpeg,
        .ofaCount = engines->ofa,
        .sharedEngFlag = ALL_ENGINES_SHARED,
        .veidStartOffset = ci->span.start * VEIDS_PER_SLICE,
        .smCount = example ? example->sm : compute->sm,
        .spanStart = ci->span.start,
        .computeSize = size,
    };
}

/* gisubscriptionCtrlCmdExecPartitionsGet: all of them, or a user's subscribed one. */
static NV_STATUS get_instances(const struct request *r)
{
    NVC637_CTRL_EXEC_PARTITIONS_GET_PARAMS *p = r->parameters;
    bool sees_all = objects_may_configure(r->object);
    uint32_t own = objects_scope(r->object).ci;
    if (!sees_all && own == SIM_NO_INSTANCE)
        return NV_ERR_INSUFFICIENT_PERMISSIONS;
    p->execPartCount = 0;
    for (uint32_t id = 0; id < SIM_CI_MAX; id++) {
        const struct sim_ci *ci = &instance_of(r)->ci[id];
        if (!ci->used || (!sees_all && id != own))
            continue;
        p->execPartId[p->execPartCount] = id;
        p->execPartInfo[p->execPartCount++] = describe(r, ci);
    }
    return NV_OK;
}

/* gisubscriptionCtrlCmdExecPartitionsGetActiveIds */
static NV_STATUS get_ids(const struct request *r)
{
    NVC637_CTRL_EXEC_PARTITIONS_GET_ACTIVE_IDS_PARAMS *p = r->parameters;
    p->execPartCount = 0;
    for (uint32_t id = 0; id < SIM_CI_MAX; id++) {
        char uuid[48];
        if (!instance_of(r)->ci[id].used)
            continue;
        sim_mig_uuid(gpus_at(r->gpu), r->object->gi, id, uuid);
        text_fit(p->execPartUuid[p->execPartCount].str, sizeof p->execPartUuid[0].str, uuid);
        p->execPartId[p->execPartCount++] = id;
    }
    return NV_OK;
}

/* cisubscriptionCtrlCmdGetUuid */
static NV_STATUS get_uuid(const struct request *r)
{
    NVC638_CTRL_GET_UUID_PARAMS *p = r->parameters;
    char uuid[48];
    sim_mig_uuid(gpus_at(r->gpu), r->object->gi, r->object->ci, uuid);
    text_fit(p->uuidStr, sizeof p->uuidStr, uuid);
    gpus_parse_uuid(uuid, p->uuid);
    return NV_OK;
}

const struct control compute_instance_controls[] = {
    CONTROL(NVC637, EXEC_PARTITIONS_GET_PROFILE_CAPACITY, get_capacity),
    CONTROL(NVC637, EXEC_PARTITIONS_CREATE, create),
    CONTROL(NVC637, EXEC_PARTITIONS_DELETE, destroy),
    CONTROL(NVC637, EXEC_PARTITIONS_GET, get_instances),
    { NVC637_CTRL_EXEC_PARTITIONS_GET_ACTIVE_IDS,
      sizeof(NVC637_CTRL_EXEC_PARTITIONS_GET_ACTIVE_IDS_PARAMS), get_ids },
    CONTROL(NVC638, GET_UUID, get_uuid),
    { 0 },
};
