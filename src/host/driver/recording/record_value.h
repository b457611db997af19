/*
 * record_value.h - the arguments of an NVML call as JSON, for host/driver/recording/record.c.
 *
 * Values and const pointers are inputs; other pointers are outputs, read only after a success.
 * Handles get names that are the same in every process: "gpu0" (NVML's index), "gpu0/mig2" (MIG
 * device index), "gpu0/gi19@6" (profile ID and placement), "gpu0/gi19@6/ci@0" and "gpu0/vgpu1"
 * (position among the running vGPUs). Naming a new handle can take one more driver call, which is
 * not recorded.
 */
#ifndef DIVVY_HOST_DRIVER_RECORDING_RECORD_VALUE_H
#define DIVVY_HOST_DRIVER_RECORDING_RECORD_VALUE_H

#include <jansson.h>

#include "host/driver/nvml_library.h"

enum record_type {
    RECORD_OPAQUE = 0,
    RECORD_HANDLE,
    RECORD_U32,
    RECORD_U64,
    RECORD_TEXT,
    RECORD_PLACEMENT,
    RECORD_OUT_U32,
    RECORD_OUT_U64,
    RECORD_OUT_TEXT,
    RECORD_OUT_DEVICE,
    RECORD_OUT_GI,
    RECORD_OUT_CI,
    RECORD_OUT_PLACEMENTS,
    RECORD_OUT_FIELDS,
    RECORD_OUT_UNTYPED, /* void *: the function's name gives the layout */
    RECORD_OUT_PCI,
    RECORD_OUT_MEMORY,
    RECORD_OUT_MEMORY_V2,
    RECORD_OUT_UTILIZATION,
    RECORD_OUT_TEMPERATURE,
    RECORD_OUT_GI_PROFILE,
    RECORD_OUT_CI_PROFILE,
    RECORD_OUT_GI_INFO,
    RECORD_OUT_CI_INFO,
    RECORD_OUT_ATTRIBUTES,
    RECORD_OUT_GPM_SUPPORT,
    RECORD_OUT_FABRIC,
    RECORD_OUT_FABRIC_V,
    RECORD_OUT_EVENT,
    RECORD_OUT_VGPU_MODE,
    RECORD_OUT_SCHEDULER,
    RECORD_OUT_SCHEDULER_V2,
    RECORD_OUT_VGPU_PLACEMENT,
    RECORD_OUT_LICENSE,
    RECORD_TYPES,
};

/* clang-format off */
#define RECORD_TYPE(x) _Generic((x),                               \
    nvmlDevice_t: RECORD_HANDLE,                                   \
    nvmlGpuInstance_t: RECORD_HANDLE,                              \
    nvmlComputeInstance_t: RECORD_HANDLE,                          \
    unsigned int: RECORD_U32,                                      \
    int: RECORD_U32,                                               \
    unsigned long long: RECORD_U64,                                \
    const char *: RECORD_TEXT,                                     \
    const nvmlGpuInstancePlacement_t *: RECORD_PLACEMENT,          \
    const nvmlComputeInstancePlacement_t *: RECORD_PLACEMENT,      \
    unsigned int *: RECORD_OUT_U32,                                \
    int *: RECORD_OUT_U32,                                         \
    unsigned long long *: RECORD_OUT_U64,                          \
    char *: RECORD_OUT_TEXT,                                       \
    nvmlDevice_t *: RECORD_OUT_DEVICE,                             \
    nvmlGpuInstance_t *: RECORD_OUT_GI,                            \
    nvmlComputeInstance_t *: RECORD_OUT_CI,                        \
    nvmlGpuInstancePlacement_t *: RECORD_OUT_PLACEMENTS,           \
    nvmlFieldValue_t *: RECORD_OUT_FIELDS,                         \
    void *: RECORD_OUT_UNTYPED,                                    \
    nvmlPciInfo_t *: RECORD_OUT_PCI,                               \
    nvmlMemory_t *: RECORD_OUT_MEMORY,                             \
    nvmlMemory_v2_t *: RECORD_OUT_MEMORY_V2,                       \
    nvmlUtilization_t *: RECORD_OUT_UTILIZATION,                   \
    nvmlTemperature_v1_t *: RECORD_OUT_TEMPERATURE,                \
    nvmlGpuInstanceProfileInfo_t *: RECORD_OUT_GI_PROFILE,         \
    nvmlComputeInstanceProfileInfo_t *: RECORD_OUT_CI_PROFILE,     \
    nvmlGpuInstanceInfo_t *: RECORD_OUT_GI_INFO,                   \
    nvmlComputeInstanceInfo_t *: RECORD_OUT_CI_INFO,               \
    nvmlDeviceAttributes_t *: RECORD_OUT_ATTRIBUTES,               \
    nvmlGpmSupport_t *: RECORD_OUT_GPM_SUPPORT,                    \
    nvmlGpuFabricInfo_t *: RECORD_OUT_FABRIC,                      \
    nvmlGpuFabricInfoV_t *: RECORD_OUT_FABRIC_V,                   \
    nvmlEventData_t *: RECORD_OUT_EVENT,                           \
    nvmlVgpuHeterogeneousMode_v1_t *: RECORD_OUT_VGPU_MODE,        \
    nvmlVgpuSchedulerGetState_t *: RECORD_OUT_SCHEDULER,           \
    nvmlVgpuSchedulerStateInfo_v2_t *: RECORD_OUT_SCHEDULER_V2,    \
    nvmlVgpuPlacementId_v1_t *: RECORD_OUT_VGPU_PLACEMENT,         \
    nvmlVgpuLicenseInfo_t *: RECORD_OUT_LICENSE,                   \
    default: RECORD_OPAQUE)
/* clang-format on */

struct record_arg {
    enum record_type type;
    const void *at; /* address of the parameter */
};

/* A call that has returned. */
struct record_call {
    const struct library *real; /* the functions without wrappers */
    const char *name;
    nvmlReturn_t code;
    const struct record_arg *args;
    size_t count;
};

/* The call's line without its duration. New reference. Thread-safe. */
json_t *record_call_to_json(const struct record_call *c);

#endif
