/*
 * An NVML that passes every call to libnvidia-ml.so.1, simulated or real, except as files in
 * DIVVY_SIM say. Point DIVVY_NVML at it.
 *
 *   odd.gap       nvmlShutdown of a `watch` child creates odd.closed, and returns once this is gone
 *   odd.busy      each removal of an instance is refused three times before it is tried
 *   odd.nameless  profiles have no name
 *   odd.misnamed  profiles have a name without their memory
 *   odd.old-gi    `watch` lists a GPU instance under the first profile that its place had
 *   odd.old-ci    `watch` reports the first profile that a compute instance's ID had
 *
 * The last two outlast nvmlShutdown, which no known library does.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "host/nvml/nvml.h"

#define IDS 32u
#define REFUSALS 3
#define NVML(name, ...)                                                                            \
    nvmlReturn_t name(__VA_ARGS__);                                                                \
    nvmlReturn_t name(__VA_ARGS__)
#define NEXT(name) (__extension__(__typeof__(&(name))) dlsym(RTLD_NEXT, #name))

static const char *path_of(const char *name)
{
    static char path[PATH_MAX];
    const char *machine = getenv("DIVVY_SIM");
    (void)snprintf(path, sizeof path, "%s/odd.%s", machine ? machine : "", name);
    return path;
}

static bool is_set(const char *name)
{
    return access(path_of(name), F_OK) == 0;
}

static bool is_set_for_watch(const char *name)
{
    char own[16] = "";
    return prctl(PR_GET_NAME, own) == 0 && strcmp(own, "divvyd-watch") == 0 && is_set(name);
}

/* `slot` is 0 until it has a value. */
static unsigned int first_value(unsigned int *slot, unsigned int value)
{
    if (!*slot)
        *slot = value + 1;
    return *slot - 1;
}

static bool is_refused(void)
{
    static int tries;
    return is_set("busy") && ++tries % (REFUSALS + 1) != 0;
}

NVML(nvmlShutdown, void)
{
    nvmlReturn_t r = NEXT(nvmlShutdown)();
    if (is_set_for_watch("gap"))
        (void)close(open(path_of("closed"), O_WRONLY | O_CREAT | O_CLOEXEC, 0644));
    while (is_set_for_watch("gap"))
        (void)usleep(10000);
    return r;
}

NVML(nvmlGpuInstanceDestroy, nvmlGpuInstance_t gi)
{
    return is_refused() ? NVML_ERROR_IN_USE : NEXT(nvmlGpuInstanceDestroy)(gi);
}

NVML(nvmlComputeInstanceDestroy, nvmlComputeInstance_t ci)
{
    return is_refused() ? NVML_ERROR_IN_USE : NEXT(nvmlComputeInstanceDestroy)(ci);
}

NVML(nvmlDeviceGetGpuInstanceProfileInfoV, nvmlDevice_t dev, unsigned int index,
     nvmlGpuInstanceProfileInfo_v2_t *info)
{
    nvmlReturn_t r = NEXT(nvmlDeviceGetGpuInstanceProfileInfoV)(dev, index, info);
    if (r == NVML_SUCCESS && is_set("nameless"))
        info->name[0] = '\0';
    if (r == NVML_SUCCESS && is_set("misnamed"))
        (void)snprintf(info->name, sizeof info->name, "MIG %ug.0gb", info->sliceCount);
    return r;
}

NVML(nvmlGpuInstanceGetInfo, nvmlGpuInstance_t gi, nvmlGpuInstanceInfo_t *info)
{
    return NEXT(nvmlGpuInstanceGetInfo)(gi, info);
}

NVML(nvmlDeviceGetGpuInstances, nvmlDevice_t dev, unsigned int profile, nvmlGpuInstance_t *list,
     unsigned int *count)
{
    static unsigned int first[IDS][IDS];
    if (!is_set_for_watch("old-gi"))
        return NEXT(nvmlDeviceGetGpuInstances)(dev, profile, list, count);
    *count = 0;
    for (unsigned int id = 0; id < IDS; id++) {
        nvmlGpuInstance_t found[IDS];
        nvmlGpuInstanceInfo_t info;
        unsigned int n = IDS;
        if (NEXT(nvmlDeviceGetGpuInstances)(dev, id, found, &n) != NVML_SUCCESS)
            continue;
        for (unsigned int i = 0; i < n; i++)
            if (nvmlGpuInstanceGetInfo(found[i], &info) == NVML_SUCCESS &&
                first_value(&first[info.placement.start][info.placement.size], id) == profile)
                list[(*count)++] = found[i];
    }
    return NVML_SUCCESS;
}

NVML(nvmlComputeInstanceGetInfo_v2, nvmlComputeInstance_t ci, nvmlComputeInstanceInfo_t *info)
{
    static unsigned int first[IDS][IDS];
    nvmlGpuInstanceInfo_t gi;
    nvmlReturn_t r = NEXT(nvmlComputeInstanceGetInfo_v2)(ci, info);
    if (r == NVML_SUCCESS && is_set_for_watch("old-ci") &&
        nvmlGpuInstanceGetInfo(info->gpuInstance, &gi) == NVML_SUCCESS)
        info->profileId = first_value(&first[gi.profileId % IDS][info->id], info->profileId);
    return r;
}
