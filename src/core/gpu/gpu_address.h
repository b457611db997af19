/*
 * gpu_address.h - the names of GPUs and slices in commands, messages and logs.
 *
 *     gpu0                  a GPU, by ordinal
 *     gpu0/2g.20gb@4        a slice: its profile and first memory unit
 *     gpu0/1c.3g.40gb@0.1   a smaller compute instance: its profile, the GPU
 *                           instance's first unit, and its first compute slice
 */
#ifndef DIVVY_CORE_GPU_GPU_ADDRESS_H
#define DIVVY_CORE_GPU_GPU_ADDRESS_H

#include "base/text.h"
#include "core/gpu/gpu.h"

struct address {
    uint32_t ordinal;
    bool has_slice;
    char profile[PROFILE_NAME_SIZE]; /* as written, e.g. "2g.20gb" or "1c.3g.40gb" */
    uint32_t start;
    bool has_ci_start;
    uint32_t ci_start;
};

/* Returns -EINVAL, with a message that shows the valid forms. */
int address_parse(const char *s, struct address *ret, struct err *e);

/* Appends the address of a slice. A GPU instance without a compute instance has the same form. */
void address_add_text(struct text *t, const struct gpu *c, const struct slice *s);
void address_add_placement(struct text *t, uint32_t ordinal, const char *profile, uint32_t start);

/* Appends the slice's profile name, or "profile-ID" if the GPU model lacks the profile. */
void slice_add_profile(struct text *t, const struct gpu *c, const struct slice *s);

/* The slice of `c` at this address. NULL if there is none or the address is of another GPU. */
struct slice *address_find(const struct address *a, const struct gpu *c);

#endif
