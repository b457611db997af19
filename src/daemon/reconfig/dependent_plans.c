/* Finds the plans that later ones rely on, and those whose preconditions no longer hold. */
#include "daemon/reconfig/dependent_plans.h"

#include "base/text.h"
#include "core/gpu/predict_step.h"
#include "daemon/gpus/gpus.h"

bool reconfig_has_dependents(const struct daemon *d, const struct reconfig *c)
{
    const struct reconfig *later;
    for (size_t k = 0; k < c->apply.plan.count; k++) {
        const struct mig_step *s = &c->apply.plan.steps[k];
        if (s->kind != STEP_MIG_ON && s->kind != STEP_GI_DESTROY)
            continue;
        for (size_t i = 0; (later = reconfig_next(d, &i));)
            if (later->plan_id > c->plan_id && !later->cancelled &&
                apply_touches(&later->apply, s->gpu_uuid))
                return true;
    }
    return false;
}

/* Can step `at` create its GPU instance, once the steps before it have been applied to `now`? */
static bool has_room(const struct gpu *now, const struct plan *p, size_t at)
{
    const struct mig_step *s = &p->steps[at];
    struct gpu gpu;
    gpu_copy(now, &gpu);
    for (size_t i = 0; i < at; i++)
        if (text_same(p->steps[i].gpu_uuid, s->gpu_uuid))
            gpu_predict_step(&gpu, &p->steps[i]);
    bool room = gpu.mig_now;
    for (size_t i = 0; room && i < gpu.slice_count; i++) {
        const struct slice *other = &gpu.slices[i];
        room = other->start >= s->start + s->units || s->start >= other->start + other->units;
    }
    gpu_done(&gpu);
    return room;
}

bool reconfig_is_outdated(const struct daemon *d, const struct reconfig *c)
{
    const struct apply *a = &c->apply;
    if (a->state != APPLY_RUNNING || a->at > 0 || a->reset_next)
        return false;
    for (size_t i = 0; i < a->plan.count; i++) {
        const struct gpu_record *m = gpus_find(d, a->plan.steps[i].gpu_uuid);
        bool known = m && m->seen && !m->silent && m->last.health == GPU_OK;
        if (known && a->plan.steps[i].kind == STEP_GI_CREATE && !has_room(&m->last, &a->plan, i))
            return true;
    }
    return false;
}
