/*
 * sensor.h - a simulated GPU's sensor readings.
 *
 * They are computed from the GPU model's values and the load that processes have registered. A
 * value that the model lacks is 0, which NVML reports as NOT_SUPPORTED.
 */
#ifndef DIVVY_SIM_NVML_SENSOR_H
#define DIVVY_SIM_NVML_SENSOR_H

#include "sim/lib/nvml/core.h"

struct sensors {
    uint32_t load; /* percent of the whole GPU */
    bool idle;     /* no process at all */
    uint32_t power_mw;
    uint32_t power_limit_mw;
    uint32_t temperature_c;
    uint32_t memory_c; /* only HBM has its own sensor */
    uint64_t energy_mj;
    uint32_t clock_sm_mhz;
    uint32_t clock_mem_mhz;
    uint32_t pstate;      /* 0 fastest */
    uint32_t fan_percent; /* SIM_NO_INSTANCE: no fan */
};

/* Reads the process list; fails as core_procs does. */
nvmlReturn_t sensors_read(const struct view *v, struct sensors *ret);

/*
 * The minimum power limit. If the model has none, its idle power, since no GPU can be capped below
 * that. 0: neither is known.
 */
uint32_t sensors_lowest_limit_mw(const struct sim_gpu_model *b);

#endif
