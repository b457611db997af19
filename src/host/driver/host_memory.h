/*
 * host_memory.h - the machine's RAM, where GPUs add to it or use it, or a container limits it.
 *
 * On GH200, GB200 and GB300 the driver by default adds each GPU's memory to Linux, as a NUMA node
 * without CPUs. In a container, the total is that of the host. `root` is the driver root.
 */
#ifndef DIVVY_HOST_DRIVER_HOST_MEMORY_H
#define DIVVY_HOST_DRIVER_HOST_MEMORY_H

#include "core/gpu/gpu.h"

/* The GPU memory that Linux counts as RAM. Nodes without CPUs on other hosts (CXL) are not that. */
uint64_t host_memory_of_gpus(const char *root);

/* The RAM without that, and at most the limit of this container or Slurm job; 0: unknown. */
uint64_t host_memory_bytes(const char *root);

/*
 * For a GPU that uses the machine's memory (core/gpu/unified_memory.h), sets the total to that less
 * the system's reserve, and the use to the sum over its processes, which must have been read.
 */
void unified_read_memory(const char *driver_root, struct gpu *c);

#endif
