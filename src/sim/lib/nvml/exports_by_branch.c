/*
 * The first driver branch that exports each simulated function, by NVML's change log and the
 * symbols of released libraries. Functions that are not listed exist in every branch.
 */
#include <string.h>

#include "base/macros.h"
#include "sim/lib/entry_points.h"

static const struct {
    uint32_t branch;
    const char *function;
} added[] = {
    { 510, "nvmlDeviceGetComputeRunningProcesses_v3" },
    { 510, "nvmlDeviceGetGpuInstanceProfileInfoV" },
    { 510, "nvmlDeviceGetGraphicsRunningProcesses_v3" },
    { 510, "nvmlDeviceGetMPSComputeRunningProcesses_v3" },
    { 510, "nvmlDeviceGetMemoryInfo_v2" },
    { 510, "nvmlDeviceGetNumGpuCores" },
    { 510, "nvmlGpuInstanceGetComputeInstanceProfileInfoV" },
    { 520, "nvmlGpmMetricsGet" },
    { 520, "nvmlGpmQueryDeviceSupport" },
    { 520, "nvmlGpmSampleAlloc" },
    { 520, "nvmlGpmSampleFree" },
    { 520, "nvmlGpmSampleGet" },
    { 525, "nvmlDeviceClearFieldValues" },
    { 525, "nvmlDeviceGetGpuFabricInfo" },
    { 525, "nvmlDeviceGetVgpuCapabilities" },
    { 525, "nvmlDeviceGetVgpuSchedulerCapabilities" },
    { 525, "nvmlDeviceGetVgpuSchedulerState" },
    { 525, "nvmlDeviceSetVgpuSchedulerState" },
    { 525, "nvmlGetVgpuDriverCapabilities" },
    { 525, "nvmlGpmMigSampleGet" },
    { 525, "nvmlGpuInstanceCreateComputeInstanceWithPlacement" },
    { 525, "nvmlGpuInstanceGetComputeInstancePossiblePlacements" },
    { 535, "nvmlDeviceGetCurrentClocksEventReasons" },
    { 535, "nvmlDeviceGetJpgUtilization" },
    { 535, "nvmlDeviceGetModuleId" },
    { 535, "nvmlDeviceGetOfaUtilization" },
    { 535, "nvmlDeviceGetRunningProcessDetailList" },
    { 535, "nvmlDeviceGetSramEccErrorStatus" },
    { 535, "nvmlDeviceSetPowerManagementLimit_v2" },
    { 535, "nvmlGpmQueryIfStreamingEnabled" },
    { 535, "nvmlGpmSetStreamingEnabled" },
    { 545, "nvmlDeviceGetC2cModeInfoV" },
    { 550, "nvmlDeviceGetGpuFabricInfoV" },
    { 550, "nvmlDeviceGetNumaNodeId" },
    { 550, "nvmlDeviceGetPciInfoExt" },
    { 550, "nvmlDeviceGetProcessesUtilizationInfo" },
    { 550, "nvmlDeviceGetVgpuHeterogeneousMode" },
    { 555, "nvmlDeviceGetCapabilities" },
    { 560, "nvmlSystemGetDriverBranch" },
    { 570, "nvmlDeviceGetMarginTemperature" },
    { 570, "nvmlDeviceGetPlatformInfo" },
    { 570, "nvmlDeviceGetTemperatureV" },
    { 575, "nvmlDeviceGetHandleByUUIDV" },
    { 575, "nvmlGpuInstanceGetActiveVgpus" },
    { 575, "nvmlGpuInstanceGetCreatableVgpus" },
    { 575, "nvmlGpuInstanceGetVgpuSchedulerState" },
    { 575, "nvmlGpuInstanceSetVgpuSchedulerState" },
    { 575, "nvmlSystemEventSetCreate" },
    { 575, "nvmlSystemEventSetFree" },
    { 575, "nvmlSystemEventSetWait" },
    { 575, "nvmlSystemRegisterEvents" },
    { 575, "nvmlVgpuTypeGetMaxInstancesPerGpuInstance" },
    { 580, "nvmlDeviceGetGpuInstanceProfileInfoByIdV" },
    { 580, "nvmlDeviceGetNvLinkInfo" },
    { 580, "nvmlDeviceGetPdi" },
    { 580, "nvmlDeviceGetRepairStatus" },
    { 595, "nvmlDeviceGetRemappedRows_v2" },
    { 595, "nvmlDeviceGetVgpuSchedulerState_v2" },
    { 595, "nvmlDeviceSetVgpuSchedulerState_v2" },
    { 610, "nvmlDeviceGetAccountingStats_v2" },
    { 615, "nvmlDeviceGetMemoryLimits_v1" },
    { 615, "nvmlDeviceSetMemoryLimits_v1" },
};

bool entry_is_newer_than(const char *function, const struct sim_state *st)
{
    uint32_t branch = sim_branch(st);
    for (size_t i = 0; i < ARRAY_LEN(added); i++)
        if (added[i].branch > branch && strcmp(added[i].function, function) == 0)
            return true;
    return false;
}
