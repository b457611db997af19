/*
 * virtual_memory.h - virtual memory management: cuMemCreate, address reservations and mappings.
 *
 * Physical memory belongs to the device that its properties name, not to a context. It is freed
 * when its last handle is released and its last mapping removed.
 */
#ifndef DIVVY_SIM_LIB_CUDA_MEMORY_VIRTUAL_MEMORY_H
#define DIVVY_SIM_LIB_CUDA_MEMORY_VIRTUAL_MEMORY_H

#include "sim/lib/cuda/memory/region.h"

struct physical_memory;

/* NULL unless the handle has been created, retained or imported more often than released. */
struct physical_memory *physical_memory_find(CUmemGenericAllocationHandle handle);
void physical_memory_add_mapping(struct physical_memory *p);
void physical_memory_remove_mapping(struct physical_memory *p);
/* The mapping that contains an address. */
bool virtual_memory_find_region(CUdeviceptr address, struct region *ret);
/* Walks the contents of all physical memory, as object_next does. */
struct contents *physical_memory_next_contents(size_t *position);

#endif
