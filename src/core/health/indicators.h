/*
 * indicators.h - what a card says of its own health, as faults that hold as long as it says so.
 *
 *     struct fault signs[HEALTH_INDICATORS_MAX];
 *     size_t n = health_indicator_faults(card, &pardon, now_us, signs);   // remap_pending, hot …
 *     …                                                        // with a later look at the card:
 *     if (health_indicator_cleared(card, &pardon, &signs[0]) && health_indicator_needs_reset(&signs[0]))
 *         …                                                    // somebody has reset it
 */
#ifndef DIVVY_CORE_HEALTH_INDICATORS_H
#define DIVVY_CORE_HEALTH_INDICATORS_H

#include "core/gpu/health.h"

#define HEALTH_INDICATORS_MAX 64u
#define HEALTH_BASELINE_SLICES_MAX 56u /* as many slices as a card can have */

/* What was there when a person said that the card is well: only more of it counts. */
struct health_baseline {
    struct health_indicators indicators;
    struct slice_baseline {
        uint32_t gi, ci;
        uint64_t errors; /* of slice.sram_uncorrected */
    } slices[HEALTH_BASELINE_SLICES_MAX];
    size_t slice_count;
};

struct health_baseline health_baseline_of(const struct gpu *c);

/* All that hold now. */
size_t health_indicator_faults(const struct gpu *c, const struct health_baseline *p,
                               int64_t now_wall_us, struct fault ret[HEALTH_INDICATORS_MAX]);
/* Does the card tell now that this one is over? A card that tells nothing of it does not. */
bool health_indicator_cleared(const struct gpu *c, const struct health_baseline *p,
                              const struct fault *f);
/* Only a reset or a reboot ends it. */
bool health_indicator_needs_reset(const struct fault *f);

#endif
