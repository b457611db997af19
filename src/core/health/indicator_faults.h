/*
 * indicator_faults.h - converts a GPU's health indicators to faults that last while they are
 * reported.
 *
 *     struct fault f[HEALTH_INDICATORS_MAX];
 *     size_t n = health_indicator_faults(gpu, &baseline, now_us, f);   // remap_pending, hot, …
 *
 * After a later poll:
 *
 *     if (health_indicator_cleared(gpu, &baseline, &f[0]) && health_indicator_needs_reset(&f[0]))
 *         …   // the GPU has been reset
 *
 * An indicator that the driver denies or lacks is no fault.
 */
#ifndef DIVVY_CORE_HEALTH_INDICATOR_FAULTS_H
#define DIVVY_CORE_HEALTH_INDICATOR_FAULTS_H

#include "core/gpu/health.h"

#define HEALTH_INDICATORS_MAX 64u
#define HEALTH_BASELINE_SLICES_MAX 56u /* the most slices that a GPU can have */

/* The indicators when an operator last cleared the GPU. Only increases count as faults. */
struct health_baseline {
    struct health_indicators indicators;
    struct slice_baseline {
        uint32_t gi, ci;
        uint64_t errors; /* of slice.sram_uncorrected */
    } slices[HEALTH_BASELINE_SLICES_MAX];
    size_t slice_count;
};

struct health_baseline health_baseline_of(const struct gpu *c);

/* Stores the faults that the GPU shows now, and returns their number. */
size_t health_indicator_faults(const struct gpu *c, const struct health_baseline *p,
                               int64_t now_wall_us, struct fault ret[HEALTH_INDICATORS_MAX]);
/* True if the GPU reports that this fault is over. False if the indicator is unavailable. */
bool health_indicator_cleared(const struct gpu *c, const struct health_baseline *p,
                              const struct fault *f);
/* True if only a reset or a reboot clears the fault. */
bool health_indicator_needs_reset(const struct fault *f);

#endif
