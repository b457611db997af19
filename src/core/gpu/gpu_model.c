#include "core/gpu/gpu_model.h"

#include <string.h>
#include <strings.h>

#include "base/text.h"

const struct profile *gpu_model_profile_by_id(const struct gpu_model *b, uint32_t id)
{
    for (uint32_t i = 0; i < b->profile_count; i++)
        if (b->profiles[i].id == id)
            return &b->profiles[i];
    return NULL;
}

bool profile_name_matches(const char *name, const char *asked)
{
    if (strncasecmp(asked, "MIG ", 4) == 0)
        asked += 4;
    return strcasecmp(name, asked) == 0;
}

const struct profile *gpu_model_profile_by_name(const struct gpu_model *b, const char *name)
{
    for (uint32_t i = 0; i < b->profile_count; i++)
        if (profile_name_matches(b->profiles[i].name, name))
            return &b->profiles[i];
    return NULL;
}

/* Several profiles can span all slices: take the most multiprocessors that the instance has. */
const struct ci_profile *profile_full_ci(const struct profile *p)
{
    const struct ci_profile *best = NULL;
    for (uint32_t i = 0; i < p->ci_count; i++) {
        const struct ci_profile *ci = &p->cis[i];
        if (ci->slices != p->slices)
            continue;
        if (!best || (ci->sms <= p->sms && (ci->sms > best->sms || best->sms > p->sms)))
            best = ci;
    }
    return best;
}

const struct ci_profile *profile_ci_by_id(const struct profile *p, uint32_t id)
{
    for (uint32_t i = 0; i < p->ci_count; i++)
        if (p->cis[i].id == id)
            return &p->cis[i];
    return NULL;
}

bool profile_starts_at(const struct profile *p, uint32_t start)
{
    for (uint32_t i = 0; i < p->start_count; i++)
        if (p->starts[i] == start)
            return true;
    return false;
}

const char *gpu_model_short_name(const struct gpu_model *b)
{
    return text_starts(b->name, "NVIDIA ") ? b->name + strlen("NVIDIA ") : b->name;
}

char *gpu_model_profiles_text(const struct gpu_model *b)
{
    struct text t = TEXT_INIT;
    text_add(&t, b->name[0] ? gpu_model_short_name(b) : "An unresponsive GPU");
    if (!b->name[0])
        text_add(&t, " does not list its profiles");
    else if (!b->profile_count)
        text_add(&t, b->activation == MIG_NONE
                         ? " does not support MIG"
                         : " does not list its profiles while MIG is off; an operator can enable "
                           "it with: divvy mode GPU slices");
    uint32_t named = 0;
    for (uint32_t i = 0; i < b->profile_count; i++)
        if (b->profiles[i].name[0])
            text_addf(&t, "%s%s", named++ ? ", " : " has ", b->profiles[i].name);
    if (named < b->profile_count)
        text_addf(&t, "%s profiles for which the driver reports no name; run 'divvy doctor'",
                  named ? ", and" : " has");
    return text_take(&t);
}

static uint32_t fraction_ppm(uint32_t part, uint32_t whole)
{
    if (!whole || part >= whole)
        return 1000000;
    return (uint32_t)((uint64_t)part * 1000000 / whole);
}

uint32_t profile_compute_ppm(const struct gpu_model *b, const struct profile *p)
{
    return fraction_ppm(p->slices, b->slices);
}

uint32_t profile_mem_ppm(const struct gpu_model *b, const struct profile *p)
{
    return fraction_ppm(p->units, b->units);
}

bool gpu_model_mig_needs_reset(const struct gpu_model *b)
{
    static const uint32_t ampere_cc_major = 8;
    return b->activation == MIG_BY_RESET ||
           (b->activation == MIG_ACTIVATION_UNKNOWN && b->cc_major == ampere_cc_major);
}

uint64_t gpu_model_usable_bytes(const struct gpu_model *b)
{
    return b->mem_bytes > b->reserved_bytes ? b->mem_bytes - b->reserved_bytes : 0;
}
