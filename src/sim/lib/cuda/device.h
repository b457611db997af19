/*
 * device.h - the devices that a process sees, and its registration with the simulated machine.
 *
 * While it has a context or memory on a device, the process is registered
 * (sim/gpu_process_registry.h) with its memory and load, so that NVML lists it and the device's MIG
 * instance cannot be destroyed.
 *
 * cuInit fails with error 100 on a vGPU host, whose driver has no CUDA. It fails with error 999 if
 * dev/nvidia-uvm cannot be opened, or lacks the major number that proc/devices lists.
 */
#ifndef DIVVY_SIM_LIB_CUDA_DEVICE_H
#define DIVVY_SIM_LIB_CUDA_DEVICE_H

#include "sim/lib/cuda/exports_and_handles.h"
#include "sim/lib/cuda/visible_devices.h"
#include "sim/gpu_process_registry.h"

/* Assumed for every model. */
#define DEVICE_BLOCK_THREADS_MAX 1024
#define DEVICE_BLOCK_SHARED_BYTES (48 << 10) /* unless a kernel opts in to more */
#define DEVICE_GRID_YZ_MAX 65535
#define DEVICE_THREADS_PER_SM 2048
#define DEVICE_BLOCKS_PER_SM 32
#define DEVICE_HIGHEST_PRIORITY (-5) /* of a stream; the lowest is 0 */

/* What this process has on a device. A forked child starts with zeros. */
struct device_use {
    uint64_t memory_bytes;
    uint64_t managed_bytes; /* not part of memory_bytes */
    uint32_t load_percent;
    uint32_t index; /* in the registration, while there is memory */
    uint32_t active_contexts;
    CUcontext primary;
    struct work_queue *queue;         /* NULL before the first kernel */
    struct CUmemPoolHandle_st *pools; /* a list, which includes the next two */
    struct CUmemPoolHandle_st *default_pool, *current_pool;
    struct reserve *graph_reserve;
};

struct device {
    CUdevice ordinal;
    struct visible_device place;
    const struct sim_gpu_model *gpu_model;
    struct sim_gpu gpu;     /* as it was at cuInit */
    char uuid[48];          /* "MIG-..." or "GPU-..." */
    uint64_t total_bytes;   /* allocatable memory */
    uint64_t context_bytes; /* the memory that an empty context uses */
    uint64_t checked_version;
    struct device_use use;
};

/* 0 before cuInit. */
uint32_t device_count(void);
/* NULL unless 0 <= ordinal < device_count(). */
struct device *device_at(CUdevice ordinal);
/* The same with CUDA's errors: NOT_INITIALIZED or INVALID_DEVICE. */
CUresult device_find(CUdevice ordinal, struct device **ret);
/* The driver's CUDA version, also before cuInit; 0 without a machine. */
uint32_t device_cuda_version(void);
uint32_t device_multiprocessors(const struct device *d);
/* How many blocks of this size can be resident on one multiprocessor. `threads` is not 0. */
uint32_t device_resident_blocks(const struct device *d, uint32_t threads, size_t shared_bytes);
/* Fails after a reboot, or the loss of the device's GPU or instance. */
CUresult device_check(struct device *d);
/* The nodes of the visible GPUs, if the machine has holders (sim/gpu_holders.h). */
void device_open_nodes(void);
void device_close_nodes(void);

/* ---- device_use.c ---- */

enum sim_use_kind device_process_kind(void);
/* Adds to the process's memory on a device. On failure, nothing changes. */
CUresult device_charge(struct device *d, uint64_t bytes);
void device_uncharge(struct device *d, uint64_t bytes);
/* Adds or subtracts managed memory, which may exceed the GPU's. */
void device_add_managed(struct device *d, int64_t bytes);
void device_set_load(struct device *d, uint32_t load_percent);
/* The free and total bytes that this process is shown. */
CUresult device_memory_info(const struct device *d, size_t *ret_free, size_t *ret_total);
/* For a checkpoint: gives up the memory on all devices, but remembers its size. */
void device_leave_all(void);
/* Takes that memory again. On failure, nothing changes. */
CUresult device_return_to_all(void);
/* In a forked child: drops the parent's uses. */
void device_forget_all(void);

#endif
