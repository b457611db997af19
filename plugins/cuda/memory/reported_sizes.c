/*
 * The hooks that report a GPU's size. The total is the guarantee, so that programs that preallocate
 * do not borrow. It grows with what the holder has borrowed, because PyTorch asserts that free and
 * allocated memory together do not exceed it.
 */
#include <stdlib.h>
#include <string.h>

#include "base/macros.h"
#include "cuda/memory/charge.h"
#include "cuda/memory/contexts.h"
#include "cuda/memory/overhead.h"
#include "cuda/memory/pools.h"

/* Upper bounds for the driver's figures. */
struct sizes {
    uint64_t free_bytes, total_bytes;
};

static struct sizes sizes_of(struct shim_gpu *gpu)
{
    if (!gpu)
        return (struct sizes){ UINT64_MAX, UINT64_MAX };
    uint64_t used = ledger_total_bytes(&gpu->ledger), total = MAX_OF(gpu->limits->mem_bytes, used);
    return (struct sizes){ .free_bytes = total - used, .total_bytes = total };
}

/* For the current context, with its charges up to date, if the driver's call succeeded. */
static struct sizes current_sizes(CUresult result)
{
    struct shim_gpu *gpu = result == CUDA_SUCCESS ? gpu_of_current_context() : NULL;
    if (gpu) {
        contexts_notice_primary(gpu);
        pools_update();
        overhead_update(gpu);
    }
    return sizes_of(gpu);
}

HOOK(cuMemGetInfo, unsigned *free_bytes, unsigned *total_bytes)
{
    CUresult r = DRIVER(cuMemGetInfo)(free_bytes, total_bytes);
    struct sizes most = current_sizes(r);
    if (r == CUDA_SUCCESS && free_bytes)
        *free_bytes = (unsigned)MIN_OF(*free_bytes, most.free_bytes);
    if (r == CUDA_SUCCESS && total_bytes)
        *total_bytes = (unsigned)MIN_OF(*total_bytes, most.total_bytes);
    return r;
}

HOOK(cuMemGetInfo_v2, size_t *free_bytes, size_t *total_bytes)
{
    CUresult r = DRIVER(cuMemGetInfo_v2)(free_bytes, total_bytes);
    struct sizes most = current_sizes(r);
    if (r == CUDA_SUCCESS && free_bytes)
        *free_bytes = MIN_OF(*free_bytes, most.free_bytes);
    if (r == CUDA_SUCCESS && total_bytes)
        *total_bytes = MIN_OF(*total_bytes, most.total_bytes);
    return r;
}

static bool enables_expandable_segments(const char *variable)
{
    static const char option[] = "expandable_segments";
    const char *settings = getenv(variable);
    const char *value = settings ? strstr(settings, option) : NULL;
    if (!value)
        return false;
    value += strlen(option);
    return strncmp(value + strspn(value, ": "), "True", strlen("True")) == 0;
}

/*
 * PyTorch gives an expandable segment the addresses for 9/8 of the device's total, and no tensor
 * can be larger. So it must see all that the holder may borrow. It does not preallocate by this.
 */
static uint64_t device_total_bytes(CUdevice device)
{
    struct shim_gpu *gpu = gpu_of_device(device);
    bool expands = gpu && (enables_expandable_segments("PYTORCH_ALLOC_CONF") ||
                           enables_expandable_segments("PYTORCH_CUDA_ALLOC_CONF"));
    return MAX_OF(sizes_of(gpu).total_bytes, expands ? gpu->limits->max_bytes : 0);
}

HOOK(cuDeviceTotalMem, unsigned *bytes, CUdevice device)
{
    CUresult r = DRIVER(cuDeviceTotalMem)(bytes, device);
    if (r == CUDA_SUCCESS)
        *bytes = (unsigned)MIN_OF(*bytes, device_total_bytes(device));
    return r;
}

HOOK(cuDeviceTotalMem_v2, size_t *bytes, CUdevice device)
{
    CUresult r = DRIVER(cuDeviceTotalMem_v2)(bytes, device);
    if (r == CUDA_SUCCESS)
        *bytes = MIN_OF(*bytes, device_total_bytes(device));
    return r;
}
