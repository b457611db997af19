/*
 * telemetry.h - what a card or a slice measures of itself, beside what everybody is shown.
 *
 * Clocks, energy, and how busy the parts of the chip were: for monitoring, nothing is
 * decided by it. Each is a whole number; ratios are in millionths. What the driver does not
 * tell is not there, and never 0.
 *
 *     meters_set(&c->meters, METER_SM_MHZ, 1410);
 *     if (meters_get(&c->meters, METER_ENERGY_MJ, &mj))
 *         …
 */
#ifndef DIVVY_CORE_GPU_TELEMETRY_H
#define DIVVY_CORE_GPU_TELEMETRY_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

enum meter_kind {
    METER_SM_MHZ = 0,
    METER_MEM_MHZ,
    METER_MEM_TEMPERATURE_C,
    METER_MEM_RESERVED_BYTES, /* by the driver; not in what is used */
    METER_MEM_LOAD_PERCENT,   /* of the time in which memory was read or written */
    METER_ENCODER_PERCENT,
    METER_DECODER_PERCENT,
    METER_ENERGY_MJ, /* since the driver was loaded */
    METER_PCIE_REPLAYS,
    /* Between the last two looks, where the card has such counters (GPM: Hopper and later). */
    METER_GRAPHICS_PPM,
    METER_SM_PPM,
    METER_OCCUPANCY_PPM,
    METER_TENSOR_PPM,
    METER_DRAM_PPM,
    METER_FP64_PPM,
    METER_FP32_PPM,
    METER_FP16_PPM,
    METER_PCIE_SENT_BYTES, /* in a second */
    METER_PCIE_RECEIVED_BYTES,
    /* Of whole GPUs; sampled every few seconds. */
    METER_ECC_CORRECTED,
    METER_ECC_CORRECTED_LIFETIME,
    METER_ECC_UNCORRECTED_LIFETIME,
    METER_RETIRED_PAGES_SBE,
    METER_RETIRED_PAGES_DBE,
    METER_NVLINK_CRC_FLIT_ERRORS,
    METER_NVLINK_CRC_DATA_ERRORS,
    METER_NVLINK_REPLAY_ERRORS,
    METER_NVLINK_RECOVERY_ERRORS,
    METER_THROTTLE_POWER_NS,
    METER_THROTTLE_THERMAL_NS,
    METER_THROTTLE_SYNC_BOOST_NS,
    METER_THROTTLE_BOARD_LIMIT_NS,
    METER_THROTTLE_LOW_UTILIZATION_NS,
    METER_THROTTLE_RELIABILITY_NS,
    METER_NVLINK_BYTES, /* per second: both directions of all links */
    METERS,
};

struct meters {
    uint64_t known; /* bits by enum meter_kind */
    uint64_t values[METERS];
};

void meters_set(struct meters *m, enum meter_kind which, uint64_t value);
/* False where it is not known; *ret stays. */
bool meters_get(const struct meters *m, enum meter_kind which, uint64_t *ret);
/* The one takes over what the other knows. */
void meters_add(struct meters *m, const struct meters *more);

/* {"sm_mhz": 1410, …} with those that are known. New reference. */
json_t *meters_to_json(const struct meters *m);
/* `j` may be NULL: nothing is known. -EINVAL. */
int meters_from_json(json_t *j, struct meters *ret, struct err *e);

#endif
