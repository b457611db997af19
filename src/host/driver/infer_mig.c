#include "host/driver/infer_mig.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"

static const struct profile *profile_by_size(const struct gpu_model *b,
                                             const nvmlDeviceAttributes_t *a)
{
    const struct profile *best = NULL;
    long long best_distance = 0;
    for (uint32_t i = 0; i < b->profile_count; i++) {
        const struct profile *p = &b->profiles[i];
        /* Media engines distinguish profiles of the same size. */
        long long distance = llabs((long long)(p->mem_bytes >> 20) - (long long)a->memorySizeMB) +
                             (p->decoders != a->sharedDecoderCount) +
                             (p->ofas != a->sharedOfaCount);
        if (p->slices == a->gpuInstanceSliceCount && (!best || distance < best_distance)) {
            best = p;
            best_distance = distance;
        }
    }
    return best;
}

bool infer_profile(const struct gpu_model *b, const char *name, const nvmlDeviceAttributes_t *a,
                   struct slice *s)
{
    const char *mig = strstr(name, "MIG ");
    const char *word = mig ? mig + strlen("MIG ") : "";
    uint32_t ci_slices = a->computeInstanceSliceCount;
    if (isdigit((unsigned char)word[0]) && word[1] == 'c' && word[2] == '.') {
        ci_slices = (uint32_t)(word[0] - '0');
        word += strlen("1c.");
    }
    const struct profile *p = gpu_model_profile_by_name(b, word);
    const struct profile *alike = profile_by_size(b, a);
    if (!p || (alike && text_starts(alike->name, p->name))) /* the name may lack its "+me" */
        p = alike;
    if (!p)
        return false;
    s->profile_id = p->id;
    s->units = p->units;
    s->ci_slices = ci_slices ? ci_slices : p->slices;
    s->full = s->ci_slices == p->slices;
    return true;
}

/* The power of two that is nearest to how often the smallest profile fits in the largest. */
static uint32_t count_units(uint64_t least_bytes, uint64_t most_bytes)
{
    uint32_t units = 1;
    while (units < GPU_MODEL_UNITS_MAX && least_bytes * units * 3 < most_bytes * 2)
        units *= 2;
    return units;
}

void infer_geometry(struct gpu_model *b)
{
    uint64_t least = UINT64_MAX, most = 1;
    for (const struct profile *p = b->profiles; p < b->profiles + b->profile_count; p++) {
        least = p->mem_bytes < least ? p->mem_bytes : least;
        most = p->mem_bytes > most ? p->mem_bytes : most;
    }
    uint32_t total = count_units(least, most);
    for (struct profile *p = b->profiles; p < b->profiles + b->profile_count; p++) {
        uint32_t units = (uint32_t)((p->mem_bytes * total + most / 2) / most);
        p->units = units ? units : 1;
        p->start_count = 0;
        for (uint32_t start = 0; start + p->units <= total; start += p->units)
            p->starts[p->start_count++] = (uint8_t)start;
        p->unconfirmed = true;
    }
}

/* Backtracking over the slices from `index` on; `used` has a bit per occupied memory unit. */
static bool place_from(struct gpu *c, size_t index, uint32_t used)
{
    if (index == c->slice_count)
        return true;
    struct slice *s = &c->slices[index];
    for (size_t i = index; i > 0; i--) {
        const struct slice *sibling = &c->slices[i - 1];
        if (sibling->gi != s->gi)
            continue;
        s->start = sibling->start;
        s->ci_start = sibling->ci_start + sibling->ci_slices;
        return place_from(c, index + 1, used);
    }
    const struct profile *p = gpu_model_profile_by_id(&c->gpu_model, s->profile_id);
    for (uint32_t i = 0; p && i < p->start_count; i++) {
        uint32_t units = ((UINT32_C(1) << p->units) - 1) << p->starts[i];
        s->start = p->starts[i];
        if (!(used & units) && place_from(c, index + 1, used | units))
            return true;
    }
    return false;
}

bool infer_placements(struct gpu *c)
{
    return place_from(c, 0, 0);
}
