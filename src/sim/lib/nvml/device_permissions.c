#include "sim/lib/nvml/device_permissions.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/macros.h"
#include "sim/driver_root.h"

/* Only a permission error denies access; a missing node or driver does not. */
static bool is_refusal(int rc)
{
    return rc == -EACCES || rc == -EPERM;
}

bool access_gpu(const struct machine *m, uint32_t minor)
{
    auto_free char *root = sim_root_path(m);
    char node[32];
    (void)snprintf(node, sizeof node, "dev/nvidia%u", minor); /* fits */
    return !is_refusal(sim_root_may_open(root, "dev/nvidiactl")) &&
           !is_refusal(sim_root_may_open(root, node));
}

uint32_t access_gpus_before(const struct machine *m, uint32_t ordinal)
{
    uint32_t open = 0;
    for (uint32_t i = 0; i < ordinal; i++) {
        struct sim_gpu c;
        machine_gpu(m, i, &c);
        open += core_has_gpu(m, i) && access_gpu(m, c.minor);
    }
    return open;
}

bool access_mig(const struct machine *m, uint32_t minor, uint32_t gi, uint32_t ci)
{
    auto_free char *root = sim_root_path(m);
    return !is_refusal(sim_root_may_use_instance(root, minor, gi, ci));
}

bool access_mig_device_at(const struct view *v, uint32_t index, uint32_t *ret_gi, uint32_t *ret_ci)
{
    for (uint32_t i = 0; mig_device_at(&v->gpu, i, ret_gi, ret_ci); i++)
        if (access_mig(v->machine, v->gpu.minor, *ret_gi, *ret_ci) && index-- == 0)
            return true;
    return false;
}

bool access_monitor(const struct machine *m)
{
    auto_free char *root = sim_root_path(m);
    char node[48];
    (void)snprintf(node, sizeof node, "dev/nvidia-caps/nvidia-cap%u", SIM_CAP_MONITOR); /* fits */
    return !is_refusal(sim_root_may_open(root, node));
}

/* The calls that nvml.h reserves for root or a privileged user. */
static bool is_privileged(const char *function)
{
    static const char *const prefixes[] = {
        "nvmlDeviceSet",
        "nvmlDeviceReset",
        "nvmlDeviceCreateGpuInstance",
        "nvmlDeviceGetGpuInstances",
        "nvmlDeviceGetGpuInstanceById",
        "nvmlDeviceGetGpuInstancePossiblePlacements",
        "nvmlDeviceGetGpuInstanceRemainingCapacity",
        "nvmlGpuInstanceCreate",
        "nvmlGpuInstanceDestroy",
        "nvmlGpuInstanceGetComputeInstances",
        "nvmlGpuInstanceGetComputeInstanceById",
        "nvmlComputeInstanceDestroy",
    };
    for (size_t i = 0; i < ARRAY_LEN(prefixes); i++)
        if (text_starts(function, prefixes[i]))
            return true;
    return false;
}

int entry_permission_error(const struct entry_call *call)
{
    const struct machine *m = is_privileged(call->function) ? core_machine() : NULL;
    for (uint32_t i = 0; m && i < machine_gpu_count(m); i++) {
        struct sim_gpu c;
        machine_gpu(m, i, &c);
        if ((c.faults & SIM_FAULT_NO_ADMIN) && (entry_gpus(call) & 1u << i))
            return NVML_ERROR_NO_PERMISSION;
    }
    return NVML_SUCCESS;
}
