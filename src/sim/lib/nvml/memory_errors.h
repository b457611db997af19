/*
 * memory_errors.h - a simulated GPU's memory error counters.
 *
 * `divvy-sim fault` sets them; NVML functions and field values report them.
 */
#ifndef DIVVY_SIM_LIB_NVML_MEMORY_ERRORS_H
#define DIVVY_SIM_LIB_NVML_MEMORY_ERRORS_H

#include "sim/lib/nvml/core.h"

/* Uncorrectable errors since the driver was loaded, or with `ever` over the GPU's lifetime. */
unsigned long long memory_errors_uncorrected(const struct sim_gpu *c, bool ever);

/* Does the GPU model support row remapping? */
bool memory_supports_row_remap(const struct view *v);

#endif
