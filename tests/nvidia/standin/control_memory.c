/*
 * Requests for memory and processes (kern_mem_sys_ctrl.c, subdevice_ctrl_gpu_kernel.c). The
 * processes are those that the simulated libcuda has registered.
 */
#include "base/cleanup.h"
#include "base/macros.h"
#include "sim/gpu_process_registry.h"

#include "control.h"

#define BAR1_KIB (1U << 20)

/* The low byte of an engine's class is the same in every generation. */
enum { CLASS_FAMILY = 0xff, COMPUTE_FAMILY = 0xc0, GRAPHICS_FAMILY = 0x97 };

/* What a request may see: the processes of the machine, and the instances to look in. */
struct view {
    bool permitted;
    uint32_t gpu;
    struct scope scope;
    struct sim_proc *procs;
    uint32_t count;
};

static void view_done(struct view *v)
{
    free(v->procs);
}

/* On a GPU with instances, a monitor sees everything, and others only their subscription. */
static struct view view_of(const struct request *r)
{
    struct view v = { true, r->gpu, { SIM_NO_INSTANCE, SIM_NO_INSTANCE } };
    if (sim_gpu_instances(gpus_at(r->gpu)) > 0 && !objects_has_monitor_session(r->object)) {
        v.scope = objects_scope(r->object);
        v.permitted = v.scope.gi != SIM_NO_INSTANCE;
    }
    (void)sim_procs_read(gpus_machine(), &v.procs, &v.count, NULL); /* or there are none */
    return v;
}

static uint64_t used_bytes(const struct view *v)
{
    return sim_memory_used(v->procs, v->count, v->gpu, v->scope.gi) +
           sim_managed_bytes(v->procs, v->count, v->gpu, v->scope.gi) +
           ((uint64_t)gpus_at(v->gpu)->leak_mib << 20);
}

static NvU32 memory_kib(const struct view *v, NvU32 index)
{
    const struct sim_gpu_model *model = gpus_model(v->gpu);
    uint64_t usable = sim_memory_usable(model, gpus_at(v->gpu), v->scope.gi);
    uint64_t used = used_bytes(v);
    switch (index) {
    case NV2080_CTRL_FB_INFO_INDEX_RAM_SIZE:
    case NV2080_CTRL_FB_INFO_INDEX_TOTAL_RAM_SIZE:
    case NV2080_CTRL_FB_INFO_INDEX_USABLE_RAM_SIZE:
        return v->scope.gi == SIM_NO_INSTANCE ? model->memory_mib << 10 : (NvU32)(usable >> 10);
    case NV2080_CTRL_FB_INFO_INDEX_HEAP_SIZE:
        return (NvU32)(usable >> 10);
    case NV2080_CTRL_FB_INFO_INDEX_HEAP_FREE:
        return used < usable ? (NvU32)((usable - used) >> 10) : 0;
    case NV2080_CTRL_FB_INFO_INDEX_BAR1_SIZE:
    case NV2080_CTRL_FB_INFO_INDEX_BAR1_AVAIL_SIZE:
        return BAR1_KIB;
    default:
        return 0;
    }
}

/* Anybody may read the total size, from which the library makes the names of profiles. */
static bool is_public(NvU32 index)
{
    return index == NV2080_CTRL_FB_INFO_INDEX_RAM_SIZE ||
           index == NV2080_CTRL_FB_INFO_INDEX_TOTAL_RAM_SIZE;
}

/* _kmemsysGetFbInfos */
static NV_STATUS get_memory(const struct request *r)
{
    NV2080_CTRL_FB_GET_INFO_V2_PARAMS *p = r->parameters;
    AUTO(view) struct view v = view_of(r);
    if (p->fbInfoListSize > ARRAY_LEN(p->fbInfoList))
        return NV_ERR_INVALID_ARGUMENT;
    for (NvU32 i = 0; i < p->fbInfoListSize; i++) {
        if (!v.permitted && !is_public(p->fbInfoList[i].index))
            return NV_ERR_INSUFFICIENT_PERMISSIONS;
        p->fbInfoList[i].data = memory_kib(&v, p->fbInfoList[i].index);
    }
    return NV_OK;
}

static bool is_visible(const struct view *v, const struct sim_use *use)
{
    if (use->gpu != v->gpu)
        return false;
    if (v->scope.gi != SIM_NO_INSTANCE && use->gi != v->scope.gi)
        return false;
    return v->scope.ci == SIM_NO_INSTANCE || use->ci == v->scope.ci;
}

static bool has_object_of(const struct sim_use *use, NvU32 class)
{
    if (class == NV20_SUBDEVICE_0)
        return true;
    if (class == MPS_COMPUTE)
        return use->kind == SIM_USE_MPS;
    if ((class & CLASS_FAMILY) == GRAPHICS_FAMILY)
        return use->kind == SIM_USE_GRAPHICS || use->kind == SIM_USE_COMPUTE_GRAPHICS;
    return (class & CLASS_FAMILY) == COMPUTE_FAMILY && use->kind != SIM_USE_GRAPHICS;
}

static const struct sim_use *find_use(const struct view *v, const struct sim_proc *proc,
                                      NvU32 class)
{
    for (uint32_t i = 0; i < proc->use_count; i++)
        if (is_visible(v, &proc->uses[i]) && has_object_of(&proc->uses[i], class))
            return &proc->uses[i];
    return NULL;
}

static NvU32 reported_pid(const struct view *v, const struct sim_proc *proc)
{
    return sim_reported_pid(gpus_at(v->gpu), (uint32_t)proc->pid);
}

/* subdeviceCtrlCmdGpuGetPids */
static NV_STATUS get_pids(const struct request *r)
{
    NV2080_CTRL_GPU_GET_PIDS_PARAMS *p = r->parameters;
    AUTO(view) struct view v = view_of(r);
    if (!v.permitted)
        return NV_ERR_INSUFFICIENT_PERMISSIONS;
    p->pidTblCount = 0;
    for (uint32_t i = 0; i < v.count && p->pidTblCount < ARRAY_LEN(p->pidTbl); i++)
        if (p->idType == NV2080_CTRL_GPU_GET_PIDS_ID_TYPE_CLASS && find_use(&v, &v.procs[i], p->id))
            p->pidTbl[p->pidTblCount++] = reported_pid(&v, &v.procs[i]);
    return NV_OK;
}

static void describe_process(const struct view *v, NV2080_CTRL_GPU_PID_INFO *info)
{
    *info = (NV2080_CTRL_GPU_PID_INFO){ .pid = info->pid, .index = info->index };
    info->smcSubscription.gpuInstanceId = SIM_NO_INSTANCE;
    info->smcSubscription.computeInstanceId = SIM_NO_INSTANCE;
    for (uint32_t i = 0; i < v->count; i++) {
        const struct sim_use *use = find_use(v, &v->procs[i], NV20_SUBDEVICE_0);
        if (!use || reported_pid(v, &v->procs[i]) != info->pid)
            continue;
        info->data.vidMemUsage.memPrivate += use->memory_bytes;
        info->smcSubscription.gpuInstanceId = use->gi;
        info->smcSubscription.computeInstanceId = use->ci;
    }
}

/* subdeviceCtrlCmdGpuGetPidInfo */
static NV_STATUS get_pid_info(const struct request *r)
{
    NV2080_CTRL_GPU_GET_PID_INFO_PARAMS *p = r->parameters;
    AUTO(view) struct view v = view_of(r);
    if (p->pidInfoListCount == 0 || p->pidInfoListCount > ARRAY_LEN(p->pidInfoList))
        return NV_ERR_INVALID_ARGUMENT;
    if (!v.permitted)
        return NV_ERR_INSUFFICIENT_PERMISSIONS;
    for (NvU32 i = 0; i < p->pidInfoListCount; i++)
        describe_process(&v, &p->pidInfoList[i]);
    return NV_OK;
}

const struct control memory_controls[] = {
    CONTROL(NV2080, FB_GET_INFO_V2, get_memory),
    CONTROL(NV2080, GPU_GET_PIDS, get_pids),
    CONTROL(NV2080, GPU_GET_PID_INFO, get_pid_info),
    { 0 },
};
