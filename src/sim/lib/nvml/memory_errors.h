/*
 * memory_errors.h - what a simulated card counted of errors in its memory; for the functions and
 * the fields that tell them. divvy-sim fault puts them there.
 */
#ifndef DIVVY_SIM_LIB_NVML_MEMORY_ERRORS_H
#define DIVVY_SIM_LIB_NVML_MEMORY_ERRORS_H

#include "sim/lib/nvml/core.h"

/* Those that could not be corrected, since the driver was loaded or ever. */
unsigned long long memory_errors_uncorrected(const struct sim_gpu *c, bool ever);

/* Can the board replace rows of its memory? */
bool memory_supports_row_remap(const struct view *v);

#endif
