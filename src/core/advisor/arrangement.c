#include "core/advisor/arrangement.h"

#include <math.h>
#include <string.h>

#include "core/efficiency/right_size.h"
#include "core/plan/mig_occupancy.h"

/* Existing GPUs need fewer than 2,000 steps. The bound is for an unusual GPU model file. */
#define STEPS_MAX 200000u
#define EPSILON 1e-9

double arrangement_profile_size(const struct gpu_model *model, const struct profile *p)
{
    return fmax(profile_compute_ppm(model, p), profile_mem_ppm(model, p)) / PPM;
}

struct search {
    const struct gpu_model *model;
    const double *demand;
    bool usable[GPU_MODEL_PROFILES_MAX];
    struct occupancy now, best;
    double best_covered;
    uint32_t best_slices, steps;
};

static bool is_full(const struct search *s)
{
    for (uint32_t i = 0; i < s->model->profile_count; i++) {
        const struct profile *p = &s->model->profiles[i];
        for (uint32_t k = 0; s->usable[i] && k < p->start_count; k++)
            if (occupancy_fits(&s->now, s->model, p, p->starts[k]))
                return false;
    }
    return true;
}

static void consider(struct search *s)
{
    double covered = 0;
    uint32_t slices = 0;
    for (uint32_t i = 0; i < s->model->profile_count; i++) {
        covered += fmin(s->now.instances[i], s->demand[i]) *
                   arrangement_profile_size(s->model, &s->model->profiles[i]);
        slices += s->now.instances[i];
    }
    bool better = covered > s->best_covered + EPSILON ||
                  (covered > s->best_covered - EPSILON && slices < s->best_slices);
    if (!better || !is_full(s))
        return;
    s->best = s->now;
    s->best_covered = covered;
    s->best_slices = slices;
}

/* NOLINTNEXTLINE(misc-no-recursion): at most one level for each memory unit */
static void fill_from(struct search *s, uint32_t unit)
{
    if (unit >= s->model->units) {
        consider(s);
        return;
    }
    if (++s->steps > STEPS_MAX)
        return;
    for (uint32_t i = 0; i < s->model->profile_count; i++) {
        const struct profile *p = &s->model->profiles[i];
        if (!s->usable[i] || !profile_starts_at(p, unit) ||
            !occupancy_fits(&s->now, s->model, p, unit))
            continue;
        occupancy_add(&s->now, s->model, p, unit);
        fill_from(s, unit + p->units);
        occupancy_remove(&s->now, s->model, p, unit);
    }
    fill_from(s, unit + 1);
}

bool arrangement_find(const struct gpu_model *model, const double demand[GPU_MODEL_PROFILES_MAX],
                      struct arrangement *ret)
{
    struct search s = { .model = model, .demand = demand };
    for (uint32_t i = 0; i < model->profile_count; i++)
        s.usable[i] = right_size_uses_profile(model, &model->profiles[i]);
    fill_from(&s, 0);
    if (s.best_slices)
        memcpy(ret->counts, s.best.instances, sizeof ret->counts);
    return s.best_slices > 0;
}
