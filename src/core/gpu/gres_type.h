/*
 * gres_type.h - "a100_mig_1g.10gb": how Slurm's files and accounts name a slice of a card.
 *
 *     const char *profile = gres_type_profile(type, end);        // "1g.10gb"; `end`: no slice
 *     const char *card = gres_type_model_end(type, profile);      // behind "a100"
 */
#ifndef DIVVY_CORE_GPU_GRES_TYPE_H
#define DIVVY_CORE_GPU_GRES_TYPE_H

#include <stdbool.h>

/* Where the profile begins between `s` and `end`; `end` when there is none. */
const char *gres_type_profile(const char *s, const char *end);

/* Behind what names the card, without signs and without "mig". */
const char *gres_type_model_end(const char *s, const char *end);

/* Is one of its parts the word mig? */
bool gres_type_has_mig(const char *s, const char *end);

#endif
