/* Requests to a client: the driver's version, the list of GPUs, and draining (gpu_mgr.c). */
#include <string.h>

#include "base/macros.h"

#include "control.h"
#include "pci.h"
#include "usage.h"

#define VERSION_BYTES sizeof gpus_state()->driver_version

static NV_STATUS get_build_version(const struct request *r)
{
    NV0000_CTRL_SYSTEM_GET_BUILD_VERSION_PARAMS *p = r->parameters;
    char *texts[] = { p->pDriverVersionBuffer, p->pVersionBuffer, p->pTitleBuffer };
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        if (texts[i]) /* without buffers, the caller asks for their size */
            text_fit(texts[i], p->sizeOfStrings, gpus_state()->driver_version);
    p->sizeOfStrings = VERSION_BYTES;
    return NV_OK;
}

static NV_STATUS get_build_version_v2(const struct request *r)
{
    NV0000_CTRL_SYSTEM_GET_BUILD_VERSION_V2_PARAMS *p = r->parameters;
    text_fit(p->driverVersionBuffer, sizeof p->driverVersionBuffer, gpus_state()->driver_version);
    return NV_OK;
}

static NV_STATUS get_fabric_status(const struct request *r)
{
    NV0000_CTRL_SYSTEM_GET_FABRIC_STATUS_PARAMS *p = r->parameters;
    p->fabricStatus = NV0000_CTRL_GET_SYSTEM_FABRIC_STATUS_SKIP;
    return NV_OK;
}

static void list_ids(bool (*is_listed)(uint32_t gpu), NvU32 *ret_ids, size_t size)
{
    memset(ret_ids, 0xff, size); /* NV0000_CTRL_GPU_INVALID_ID */
    for (uint32_t gpu = 0; gpu < gpus_state()->gpu_count; gpu++)
        if (is_listed(gpu))
            *ret_ids++ = gpus_id(gpu);
}

static NV_STATUS get_probed_ids(const struct request *r)
{
    NV0000_CTRL_GPU_GET_PROBED_IDS_PARAMS *p = r->parameters;
    list_ids(gpus_is_bound, p->gpuIds, sizeof p->gpuIds);
    memset(p->excludedGpuIds, 0xff, sizeof p->excludedGpuIds);
    return NV_OK;
}

static NV_STATUS get_attached_ids(const struct request *r)
{
    NV0000_CTRL_GPU_GET_ATTACHED_IDS_PARAMS *p = r->parameters;
    list_ids(usage_gpu_is_attached, p->gpuIds, sizeof p->gpuIds);
    return NV_OK;
}

/* cliresCtrlCmdGpuAttachIds only checks the IDs: opening the node attaches a GPU. */
static NV_STATUS attach_ids(const struct request *r)
{
    const NV0000_CTRL_GPU_ATTACH_IDS_PARAMS *p = r->parameters;
    if (p->gpuIds[0] == NV0000_CTRL_GPU_ATTACH_ALL_PROBED_IDS)
        return NV_OK;
    for (size_t i = 0; i < ARRAY_LEN(p->gpuIds) && p->gpuIds[i] != NV0000_CTRL_GPU_INVALID_ID; i++)
        if (gpus_find_id(p->gpuIds[i]) == NO_GPU)
            return NV_ERR_INVALID_ARGUMENT;
    return NV_OK;
}

static NV_STATUS get_id_info_v2(const struct request *r)
{
    NV0000_CTRL_GPU_GET_ID_INFO_V2_PARAMS *p = r->parameters;
    uint32_t gpu = gpus_find_id(p->gpuId);
    if (gpu == NO_GPU || !usage_gpu_is_attached(gpu))
        return NV_ERR_INVALID_ARGUMENT;
    *p = (NV0000_CTRL_GPU_GET_ID_INFO_V2_PARAMS){
        .gpuId = p->gpuId,
        .gpuFlags = usage_gpu_has_clients(gpu) ? NV0000_CTRL_GPU_ID_INFO_IN_USE_TRUE : 0,
        .deviceInstance = gpu,
        .gpuInstance = gpu,
        .boardId = p->gpuId,
        .numaId = NV0000_CTRL_NO_NUMA_NODE,
    };
    return NV_OK;
}

static NV_STATUS get_id_info(const struct request *r)
{
    NV0000_CTRL_GPU_GET_ID_INFO_PARAMS *p = r->parameters;
    NV0000_CTRL_GPU_GET_ID_INFO_V2_PARAMS info = { .gpuId = p->gpuId };
    NV_STATUS status = get_id_info_v2(&(struct request){ .parameters = &info });
    p->gpuFlags = info.gpuFlags;
    p->deviceInstance = info.deviceInstance;
    p->subDeviceInstance = info.subDeviceInstance;
    p->gpuInstance = info.gpuInstance;
    p->boardId = info.boardId;
    p->numaId = info.numaId;
    return status;
}

static NV_STATUS get_pci_info(const struct request *r)
{
    NV0000_CTRL_GPU_GET_PCI_INFO_PARAMS *p = r->parameters;
    uint32_t gpu = gpus_find_id(p->gpuId);
    if (gpu == NO_GPU)
        return NV_ERR_INVALID_ARGUMENT;
    p->domain = gpus_at(gpu)->pci_domain;
    p->bus = (NvU16)gpus_at(gpu)->pci_bus;
    p->slot = (NvU16)gpus_at(gpu)->pci_device;
    return NV_OK;
}

static NV_STATUS get_uuid(const struct request *r)
{
    NV0000_CTRL_GPU_GET_UUID_FROM_GPU_ID_PARAMS *p = r->parameters;
    uint32_t gpu = gpus_find_id(p->gpuId);
    if (gpu == NO_GPU)
        return NV_ERR_OBJECT_NOT_FOUND;
    const char *uuid = gpus_at(gpu)->uuid;
    if (p->flags & NV0000_CTRL_CMD_GPU_GET_UUID_FROM_GPU_ID_FLAGS_FORMAT_BINARY) {
        gpus_parse_uuid(uuid, p->gpuUuid);
        p->uuidStrLen = NVC637_UUID_LEN;
    } else {
        text_fit((char *)p->gpuUuid, sizeof p->gpuUuid, uuid);
        p->uuidStrLen = (NvU32)strlen(uuid) + 1;
    }
    return NV_OK;
}

static NV_STATUS query_drain_state(const struct request *r)
{
    NV0000_CTRL_GPU_QUERY_DRAIN_STATE_PARAMS *p = r->parameters;
    uint32_t gpu = gpus_find_id(p->gpuId);
    if (gpu == NO_GPU)
        return NV_ERR_OBJECT_NOT_FOUND;
    p->drainState = pci_is_drained(gpu);
    p->flags = 0;
    return NV_OK;
}

/* gpumgrModifyGpuDrainState. The flags would remove the GPU from its bus. */
static NV_STATUS modify_drain_state(const struct request *r)
{
    const NV0000_CTRL_GPU_MODIFY_DRAIN_STATE_PARAMS *p = r->parameters;
    uint32_t gpu = gpus_find_id(p->gpuId);
    bool drain = p->newState == NV0000_CTRL_GPU_DRAIN_STATE_ENABLED;
    if (gpu == NO_GPU)
        return NV_ERR_INVALID_ARGUMENT;
    if (!gpus_caller_is_admin(gpu))
        return NV_ERR_INSUFFICIENT_PERMISSIONS;
    if (p->flags)
        return NV_ERR_NOT_SUPPORTED;
    if (drain && pci_is_drained(gpu))
        return NV_ERR_IN_USE;
    pci_set_drained(gpu, drain);
    return NV_OK;
}

static NV_STATUS get_handle_info(const struct request *r)
{
    NV0000_CTRL_CLIENT_GET_HANDLE_INFO_PARAMS *p = r->parameters;
    const struct object *o = objects_find(r->object->client, p->hObject);
    if (!o)
        return NV_ERR_OBJECT_NOT_FOUND;
    if (p->index == NV0000_CTRL_CMD_CLIENT_GET_HANDLE_INFO_INDEX_PARENT)
        p->data.hResult = o->parent ? o->parent->handle : 0;
    else
        p->data.iResult = o->class;
    return NV_OK;
}

static NV_STATUS get_address_space(const struct request *r)
{
    NV0000_CTRL_CLIENT_GET_ADDR_SPACE_TYPE_PARAMS *p = r->parameters;
    p->addrSpaceType = NV0000_CTRL_CMD_CLIENT_GET_ADDR_SPACE_TYPE_SYSMEM;
    return NV_OK;
}

const struct control client_controls[] = {
    CONTROL(NV0000, SYSTEM_GET_BUILD_VERSION, get_build_version),
    CONTROL(NV0000, SYSTEM_GET_BUILD_VERSION_V2, get_build_version_v2),
    CONTROL(NV0000, SYSTEM_GET_FABRIC_STATUS, get_fabric_status),
    CONTROL(NV0000, GPU_GET_PROBED_IDS, get_probed_ids),
    CONTROL(NV0000, GPU_GET_ATTACHED_IDS, get_attached_ids),
    CONTROL(NV0000, GPU_ATTACH_IDS, attach_ids),
    CONTROL(NV0000, GPU_DETACH_IDS, control_accept),
#ifdef NV0000_CTRL_CMD_GPU_ASYNC_ATTACH_ID
    CONTROL(NV0000, GPU_ASYNC_ATTACH_ID, control_accept),
    CONTROL(NV0000, GPU_WAIT_ATTACH_ID, control_accept),
#endif
    CONTROL(NV0000, GPU_GET_ID_INFO, get_id_info),
    CONTROL(NV0000, GPU_GET_ID_INFO_V2, get_id_info_v2),
    CONTROL(NV0000, GPU_GET_PCI_INFO, get_pci_info),
    CONTROL(NV0000, GPU_GET_UUID_FROM_GPU_ID, get_uuid),
    CONTROL(NV0000, GPU_QUERY_DRAIN_STATE, query_drain_state),
    CONTROL(NV0000, GPU_MODIFY_DRAIN_STATE, modify_drain_state),
    CONTROL(NV0000, CLIENT_GET_HANDLE_INFO, get_handle_info),
    CONTROL(NV0000, CLIENT_GET_ADDR_SPACE_TYPE, get_address_space),
    { 0 },
};
