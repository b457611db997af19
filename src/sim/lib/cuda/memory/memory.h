/*
 * memory.h - device addresses, and the allocations that cuMemFree releases.
 *
 * Memory is taken from the GPU in pages of 2 MiB, which allocations of up to 1 MiB share. Its
 * addresses are above those of any process, so a pointer's value tells host and device apart.
 *
 * The host cannot dereference managed memory. Allocations, like launches, normally make no system
 * call, so that the cost of the CUDA shim can be measured beside them.
 */
#ifndef DIVVY_SIM_LIB_CUDA_MEMORY_MEMORY_H
#define DIVVY_SIM_LIB_CUDA_MEMORY_MEMORY_H

#include "host/cuda/memory.h"
#include "sim/lib/cuda/context.h"
#include "sim/lib/cuda/memory/contents.h"

#define MEMORY_FIRST_ADDRESS (UINT64_C(1) << 48)
#define MEMORY_PAGE_BYTES (UINT64_C(2) << 20)
#define MEMORY_ALIGNMENT_BYTES UINT64_C(512)
#define MEMORY_REQUEST_MAX_BYTES (UINT64_C(1) << 48) /* more is out of memory on any GPU */
#define MEMORY_MANAGED_MAX_BYTES (UINT64_C(1) << 40) /* stands for the host's memory */

/* The GPU memory behind an allocation or an array. */
struct memory_backing {
    struct device *device;
    struct memory_page *page; /* NULL: it has pages of its own */
    uint64_t offset, bytes;
};

struct allocation {
    struct object object;
    CUdeviceptr address;
    uint64_t bytes; /* as requested */
    bool managed;
    struct contents contents;
    struct memory_backing backing;
    /* Memory of a pool or a graph is returned to its reserve instead. */
    void (*give_back)(struct allocation *a);
    struct reserve *reserve;
    CUmemoryPool pool;
};

extern const struct object_type allocation_type;

/* `unit` is a power of two, and `bytes` at most MEMORY_REQUEST_MAX_BYTES. */
uint64_t memory_round_up(uint64_t bytes, uint64_t unit);
/* An unused range of addresses. */
CUdeviceptr memory_new_address(uint64_t bytes, uint64_t alignment);

/* The device at a location; NULL for host memory. */
CUresult memory_find_location(const CUmemLocation *location, struct device **ret);
/* The context that owns what the calling thread allocates synchronously. */
CUresult memory_owner(CUcontext *ret);
/* Like device_charge, but first releases what pools do not use if there is no room. */
CUresult memory_charge(struct device *d, uint64_t bytes);

CUresult memory_backing_take(CUcontext c, uint64_t bytes, struct memory_backing *ret);
void memory_backing_release(struct memory_backing *b);

/* An allocation without a backing. A context of NULL makes it outlive all contexts. */
struct allocation *memory_add_allocation(CUcontext c, struct device *d, CUdeviceptr address,
                                         uint64_t bytes);
/* An allocation for which another process is charged. */
CUdeviceptr memory_add_import(CUcontext c, struct device *d, uint64_t bytes);
/* Frees an allocation of any kind. */
CUresult memory_free(CUdeviceptr address);
/* The allocation that contains an address, or NULL. */
struct allocation *memory_find_allocation(CUdeviceptr address);

#endif
