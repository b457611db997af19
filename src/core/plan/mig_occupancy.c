/* Resource accounting for one MIG GPU. */
#include "core/plan/mig_occupancy.h"

#include <stddef.h>

#include "base/macros.h"

uint32_t occupancy_mask(const struct profile *p, uint32_t start)
{
    return ((UINT32_C(1) << p->units) - 1) << start;
}

void occupancy_add(struct occupancy *o, const struct gpu_model *b, const struct profile *p,
                   uint32_t start)
{
    o->units |= occupancy_mask(p, start);
    o->slices += p->slices;
    o->decoders += p->decoders;
    o->encoders += p->encoders;
    o->jpegs += p->jpegs;
    o->ofas += p->ofas;
    o->instances[p - b->profiles]++;
}

void occupancy_remove(struct occupancy *o, const struct gpu_model *b, const struct profile *p,
                      uint32_t start)
{
    o->units &= ~occupancy_mask(p, start);
    o->slices -= p->slices;
    o->decoders -= p->decoders;
    o->encoders -= p->encoders;
    o->jpegs -= p->jpegs;
    o->ofas -= p->ofas;
    o->instances[p - b->profiles]--;
}

void occupancy_add_units(struct occupancy *o, uint32_t start, uint32_t units)
{
    o->units |= ((UINT32_C(1) << units) - 1) << start;
}

void occupancy_add_all(struct occupancy *o, const struct occupancy *more)
{
    o->units |= more->units;
    o->slices += more->slices;
    o->decoders += more->decoders;
    o->encoders += more->encoders;
    o->jpegs += more->jpegs;
    o->ofas += more->ofas;
    for (size_t i = 0; i < GPU_MODEL_PROFILES_MAX; i++)
        o->instances[i] = (uint8_t)(o->instances[i] + more->instances[i]);
}

void occupancy_union(struct occupancy *o, const struct occupancy *other)
{
    o->units |= other->units;
    o->slices = MAX_OF(o->slices, other->slices);
    o->decoders = MAX_OF(o->decoders, other->decoders);
    o->encoders = MAX_OF(o->encoders, other->encoders);
    o->jpegs = MAX_OF(o->jpegs, other->jpegs);
    o->ofas = MAX_OF(o->ofas, other->ofas);
    for (size_t i = 0; i < GPU_MODEL_PROFILES_MAX; i++)
        o->instances[i] = (uint8_t)MAX_OF(o->instances[i], other->instances[i]);
}

static uint32_t beyond(uint32_t a, uint32_t b)
{
    return a > b ? a - b : 0;
}

void occupancy_subtract(struct occupancy *o, const struct occupancy *less)
{
    o->slices = beyond(o->slices, less->slices);
    o->decoders = beyond(o->decoders, less->decoders);
    o->encoders = beyond(o->encoders, less->encoders);
    o->jpegs = beyond(o->jpegs, less->jpegs);
    o->ofas = beyond(o->ofas, less->ofas);
    for (size_t i = 0; i < GPU_MODEL_PROFILES_MAX; i++)
        o->instances[i] = (uint8_t)beyond(o->instances[i], less->instances[i]);
}

/* The remainder of each counted resource; UINT32_MAX if the GPU model gives no limit. */
struct left {
    uint32_t slices, decoders, encoders, jpegs, ofas;
};

static uint32_t rest(uint32_t used, uint32_t limit)
{
    if (!limit)
        return UINT32_MAX;
    return used < limit ? limit - used : 0;
}

static struct left sums_left(const struct occupancy *o, const struct gpu_model *b)
{
    return (struct left){ .slices = rest(o->slices, b->slices),
                          .decoders = rest(o->decoders, b->decoders),
                          .encoders = rest(o->encoders, b->encoders),
                          .jpegs = rest(o->jpegs, b->jpegs),
                          .ofas = rest(o->ofas, b->ofas) };
}

static bool sums_fit(const struct left *left, const struct occupancy *o, const struct gpu_model *b,
                     const struct profile *p)
{
    return p->slices <= left->slices && p->decoders <= left->decoders &&
           p->encoders <= left->encoders && p->jpegs <= left->jpegs && p->ofas <= left->ofas &&
           (!p->max || o->instances[p - b->profiles] < p->max);
}

bool occupancy_fits(const struct occupancy *o, const struct gpu_model *b, const struct profile *p,
                    uint32_t start)
{
    struct left left = sums_left(o, b);
    return profile_starts_at(p, start) && !(o->units & occupancy_mask(p, start)) &&
           sums_fit(&left, o, b, p);
}

uint32_t occupancy_free_placements(const struct occupancy *o, const struct gpu_model *b)
{
    struct left left = sums_left(o, b);
    uint32_t room = 0;
    for (uint32_t i = 0; i < b->profile_count; i++) {
        const struct profile *p = &b->profiles[i];
        if (!sums_fit(&left, o, b, p))
            continue;
        uint32_t run = occupancy_mask(p, 0);
        for (uint32_t k = 0; k < p->start_count; k++)
            room += !(o->units & run << p->starts[k]);
    }
    return room;
}
