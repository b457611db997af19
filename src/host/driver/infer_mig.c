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
