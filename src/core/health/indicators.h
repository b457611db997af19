/*
 * indicators.h - what a card says of its own health, as faults that hold as long as it says so.
 *
 *     struct fault signs[HEALTH_SIGNS_MAX];
 *     size_t n = health_signs(card, &pardon, now_us, signs);   // remap_pending, hot …
 *     …                                                        // with a later look at the card:
 *     if (health_sign_over(card, &pardon, &signs[0]) && health_sign_shows_reset(&signs[0]))
 *         …                                                    // somebody has reset it
 */
#ifndef DIVVY_CORE_HEALTH_INDICATORS_H
#define DIVVY_CORE_HEALTH_INDICATORS_H

#include "core/gpu/health.h"

#define HEALTH_SIGNS_MAX 64u
#define HEALTH_PARDONS_MAX 56u /* as many slices as a card can have */

/* What was there when a person said that the card is well: only more of it counts. */
struct health_pardon {
    struct card_signs signs;
    struct slice_pardon {
        uint32_t gi, ci;
        uint64_t errors; /* of slice.sram_uncorrected */
    } slices[HEALTH_PARDONS_MAX];
    size_t slice_count;
};

struct health_pardon health_pardon_of(const struct card *c);

/* All that hold now. */
size_t health_signs(const struct card *c, const struct health_pardon *p, int64_t now_wall_us,
                    struct fault ret[HEALTH_SIGNS_MAX]);
/* Does the card tell now that this one is over? A card that tells nothing of it does not. */
bool health_sign_over(const struct card *c, const struct health_pardon *p, const struct fault *f);
/* Only a reset or a reboot ends it. */
bool health_sign_shows_reset(const struct fault *f);

#endif
