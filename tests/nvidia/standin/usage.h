/*
 * usage.h - the module's reference counts, which all processes share.
 *
 * A reference is a descriptor with a read lock on one byte of the machine's state file, so it ends
 * with its process, as in the kernel. A counter is the number of that byte. The counters of open
 * nodes are those of sim/vgpu/open_gpus.h, so the simulator sees the same holders.
 *
 *     int reference = usage_take(usage_of_instance(gpu, gi, SIM_NO_INSTANCE));
 *     ...                                     // no process can destroy the GPU instance
 *     usage_release(reference);
 */
#ifndef STANDIN_USAGE_H
#define STANDIN_USAGE_H

#include <stdbool.h>
#include <stdint.h>

/* Open descriptors of /dev/nvidiaN. With NO_GPU, those of the driver's other nodes. */
uint32_t usage_of_node(uint32_t gpu);
/* Device objects on the GPU. */
uint32_t usage_of_device(uint32_t gpu);
/* Subscriptions to a compute instance, or with SIM_NO_INSTANCE to the GPU instance. */
uint32_t usage_of_instance(uint32_t gpu, uint32_t gi, uint32_t ci);

/* Returns a reference, or -1. Waits while another process excludes references. */
int usage_take(uint32_t counter);
/* Keeps new references out until the result is released. -1: there is a reference. */
int usage_exclude(uint32_t counter);
/* Accepts -1. */
void usage_release(int reference);
/* Whether any process, including this one, has a reference. */
bool usage_exists(uint32_t counter);

/* The module has initialized the GPU, which it does for the first open descriptor. */
bool usage_gpu_is_attached(uint32_t gpu);
/* A client has a device object on it (gpuIsInUse). An open descriptor alone does not count. */
bool usage_gpu_has_clients(uint32_t gpu);

#endif
