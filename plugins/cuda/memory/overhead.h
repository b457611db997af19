/*
 * overhead.h - memory that the driver takes without an allocation call: contexts, loaded code,
 * thread stacks and the unused parts of pages.
 *
 * Only NVML knows it. NVML may list this process under the host's PID, so the process recognizes
 * itself as the entry that appears when it creates a context. If it cannot, contexts are charged an
 * estimate and other overhead is not charged.
 *
 * Overhead is measured in cuMemGetInfo, and before allocations of 16 MiB or more.
 */
#ifndef DIVVY_CUDA_MEMORY_OVERHEAD_H
#define DIVVY_CUDA_MEMORY_OVERHEAD_H

#include "cuda/gpus.h"
#include "host/nvml/device.h"

#define OVERHEAD_PROCESSES_MAX 256

/* NVML's process list, and this process's ledger slot at the same time. */
struct usage_sample {
    bool valid;
    unsigned count;
    nvmlProcessInfo_v2_t processes[OVERHEAD_PROCESSES_MAX];
    uint64_t charged_bytes;
};

/* Loads NVML if it is available. Call it before the others, and without a lock. */
void overhead_prepare(const struct shim_gpu *gpu);

void overhead_sample(struct shim_gpu *gpu, struct usage_sample *ret_sample);

/* The size of a context that was created since `before`, or 0 if it is not known. */
uint64_t overhead_measure_context(struct shim_gpu *gpu, const struct usage_sample *before);

/* Charges what NVML shows beyond this process's other charges. Acts at most once a second. */
void overhead_update(struct shim_gpu *gpu);

/* Measures at once if any overhead is charged, because it may have shrunk. */
void overhead_recheck(struct shim_gpu *gpu);

#endif
