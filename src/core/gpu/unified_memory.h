/*
 * unified_memory.h - GPUs that have no memory of their own and use the machine's (GB10 in DGX
 * Spark).
 *
 * The driver supports neither the memory query nor a memory clock for them. The failed query alone
 * is no evidence, since a discrete GPU can refuse it too. The GB10 is also known by its name. GH200
 * and GB200 have their own memory and are not unified in this sense.
 */
#ifndef DIVVY_CORE_GPU_UNIFIED_MEMORY_H
#define DIVVY_CORE_GPU_UNIFIED_MEMORY_H

#include "core/gpu/inventory.h"

#define MACHINE_MEMORY_PERCENT 95u /* available to jobs; the rest is reserved for the system */

bool gpu_model_is_unified(const struct gpu_model *b);

/* The memory that jobs divide between --mem and --gpu-mem; 0: no GPU has unified memory. */
uint64_t unified_budget_bytes(const struct inventory *inv);

#endif
