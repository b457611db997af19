/* Requests for a whole GPU's identity and settings (subdevice_ctrl_gpu_kernel.c, device_ctrl.c). */
#include <string.h>

#include <class/clc56f.h>
#include <class/clc6c0.h>
#include <class/clc86f.h>
#include <class/clc8b5.h>
#include <class/clcb97.h>
#include <class/clcbc0.h>

#include "base/macros.h"
#include "sim/gpu_process_registry.h"

#include "control.h"
#include "events.h"

#define CHIP_REVISION 0xa1
#define COUNTER_BUFFER_BYTES 4096
#define COUNTER_BLOCK_BYTES 512

static NV_STATUS get_uuid(const struct request *r)
{
    NV2080_CTRL_GPU_GET_GID_INFO_PARAMS *p = r->parameters;
    const char *uuid = gpus_at(r->gpu)->uuid;
    if (p->flags & NV2080_GPU_CMD_GPU_GET_GID_FLAGS_FORMAT_BINARY) {
        gpus_parse_uuid(uuid, p->data);
        p->length = NVC637_UUID_LEN;
    } else {
        text_fit((char *)p->data, sizeof p->data, uuid);
        p->length = (NvU32)strlen(uuid) + 1;
    }
    return NV_OK;
}

static NV_STATUS get_name(const struct request *r)
{
    NV2080_CTRL_GPU_GET_NAME_STRING_PARAMS *p = r->parameters;
    text_fit((char *)p->gpuNameString.ascii, sizeof p->gpuNameString.ascii,
             gpus_model(r->gpu)->name);
    return NV_OK;
}

/* The numbers are those of GPU_ARCHITECTURE_*. These drivers know nothing after Hopper. */
static NV_STATUS get_architecture(const struct request *r)
{
    static const struct {
        uint32_t capability; /* the lowest compute capability, times ten */
        NvU32 architecture, implementation;
    } chips[] = { { 90, 0x180, 0 }, { 89, 0x190, 2 }, { 86, 0x170, 2 }, { 80, 0x170, 0 },
                  { 75, 0x160, 2 }, { 70, 0x140, 0 }, { 0, 0x130, 0 } };
    NV2080_CTRL_MC_GET_ARCH_INFO_PARAMS *p = r->parameters;
    const struct sim_gpu_model *model = gpus_model(r->gpu);
    size_t i = 0;
    while (chips[i].capability > model->cc_major * 10 + model->cc_minor)
        i++;
    p->architecture = chips[i].architecture;
    p->implementation = chips[i].implementation;
    p->revision = CHIP_REVISION;
    return NV_OK;
}

static NV_STATUS get_pci_ids(const struct request *r)
{
    NV2080_CTRL_BUS_GET_PCI_INFO_PARAMS *p = r->parameters;
    const struct sim_gpu_model *model = gpus_model(r->gpu);
    p->pciDeviceId = model->pci_device_id;
    p->pciExtDeviceId = model->pci_device_id >> 16;
    p->pciSubSystemId = model->pci_subsys_id;
    p->pciRevisionId = CHIP_REVISION;
    return NV_OK;
}

static NvU32 mig_mode(uint32_t gpu)
{
    const struct sim_gpu *c = gpus_at(gpu);
    if (gpus_model(gpu)->mig_enable == SIM_MIG_NONE)
        return NV2080_CTRL_GPU_INFO_GPU_SMC_MODE_UNSUPPORTED;
    if (c->mig_current)
        return c->mig_pending ? NV2080_CTRL_GPU_INFO_GPU_SMC_MODE_ENABLED
                              : NV2080_CTRL_GPU_INFO_GPU_SMC_MODE_DISABLE_PENDING;
    return c->mig_pending ? NV2080_CTRL_GPU_INFO_GPU_SMC_MODE_ENABLE_PENDING
                          : NV2080_CTRL_GPU_INFO_GPU_SMC_MODE_DISABLED;
}

static NvU32 property(uint32_t gpu, NvU32 index)
{
    const struct sim_gpu_model *model = gpus_model(gpu);
    switch (index) {
    case NV2080_CTRL_GPU_INFO_INDEX_GPU_SMC_MODE:
        return mig_mode(gpu);
    case NV2080_CTRL_GPU_INFO_INDEX_IS_RESETLESS_MIG_SUPPORTED:
        return model->mig_enable == SIM_MIG_IMMEDIATE;
    case NV2080_CTRL_GPU_INFO_INDEX_GPU_SM_VERSION:
        return model->cc_major << 8 | model->cc_minor;
    default:
        return 0;
    }
}

static NV_STATUS get_properties(const struct request *r)
{
    NV2080_CTRL_GPU_GET_INFO_V2_PARAMS *p = r->parameters;
    if (p->gpuInfoListSize > ARRAY_LEN(p->gpuInfoList))
        return NV_ERR_INVALID_ARGUMENT;
    for (NvU32 i = 0; i < p->gpuInfoListSize; i++)
        p->gpuInfoList[i].data = property(r->gpu, p->gpuInfoList[i].index);
    return NV_OK;
}

/* The libraries choose the classes for which they list processes from these. */
static NV_STATUS get_classes(const struct request *r)
{
    static const NvU32 classes[] = { NV01_DEVICE_0,
                                     NV20_SUBDEVICE_0,
                                     AMPERE_SMC_PARTITION_REF,
                                     AMPERE_SMC_EXEC_PARTITION_REF,
                                     AMPERE_CHANNEL_GPFIFO_A,
                                     AMPERE_COMPUTE_A,
                                     HOPPER_CHANNEL_GPFIFO_A,
                                     HOPPER_COMPUTE_A,
                                     HOPPER_DMA_COPY_A,
                                     HOPPER_A };
    NV0080_CTRL_GPU_GET_CLASSLIST_V2_PARAMS *p = r->parameters;
    p->numClasses = ARRAY_LEN(classes);
    memcpy(p->classList, classes, sizeof classes);
    return NV_OK;
}

static NV_STATUS get_virtualization_mode(const struct request *r)
{
    NV0080_CTRL_GPU_GET_VIRTUALIZATION_MODE_PARAMS *p = r->parameters;
    p->virtualizationMode = gpus_has_fault(r->gpu, SIM_FAULT_PASSTHROUGH)
                                ? NV0080_CTRL_GPU_VIRTUALIZATION_MODE_NMOS
                                : NV0080_CTRL_GPU_VIRTUALIZATION_MODE_NONE;
    return NV_OK;
}

static NV_STATUS count_subdevices(const struct request *r)
{
    NV0080_CTRL_GPU_GET_NUM_SUBDEVICES_PARAMS *p = r->parameters;
    p->numSubDevices = 1;
    return NV_OK;
}

static NV_STATUS get_vgpu_capability(const struct request *r)
{
    NV0080_CTRL_GPU_GET_VGX_CAPS_PARAMS *p = r->parameters;
    p->isVgx = NV_FALSE;
    return NV_OK;
}

static NV_STATUS get_brands(const struct request *r)
{
    NV0080_CTRL_GPU_GET_BRAND_CAPS_PARAMS *p = r->parameters;
    p->brands = 0;
    return NV_OK;
}

static NV_STATUS correlate_clocks(const struct request *r)
{
    NV2080_CTRL_TIMER_GET_GPU_CPU_TIME_CORRELATION_INFO_PARAMS *p = r->parameters;
    for (size_t i = 0; i < p->sampleCount && i < ARRAY_LEN(p->samples); i++)
        p->samples[i].cpuTime = p->samples[i].gpuTime = i + 1;
    return NV_OK;
}

static NV_STATUS get_persistence(const struct request *r)
{
    NV0080_CTRL_GPU_QUERY_SW_STATE_PERSISTENCE_PARAMS *p = r->parameters;
    p->swStatePersistence = gpus_at(r->gpu)->persistence
                                ? NV0080_CTRL_GPU_SW_STATE_PERSISTENCE_ENABLED
                                : NV0080_CTRL_GPU_SW_STATE_PERSISTENCE_DISABLED;
    return NV_OK;
}

static NV_STATUS set_persistence(const struct request *r)
{
    const NV0080_CTRL_GPU_MODIFY_SW_STATE_PERSISTENCE_PARAMS *p = r->parameters;
    struct machine_edit edit = MACHINE_EDIT_INIT;
    int rc = gpus_begin_change(&edit, r->gpu);
    if (rc == 0)
        edit.state->gpus[r->gpu].persistence =
            p->newState == NV0080_CTRL_GPU_SW_STATE_PERSISTENCE_ENABLED;
    return gpus_end_change(&edit, rc);
}

/* The module numbers the compute modes as NVML does. */
static NV_STATUS get_compute_mode(const struct request *r)
{
    NV2080_CTRL_GPU_QUERY_COMPUTE_MODE_RULES_PARAMS *p = r->parameters;
    p->rules = gpus_at(r->gpu)->compute_mode;
    return NV_OK;
}

static NV_STATUS set_compute_mode(const struct request *r)
{
    const NV2080_CTRL_GPU_SET_COMPUTE_MODE_RULES_PARAMS *p = r->parameters;
    struct machine_edit edit = MACHINE_EDIT_INIT;
    int rc = gpus_begin_change(&edit, r->gpu);
    if (rc == 0)
        edit.state->gpus[r->gpu].compute_mode = p->rules;
    return gpus_end_change(&edit, rc);
}

/* `nvidia-smi --gpu-reset` */
static NV_STATUS reset(const struct request *r)
{
    struct machine_edit edit = MACHINE_EDIT_INIT;
    int rc = gpus_begin_change(&edit, r->gpu);
    if (rc == 0)
        rc = sim_gpu_reset(edit.state, r->gpu, sim_gpu_busy(gpus_machine(), r->gpu));
    return gpus_end_change(&edit, rc);
}

static NV_STATUS set_notification(const struct request *r)
{
    return events_set_notification(r->object, r->parameters);
}

/* GPM works, but its counters are in mapped memory, which stays zero. */
static NV_STATUS subscribe_to_counters(const struct request *r)
{
    NV_COUNTER_COLLECTION_UNIT_SUBSCRIBE_PARAMS *p = r->parameters;
    p->bufferSize = COUNTER_BUFFER_BYTES;
    p->counterBlockSize = COUNTER_BLOCK_BYTES;
    return NV_OK;
}

static NV_STATUS get_counter_stream(const struct request *r)
{
    NV_COUNTER_COLLECTION_UNIT_STREAM_STATE_PARAMS *p = r->parameters;
    p->bStreamState = NV_TRUE;
    return NV_OK;
}

const struct control gpu_controls[] = {
    CONTROL(NV2080, GPU_GET_GID_INFO, get_uuid),
    CONTROL(NV2080, GPU_GET_NAME_STRING, get_name),
    CONTROL(NV2080, MC_GET_ARCH_INFO, get_architecture),
    CONTROL(NV2080, BUS_GET_PCI_INFO, get_pci_ids),
    CONTROL(NV2080, GPU_GET_INFO_V2, get_properties),
    { NV2080_CTRL_CMD_GPU_GET_CACHED_INFO, sizeof(NV2080_CTRL_GPU_GET_INFO_V2_PARAMS),
      get_properties },
    CONTROL(NV0080, GPU_GET_CLASSLIST_V2, get_classes),
    CONTROL(NV0080, GPU_GET_VIRTUALIZATION_MODE, get_virtualization_mode),
    CONTROL(NV0080, GPU_GET_NUM_SUBDEVICES, count_subdevices),
    CONTROL(NV0080, GPU_GET_VGX_CAPS, get_vgpu_capability),
    CONTROL(NV0080, GPU_GET_BRAND_CAPS, get_brands),
    CONTROL(NV2080, TIMER_GET_GPU_CPU_TIME_CORRELATION_INFO, correlate_clocks),
    CONTROL(NV0080, GPU_QUERY_SW_STATE_PERSISTENCE, get_persistence),
    CONTROL(NV0080, GPU_MODIFY_SW_STATE_PERSISTENCE, set_persistence),
    CONTROL(NV2080, GPU_QUERY_COMPUTE_MODE_RULES, get_compute_mode),
    CONTROL(NV2080, GPU_SET_COMPUTE_MODE_RULES, set_compute_mode),
    CONTROL(NV0080, BIF_RESET, reset),
    CONTROL(NV2080, EVENT_SET_NOTIFICATION, set_notification),
    { NV_COUNTER_COLLECTION_UNIT_CTRL_CMD_SUBSCRIBE,
      sizeof(NV_COUNTER_COLLECTION_UNIT_SUBSCRIBE_PARAMS), subscribe_to_counters },
    { NV_COUNTER_COLLECTION_UNIT_CTRL_CMD_UNSUBSCRIBE, 0, control_accept },
    { NV_COUNTER_COLLECTION_UNIT_CTRL_CMD_SET_STREAM_STATE,
      sizeof(NV_COUNTER_COLLECTION_UNIT_STREAM_STATE_PARAMS), control_accept },
    { NV_COUNTER_COLLECTION_UNIT_CTRL_CMD_GET_STREAM_STATE,
      sizeof(NV_COUNTER_COLLECTION_UNIT_STREAM_STATE_PARAMS), get_counter_stream },
    { 0 },
};
