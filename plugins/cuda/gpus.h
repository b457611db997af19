/*
 * gpus.h - the GPUs on which this process is limited.
 *
 * cuInit attaches the process: it looks up each visible device's UUID in the holder's directory,
 * maps the limits and claims a ledger slot. A child of fork forgets all this, and attaches at its
 * next call if the driver works there. Each module resets its own state in a pthread_atfork
 * handler.
 *
 * If the limits or the ledger are unusable, or the ledger has no free slot, cuInit fails with
 * CUDA_ERROR_DEVICE_UNAVAILABLE and a line on standard error.
 */
#ifndef DIVVY_CUDA_GPUS_H
#define DIVVY_CUDA_GPUS_H

#include "cuda/hook_dispatch.h"
#include "cuda/job_lease_directory.h"
#include "cuda/ledger.h"

#define SHIM_DEVICES_MAX 64

struct shim_gpu {
    CUdevice device; /* below SHIM_DEVICES_MAX */
    char uuid[41];   /* GPU-...; the subdirectory, for holder_open */
    const struct shim_limits *limits;
    struct ledger ledger;
};

/*
 * Attaches the process if necessary. Returns the driver's error if it is not initialized, or
 * CUDA_ERROR_DEVICE_UNAVAILABLE, after one line on standard error, if a GPU's files are unusable.
 */
CUresult gpus_attach(void);

/* Each returns NULL if the GPU is not limited or the driver fails; the hook then only forwards. */
struct shim_gpu *gpu_of_device(CUdevice device);
struct shim_gpu *gpu_of_current_context(void);
struct shim_gpu *gpu_of_stream(CUstream stream);
struct shim_gpu *gpu_of_location(const CUmemLocation *location);

#endif
