/*
 * telemetry.h - what a card or a slice measures of itself, beside what everybody is shown.
 *
 * Clocks, energy, and how busy the parts of the chip were: for monitoring, nothing is
 * decided by it. Each is a whole number; ratios are in millionths. What the driver does not
 * tell is not there, and never 0.
 *
 *     telemetry_set(&c->meters, TELEMETRY_SM_MHZ, 1410);
 *     if (telemetry_get(&c->meters, TELEMETRY_ENERGY_MJ, &mj))
 *         …
 */
#ifndef DIVVY_CORE_GPU_TELEMETRY_H
#define DIVVY_CORE_GPU_TELEMETRY_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

enum telemetry_kind {
    TELEMETRY_SM_MHZ = 0,
    TELEMETRY_MEM_MHZ,
    TELEMETRY_MEM_TEMPERATURE_C,
    TELEMETRY_MEM_RESERVED_BYTES, /* by the driver; not in what is used */
    TELEMETRY_MEM_LOAD_PERCENT,   /* of the time in which memory was read or written */
    TELEMETRY_ENCODER_PERCENT,
    TELEMETRY_DECODER_PERCENT,
    TELEMETRY_ENERGY_MJ, /* since the driver was loaded */
    TELEMETRY_PCIE_REPLAYS,
    /* Between the last two looks, where the card has such counters (GPM: Hopper and later). */
    TELEMETRY_GRAPHICS_PPM,
    TELEMETRY_SM_PPM,
    TELEMETRY_OCCUPANCY_PPM,
    TELEMETRY_TENSOR_PPM,
    TELEMETRY_DRAM_PPM,
    TELEMETRY_FP64_PPM,
    TELEMETRY_FP32_PPM,
    TELEMETRY_FP16_PPM,
    TELEMETRY_PCIE_SENT_BYTES, /* in a second */
    TELEMETRY_PCIE_RECEIVED_BYTES,
    /* Of whole GPUs; sampled every few seconds. */
    TELEMETRY_ECC_CORRECTED,
    TELEMETRY_ECC_CORRECTED_LIFETIME,
    TELEMETRY_ECC_UNCORRECTED_LIFETIME,
    TELEMETRY_RETIRED_PAGES_SBE,
    TELEMETRY_RETIRED_PAGES_DBE,
    TELEMETRY_NVLINK_CRC_FLIT_ERRORS,
    TELEMETRY_NVLINK_CRC_DATA_ERRORS,
    TELEMETRY_NVLINK_REPLAY_ERRORS,
    TELEMETRY_NVLINK_RECOVERY_ERRORS,
    TELEMETRY_THROTTLE_POWER_NS,
    TELEMETRY_THROTTLE_THERMAL_NS,
    TELEMETRY_THROTTLE_SYNC_BOOST_NS,
    TELEMETRY_THROTTLE_GPU_MODEL_LIMIT_NS,
    TELEMETRY_THROTTLE_LOW_UTILIZATION_NS,
    TELEMETRY_THROTTLE_RELIABILITY_NS,
    TELEMETRY_NVLINK_BYTES, /* per second: both directions of all links */
    TELEMETRY_KINDS,
};

struct telemetry {
    uint64_t known; /* bits by enum telemetry_kind */
    uint64_t values[TELEMETRY_KINDS];
};

void telemetry_set(struct telemetry *m, enum telemetry_kind which, uint64_t value);
/* False where it is not known; *ret stays. */
bool telemetry_get(const struct telemetry *m, enum telemetry_kind which, uint64_t *ret);
/* The one takes over what the other knows. */
void telemetry_merge(struct telemetry *m, const struct telemetry *more);

/* {"sm_mhz": 1410, …} with those that are known. New reference. */
json_t *telemetry_to_json(const struct telemetry *m);
/* `j` may be NULL: nothing is known. -EINVAL. */
int telemetry_from_json(json_t *j, struct telemetry *ret, struct err *e);

#endif
