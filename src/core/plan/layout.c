/* Planning of the MIG steps that bring one GPU to a desired layout. */
#include "core/plan/layout.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/gpu/gpu_address.h"
#include "core/gpu/unmanaged/unmanaged_process.h"
#include "core/plan/layout_instances.h"

static const char *const verdict_words[] = {
    "as wanted",   "to do",       "needs reboot", "busy",
    "needs reset", "unreachable", "impossible",   "invalid"
};
static const char *const action_words[] = { "keep", "destroy", "create", "move away", "move here" };

const char *layout_verdict_name(enum layout_verdict v)
{
    return verdict_words[v];
}

const char *layout_action_name(enum layout_action f)
{
    return action_words[f];
}

void layout_change_done(struct layout_change *ch)
{
    free(ch->lines);
    plan_done(&ch->steps);
    *ch = (struct layout_change){};
}

/* The working state for one GPU. */
struct planning {
    const struct inventory_gpu *from;
    const struct gpu *gpu;
    const struct gpu_model *gpu_model;
    const struct layout_rule *rule;
    struct solve_gi have[SOLVE_MAX];
    size_t have_count;
    struct wanted want;
    struct solve_result found;
    struct layout_change *ret;
};

static void refuse(struct planning *p, enum layout_verdict v, enum reason_code code,
                   const char *name, const char *text)
{
    struct reason_clause c = { .code = code };
    text_fit(c.name, sizeof c.name, name);
    text_fit(c.text, sizeof c.text, text);
    p->ret->verdict = v;
    reason_add(&p->ret->refusal, &c);
}

/* ---- existing instances ---- */

static bool in_use(const struct inventory_gpu *c, size_t slice)
{
    return c->slices[slice].holder.kind != HOLDER_NOBODY;
}

static void add_have(struct planning *p, size_t slice)
{
    assert(p->gpu->slices);
    const struct slice *s = &p->gpu->slices[slice];
    struct solve_gi *gi = p->have_count ? &p->have[p->have_count - 1] : NULL;
    const struct slice *last = gi ? &p->gpu->slices[gi->index] : s;
    if (!gi || last->gi != s->gi || last->start != s->start) {
        if (p->have_count == SOLVE_MAX)
            return; /* more than any GPU has */
        gi = &p->have[p->have_count++];
        *gi = (struct solve_gi){ .profile = gpu_model_profile_by_id(p->gpu_model, s->profile_id),
                                 .start = s->start,
                                 .units = s->units,
                                 .index = slice };
    }
    if (s->ci == NOT_AN_INSTANCE || gi->ci_count == SOLVE_CIS)
        return;
    gi->cis[gi->ci_count++] =
        (struct solve_ci){ .id = s->ci_profile_id,
                           .slices = s->full && gi->profile ? gi->profile->slices : s->ci_slices,
                           .start = s->full ? 0 : s->ci_start,
                           .busy = in_use(p->from, slice),
                           .index = slice };
}

/* ---- blocking holders ---- */

static void add_user(struct planning *p, const char *where, const struct holder *h)
{
    struct reason_clause c = { .code = REASON_ALLOCATION_USED, .holder = *h };
    text_fit(c.text, sizeof c.text, where);
    reason_add(&p->ret->refusal, &c);
}

static void add_blocker(struct planning *p, size_t slice)
{
    AUTO(text) struct text where = TEXT_INIT;
    address_add_text(&where, p->gpu, &p->gpu->slices[slice]);
    add_user(p, where.buf, &p->from->slices[slice].holder);
}

/* Every holder or unmanaged process blocks a MIG mode change. Returns false if there is none. */
static bool refuse_mode_change(struct planning *p, enum reason_code code)
{
    auto_free char *gpu = text_fmt("gpu%u", p->gpu->ordinal);
    bool is_free = inventory_gpu_unneeded(p->from);
    const struct gpu_process *idle = is_free ? unmanaged_process_on(p->gpu, NULL) : NULL;
    if (is_free && !idle)
        return false;
    refuse(p, LAYOUT_BUSY, code, "", "");
    if (idle) {
        struct holder h = { .kind = HOLDER_UNMANAGED, .pid = idle->pid };
        text_fit(h.name, sizeof h.name, idle->name);
        text_make_printable(h.name);
        add_user(p, gpu, &h);
    }
    if (p->from->holder.kind != HOLDER_NOBODY)
        add_user(p, gpu, &p->from->holder);
    for (size_t i = 0; i < p->from->share_count; i++)
        add_user(p, gpu, &p->from->shares[i].holder);
    if (p->from->paused_count)
        add_user(p, gpu, &p->from->paused);
    for (size_t i = 0; i < p->gpu->slice_count; i++)
        if (in_use(p->from, i))
            add_blocker(p, i);
    return true;
}

/* ---- steps and lines ---- */

static struct layout_slice_change *add_line(struct planning *p, enum layout_action fate,
                                            size_t slice)
{
    struct layout_change *r = p->ret;
    ARRAY_ROOM(r->lines, r->line_alloc, r->line_count + 1);
    struct layout_slice_change *l = &r->lines[r->line_count++];
    *l = (struct layout_slice_change){ .fate = fate, .slice = slice, .ci_start = LAYOUT_ANYWHERE };
    if (slice == SIZE_MAX)
        return l;
    const struct slice *s = &p->gpu->slices[slice];
    AUTO(text) struct text name = TEXT_INIT;
    slice_add_profile(&name, p->gpu, s);
    (void)snprintf(l->profile, sizeof l->profile, "%s", name.buf);
    l->start = s->start;
    l->ci_start = s->ci == NOT_AN_INSTANCE || s->full ? LAYOUT_ANYWHERE : s->ci_start;
    l->busy = in_use(p->from, slice);
    return l;
}

static struct mig_step *add_step(struct planning *p, enum mig_step_kind kind,
                                 const struct profile *profile, uint32_t start)
{
    struct mig_step *s = plan_add(&p->ret->steps, kind, p->gpu);
    s->profile_id = profile->id;
    memcpy(s->profile, profile->name, sizeof s->profile);
    s->start = start;
    s->units = profile->units;
    return s;
}

static void destroy_ci(struct planning *p, const struct solve_gi *gi, size_t slice)
{
    const struct slice *s = &p->gpu->slices[slice];
    struct mig_step *step = add_step(p, STEP_CI_DESTROY, gi->profile, gi->start);
    step->gi = s->gi;
    step->ci = s->ci;
    step->ci_profile_id = s->ci_profile_id;
    step->ci_start = s->ci_start;
    step->ci_slices = s->ci_slices;
    memcpy(step->uuid, s->uuid, sizeof step->uuid);
}

static void destroy_gi(struct planning *p, const struct solve_gi *gi)
{
    for (uint32_t i = 0; i < gi->ci_count; i++)
        destroy_ci(p, gi, gi->cis[i].index);
    add_step(p, STEP_GI_DESTROY, gi->profile, gi->start)->gi = p->gpu->slices[gi->index].gi;
}

static void gi_lines(struct planning *p, const struct solve_gi *gi, enum layout_action fate)
{
    for (uint32_t i = 0; i < gi->ci_count; i++)
        (void)add_line(p, fate, gi->cis[i].index);
    if (!gi->ci_count)
        (void)add_line(p, fate, gi->index);
}

static void create_ci(struct planning *p, const struct solve_gi *gi, uint32_t start, uint32_t ci,
                      uint32_t ci_start, enum layout_action fate, uint32_t gi_id)
{
    const struct solve_ci *want = &gi->cis[ci];
    bool part = want->slices < gi->profile->slices;
    const struct ci_profile *kind = part ? profile_ci_by_id(gi->profile, want->id) : NULL;
    struct mig_step *s = add_step(p, STEP_CI_CREATE, gi->profile, start);
    s->gi = gi_id;
    s->ci_profile_id = want->id;
    s->ci_slices = want->slices;
    s->ci_start = ci_start;
    struct layout_slice_change *l = add_line(p, fate, SIZE_MAX);
    AUTO(text) struct text name = TEXT_INIT;
    if (part && !kind)
        text_addf(&name, "%uc.", want->slices);
    text_add(&name, kind ? kind->name : gi->profile->name);
    (void)snprintf(l->profile, sizeof l->profile, "%s", name.buf);
    l->start = start;
    l->ci_start = part ? ci_start : LAYOUT_ANYWHERE;
    p->ret->created++;
}

/*
 * Destroys the GPU instances that the solution drops, and the dropped compute instances within the
 * others.
 */
static void destroy_all(struct planning *p)
{
    int away[GPU_MODEL_PROFILES_MAX] = {};
    for (size_t w = 0; w < p->want.count; w++)
        away[p->want.gis[w].profile - p->gpu_model->profiles]++;
    for (size_t h = 0; h < p->have_count; h++)
        if (p->have[h].profile && p->found.kept[h] != SOLVE_MAX)
            away[p->have[h].profile - p->gpu_model->profiles]--;
    for (size_t h = 0; h < p->have_count; h++) {
        const struct solve_gi *gi = &p->have[h];
        if (!gi->profile) {
            gi_lines(p, gi, LAYOUT_ACTION_KEEP);
            continue;
        }
        if (p->found.kept[h] == SOLVE_MAX) {
            bool moves = away[gi->profile - p->gpu_model->profiles]-- > 0;
            destroy_gi(p, gi);
            gi_lines(p, gi, moves ? LAYOUT_ACTION_MOVE_AWAY : LAYOUT_ACTION_DESTROY);
            continue;
        }
        for (uint32_t i = 0; i < gi->ci_count; i++) {
            bool kept = p->found.ci_kept[h][i] != SOLVE_CIS;
            if (!kept)
                destroy_ci(p, gi, gi->cis[i].index);
            (void)add_line(p, kept ? LAYOUT_ACTION_KEEP : LAYOUT_ACTION_DESTROY, gi->cis[i].index);
            p->ret->kept += kept;
        }
    }
}

static size_t have_of(const struct planning *p, size_t want)
{
    for (size_t h = 0; h < p->have_count; h++)
        if (p->found.kept[h] == want)
            return h;
    return SOLVE_MAX;
}

static bool ci_there(const struct planning *p, size_t have, uint32_t ci)
{
    for (uint32_t i = 0; have != SOLVE_MAX && i < p->have[have].ci_count; i++)
        if (p->found.ci_kept[have][i] == ci)
            return true;
    return false;
}

/* Counts the instances of this profile that are destroyed in order to be re-created elsewhere. */
static uint32_t moved_away(const struct planning *p, const struct profile *profile)
{
    uint32_t n = 0;
    for (size_t h = 0; h < p->have_count; h++)
        for (size_t i = 0; i < p->ret->line_count; i++)
            n += p->have[h].profile == profile &&
                 p->ret->lines[i].fate == LAYOUT_ACTION_MOVE_AWAY &&
                 p->ret->lines[i].slice == p->have[h].index;
    return n;
}

static void create_gi(struct planning *p, size_t want, uint32_t *left_to_move)
{
    const struct solve_gi *gi = &p->want.gis[want];
    uint32_t start = p->found.starts[want];
    size_t have = have_of(p, want);
    uint32_t *left = &left_to_move[gi->profile - p->gpu_model->profiles];
    enum layout_action fate = LAYOUT_ACTION_CREATE;
    if (have == SOLVE_MAX) {
        fate = *left > 0 ? LAYOUT_ACTION_MOVE_HERE : LAYOUT_ACTION_CREATE;
        *left -= *left > 0;
        (void)add_step(p, STEP_GI_CREATE, gi->profile, start);
    }
    uint32_t id = have == SOLVE_MAX ? NOT_AN_INSTANCE : p->gpu->slices[p->have[have].index].gi;
    for (uint32_t i = 0; i < gi->ci_count; i++)
        if (!ci_there(p, have, i))
            create_ci(p, gi, start, i, p->found.ci_starts[want][i], fate, id);
}

static void create_all(struct planning *p)
{
    uint32_t left[GPU_MODEL_PROFILES_MAX];
    for (uint32_t i = 0; i < p->gpu_model->profile_count; i++)
        left[i] = moved_away(p, &p->gpu_model->profiles[i]);
    for (uint32_t at = 0; at < GPU_MODEL_UNITS_MAX; at++)
        for (size_t w = 0; w < p->want.count; w++)
            if (p->found.starts[w] == at)
                create_gi(p, w, left);
}

static int by_place(const void *a, const void *b)
{
    const struct layout_slice_change *x = a, *y = b;
    if (x->start != y->start)
        return x->start < y->start ? -1 : 1;
    uint32_t cx = x->ci_start == LAYOUT_ANYWHERE ? 0 : x->ci_start;
    uint32_t cy = y->ci_start == LAYOUT_ANYWHERE ? 0 : y->ci_start;
    if (cx != cy)
        return cx < cy ? -1 : 1;
    return x->slice < y->slice ? -1 : x->slice > y->slice; /* existing slices before new ones */
}

/* ---- verdicts ---- */

static void finish(struct planning *p)
{
    struct layout_change *r = p->ret;
    if (r->line_count)
        qsort(r->lines, r->line_count, sizeof *r->lines, by_place);
    for (size_t i = 0; i < r->line_count; i++)
        r->destroyed += r->lines[i].fate == LAYOUT_ACTION_DESTROY ||
                        r->lines[i].fate == LAYOUT_ACTION_MOVE_AWAY;
    r->moved = p->found.moved;
    r->verdict = r->steps.count ? LAYOUT_TO_DO : LAYOUT_AS_WANTED;
}

/* Finds the largest part of the layout that fits without touching busy slices. */
static void offer_nearest(struct planning *p)
{
    struct solve_result r;
    uint32_t counts[GPU_MODEL_PROFILES_MAX] = {};
    AUTO(text) struct text t = TEXT_INIT;
    solve(p->gpu_model, p->want.gis, p->want.count, p->have, p->have_count, true, &r);
    if (!r.found || r.busy_lost || r.left_out == p->want.count)
        return;
    for (size_t w = 0; w < p->want.count; w++)
        if (r.starts[w] != SOLVE_ANYWHERE)
            counts[p->want.gis[w].profile - p->gpu_model->profiles]++;
    wanted_instances_format(&t, p->gpu_model, counts);
    (void)snprintf(p->ret->nearest, sizeof p->ret->nearest, "%s", t.buf);
}

/* Reports two desired instances whose fixed positions overlap. */
static bool add_overlap(struct planning *p)
{
    for (size_t i = 0; i < p->want.count; i++)
        for (size_t k = 0; k < i; k++) {
            const struct solve_gi *a = &p->want.gis[k], *b = &p->want.gis[i];
            struct reason_clause c = { .code = REASON_OVERLAP };
            if (a->start == SOLVE_ANYWHERE || b->start == SOLVE_ANYWHERE ||
                a->start + a->units <= b->start || b->start + b->units <= a->start)
                continue;
            (void)snprintf(c.text, sizeof c.text, "%s@%u and %s@%u", a->profile->name, a->start,
                           b->profile->name, b->start); /* it fits */
            reason_add(&p->ret->refusal, &c);
            return true;
        }
    return false;
}

/* Reports an existing instance with an unknown profile, which is never modified. */
static bool add_unknown(struct planning *p)
{
    for (size_t h = 0; h < p->have_count; h++)
        if (!p->have[h].profile) {
            reason_add(&p->ret->refusal,
                       &(struct reason_clause){ .code = REASON_BESIDE_UNKNOWN_SLICE,
                                                .requested = p->have[h].start });
            return true;
        }
    return false;
}

static void refuse_impossible(struct planning *p)
{
    AUTO(text) struct text t = TEXT_INIT;
    wanted_instances_format(&t, p->gpu_model, p->want.requested);
    refuse(p, LAYOUT_IMPOSSIBLE, REASON_LAYOUT_IMPOSSIBLE, "", t.buf);
    if (wanted_instances_check_totals(p->gpu_model, &p->want, &p->ret->refusal) == 0 &&
        !add_overlap(p) && !add_unknown(p))
        reason_add(&p->ret->refusal, &(struct reason_clause){ .code = REASON_ARRANGEMENT });
}

static bool sums_fit(const struct planning *p)
{
    return p->want.count < SOLVE_MAX &&
           wanted_instances_check_totals(p->gpu_model, &p->want, NULL) == 0;
}

static void refuse_busy(struct planning *p)
{
    refuse(p, LAYOUT_BUSY, REASON_RECONFIG_BUSY, "", "");
    for (size_t h = 0; h < p->have_count; h++)
        for (uint32_t i = 0; i < p->have[h].ci_count; i++) {
            bool goes = p->found.kept[h] == SOLVE_MAX || p->found.ci_kept[h][i] == SOLVE_CIS;
            if (p->have[h].profile && p->have[h].cis[i].busy && goes)
                add_blocker(p, p->have[h].cis[i].index);
        }
    offer_nearest(p);
}

static void enable_mig(struct planning *p)
{
    bool on = p->gpu->mig_now && p->gpu->mig_pending;
    if (on)
        return;
    p->ret->mig_switch = 1;
    (void)plan_add(&p->ret->steps, STEP_MIG_ON, p->gpu);
    if (!p->gpu->mig_now)
        (void)refuse_mode_change(p, REASON_MIG_ON_BUSY);
}

static void plan_slices(struct planning *p)
{
    bool on = p->gpu->mig_now;
    for (size_t i = 0; on && i < p->gpu->slice_count; i++)
        add_have(p, i);
    int code = wanted_instances_resolve(p->gpu_model, p->rule, &p->want, &p->ret->refusal);
    (void)snprintf(p->ret->warning, sizeof p->ret->warning, "%s", p->want.warning);
    if (code < 0) {
        p->ret->verdict = LAYOUT_INVALID;
        return;
    }
    if (sums_fit(p))
        solve(p->gpu_model, p->want.gis, p->want.count, p->have, p->have_count, false, &p->found);
    if (!p->found.found) {
        refuse_impossible(p);
        offer_nearest(p);
        return;
    }
    if (p->found.busy_lost) {
        refuse_busy(p);
        return;
    }
    enable_mig(p);
    if (p->ret->verdict != LAYOUT_AS_WANTED)
        return;
    destroy_all(p);
    create_all(p);
    finish(p);
}

static void plan_whole(struct planning *p)
{
    if (!p->gpu->mig_capable || (!p->gpu->mig_now && !p->gpu->mig_pending))
        return;
    p->ret->mig_switch = 0;
    if (p->gpu->mig_now && refuse_mode_change(p, REASON_MIG_OFF_BUSY))
        return;
    for (size_t i = 0; p->gpu->mig_now && i < p->gpu->slice_count; i++)
        add_have(p, i);
    for (size_t h = 0; h < p->have_count; h++) {
        if (!p->have[h].profile) {
            refuse(p, LAYOUT_INVALID, REASON_SLICE_UNKNOWN, "", "");
            return;
        }
        destroy_gi(p, &p->have[h]);
        gi_lines(p, &p->have[h], LAYOUT_ACTION_DESTROY);
    }
    (void)plan_add(&p->ret->steps, STEP_MIG_OFF, p->gpu);
    finish(p);
}

/* Refuses a GPU whose state rules out any planning. */
static bool refuse_gpu(struct planning *p, int mig)
{
    const struct gpu *c = p->gpu;
    if (c->health == GPU_RESET_REQUIRED)
        refuse(p, LAYOUT_NEEDS_RESET, REASON_RESET_FIRST, "", c->health_detail);
    else if (c->health != GPU_OK)
        refuse(p, LAYOUT_UNREACHABLE, REASON_GPU_UNHEALTHY, gpu_health_name(c->health),
               c->health_detail);
    else if (mig == 1 && !c->mig_capable)
        refuse(p, LAYOUT_INVALID, REASON_GPU_NO_MIG, "", gpu_model_short_name(&c->gpu_model));
    else if (mig == 1 && c->mig_now && (c->slices_fixed || !(c->known & KNOWN_SLICES)))
        refuse(p, LAYOUT_UNREACHABLE, REASON_SLICES_HIDDEN, "", "");
    return p->ret->verdict != LAYOUT_AS_WANTED;
}

void layout_plan(const struct inventory_gpu *c, const struct layout_rule *w,
                 struct layout_change *ret)
{
    auto_free struct planning *p = mem_new(sizeof *p);
    int mig = layout_rule_mig_mode(w);
    *ret = (struct layout_change){ .mig_switch = -1 };
    *p = (struct planning){
        .from = c, .gpu = &c->gpu, .gpu_model = &c->gpu.gpu_model, .rule = w, .ret = ret
    };
    if (mig < 0 || refuse_gpu(p, mig))
        return;
    if (mig == 0)
        plan_whole(p);
    else if (w->has_slices)
        plan_slices(p);
    else {
        enable_mig(p);
        if (ret->verdict == LAYOUT_AS_WANTED)
            finish(p);
    }
    if (ret->verdict != LAYOUT_TO_DO)
        plan_done(&ret->steps);
}
