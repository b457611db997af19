/*
 * unified_memory.h - memory figures of a GPU that uses the machine's memory (see
 * core/gpu/unified_memory.h).
 */
#ifndef DIVVY_HOST_DRIVER_UNIFIED_MEMORY_H
#define DIVVY_HOST_DRIVER_UNIFIED_MEMORY_H

#include "core/gpu/gpu.h"

/*
 * Sets the total to the machine's memory less the system's reserve, and the use to the sum over
 * the GPU's processes, which must have been read. Leaves other GPUs unchanged.
 */
void unified_read_memory(const char *driver_root, struct gpu *c);

#endif
