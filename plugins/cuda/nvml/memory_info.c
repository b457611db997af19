/* The hooks that report a GPU's memory. As in CUDA, the total is the guarantee or the usage. */
#include "cuda/nvml/share.h"

#include "base/macros.h"

static void limit_sizes(const struct share *share, unsigned long long *total,
                        unsigned long long *used, unsigned long long *free_bytes)
{
    uint64_t held = share->usage.mem_bytes;
    *total = MIN_OF(*total, held > share->mem_bytes ? held : share->mem_bytes);
    *used = MIN_OF(*total, held);
    *free_bytes = MIN_OF(*free_bytes, *total - *used);
}

NVML_HOOK(nvmlDeviceGetMemoryInfo, nvmlDevice_t device, nvmlMemory_t *memory)
{
    struct share share;
    nvmlReturn_t r = NVML(nvmlDeviceGetMemoryInfo)(device, memory);
    if (r == NVML_SUCCESS && share_read(device, &share))
        limit_sizes(&share, &memory->total, &memory->used, &memory->free);
    return r;
}

NVML_HOOK(nvmlDeviceGetMemoryInfo_v2, nvmlDevice_t device, nvmlMemory_v2_t *memory)
{
    struct share share;
    nvmlReturn_t r = NVML(nvmlDeviceGetMemoryInfo_v2)(device, memory);
    if (r == NVML_SUCCESS && share_read(device, &share)) {
        limit_sizes(&share, &memory->total, &memory->used, &memory->free);
        memory->reserved = 0;
    }
    return r;
}
