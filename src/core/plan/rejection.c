/* Reasons why a request cannot be placed. */
#include "core/plan/rejection.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "core/gpu/compute_instance.h"
#include "core/plan/same_gpu_type.h"
#include "core/plan/greedy_search.h"
#include "core/plan/share_rejection.h"

#define NAMED_MAX 4 /* the most GPUs, holders or models listed in one reason */

static struct reason_clause about(enum reason_code code, const struct request *asks)
{
    return (struct reason_clause){ .code = code, .request = *asks };
}

static void add_text(struct reason *r, struct reason_clause c, const char *text)
{
    text_fit(c.text, sizeof c.text, text);
    reason_add(r, &c);
}

static void add_gpu(struct reason *r, enum reason_code code, const struct search_gpu *c,
                    const char *text)
{
    add_text(r, (struct reason_clause){ .code = code, .gpu = c->from->gpu.ordinal }, text);
}

/* True if the GPU is unavailable or not of the requested type. */
static bool is_excluded(const struct search_gpu *c)
{
    return c->closed || c->left_out;
}

static bool same_geometry(const struct gpu_model *a, const struct gpu_model *b)
{
    if (strcmp(a->name, b->name) != 0 || a->profile_count != b->profile_count)
        return false;
    for (uint32_t i = 0; i < a->profile_count; i++)
        if (strcmp(a->profiles[i].name, b->profiles[i].name) != 0)
            return false;
    return true;
}

/* True if no earlier eligible GPU has the same model as GPU `i`. */
static bool first_of_gpu_model(const struct search_space *s, size_t i)
{
    for (size_t k = 0; k < i; k++)
        if (!is_excluded(&s->gpus[k]) && same_geometry(s->gpus[k].gpu_model, s->gpus[i].gpu_model))
            return false;
    return true;
}

static void add_gpu_models(struct reason *r, const struct search_space *s)
{
    int named = 0;
    for (size_t i = 0; i < s->gpu_count && named < NAMED_MAX; i++) {
        if (is_excluded(&s->gpus[i]) || !first_of_gpu_model(s, i))
            continue;
        struct reason_clause c = reason_profiles_clause(s->gpus[i].gpu_model);
        reason_add(r, &c);
        named++;
    }
}

static bool gpu_model_serves(const struct search_gpu *c, const struct request *r)
{
    struct request_fit fits[GPU_MODEL_PROFILES_MAX + 1];
    return request_fits_gpu(r, &c->from->gpu, fits) > 0 || search_gpu_offers_share(c, r);
}

/* True if the GPU can serve one task: something fits, and its mode allows that allocation. */
static bool gpu_serves(const struct search_gpu *c, const struct request *r)
{
    struct request_fit fits[GPU_MODEL_PROFILES_MAX + 1];
    size_t n = request_fits_gpu(r, &c->from->gpu, fits);
    for (size_t i = 0; i < n; i++)
        if (fits[i].profile
                ? search_gpu_offers_slices(c)
                : (search_gpu_offers_whole(c) || r->benchmark) && !search_gpu_withholds_whole(c, r))
            return true;
    return search_gpu_offers_share(c, r);
}

/* Parses "2g.20gb" into 2 and 20. Returns false for any other form. */
static bool profile_numbers(const char *name, unsigned int *ret_slices, unsigned int *ret_gb)
{
    return sscanf(name, "%2ug.%4ugb", ret_slices, ret_gb) == 2;
}

/* "2g" */
static bool slices_alone(const char *name, unsigned int *ret_slices)
{
    int end = 0;
    return sscanf(name, "%2ug%n", ret_slices, &end) == 1 && end > 0 && !name[end];
}

static unsigned int apart(unsigned int a, unsigned int b)
{
    return a > b ? a - b : b - a;
}

/* Returns the profile closest to the requested one among the eligible GPUs, or NULL. */
static const struct profile *nearest(const struct search_space *s, const char *asked,
                                     unsigned int *ret_gb)
{
    const struct profile *best = NULL;
    unsigned int slices, best_apart = UINT32_MAX;
    asked = compute_instance_parent_profile(asked);
    *ret_gb = 0;
    if (!profile_numbers(asked, &slices, ret_gb) && !slices_alone(asked, &slices))
        return NULL;
    for (size_t i = 0; i < s->gpu_count; i++) {
        const struct gpu_model *b = s->gpus[i].gpu_model;
        for (uint32_t k = 0; !is_excluded(&s->gpus[i]) && k < b->profile_count; k++) {
            unsigned int has_slices, has_gb;
            if (!profile_numbers(b->profiles[k].name, &has_slices, &has_gb))
                continue;
            unsigned int d = 1000 * apart(slices, has_slices) + apart(*ret_gb, has_gb);
            if (d < best_apart) {
                best_apart = d;
                best = &b->profiles[k];
            }
        }
    }
    return best;
}

static void refuse_profile(const struct search_space *s, const struct request *asks,
                           struct reason *r)
{
    unsigned int gb;
    const struct profile *p = nearest(s, asks->profile, &gb);
    struct reason_clause c = about(REASON_UNKNOWN_PROFILE, asks);
    reason_add(r, &c);
    add_gpu_models(r, s);
    if (!p)
        return;
    c = (struct reason_clause){ .code = REASON_NEAREST, .count = gb };
    text_fit(c.profile, sizeof c.profile, p->name);
    reason_add(r, &c);
}

static void refuse_need(const struct search_space *s, const struct request *asks, struct reason *r)
{
    const struct search_gpu *largest = NULL;
    for (size_t i = 0; i < s->gpu_count; i++)
        if (!is_excluded(&s->gpus[i]) &&
            (!largest || s->gpus[i].gpu_model->mem_bytes > largest->gpu_model->mem_bytes))
            largest = &s->gpus[i];
    if (!largest)
        return;
    struct reason_clause c = about(REASON_TOO_LARGE, asks);
    c.request.count = 1;
    c.gpu = largest->from->gpu.ordinal;
    c.max = largest->gpu_model->mem_bytes;
    if (request_memory_bytes(asks) <= c.max) /* only the driver's reserve is in the way */
        c.max = gpu_model_usable_bytes(largest->gpu_model);
    add_text(r, c, gpu_model_short_name(largest->gpu_model));
}

/* Lists the GPUs whose model could serve the request. */
static void add_gpus(struct reason *r, const struct search_space *s, const struct request *asks)
{
    int named = 0;
    for (size_t i = 0; i < s->gpu_count && named < NAMED_MAX; i++) {
        if (is_excluded(&s->gpus[i]) || !gpu_model_serves(&s->gpus[i], asks))
            continue;
        add_gpu(r, REASON_GPU_FITS, &s->gpus[i], "");
        named++;
    }
}

/* Slices of a fixed layout or of another program are never destroyed, so they can block forever. */
static void add_kept(struct reason *r, const struct search_space *s, const struct request *asks)
{
    for (size_t i = 0; i < s->gpu_count; i++) {
        const struct search_gpu *c = &s->gpus[i];
        if (is_excluded(c) || !(c->keeps || c->from->has_layout) || !gpu_serves(c, asks))
            continue;
        add_gpu(r, c->from->has_layout ? REASON_GPU_LAYOUT : REASON_GPU_FOUND, c, "");
        return;
    }
}

/* Lists, for each type, the number of GPUs that could serve the request. */
static void add_gpu_types(struct reason *r, const struct search_space *s,
                          const struct request *asks)
{
    for (size_t i = 0; i < s->gpu_count; i++) {
        const struct gpu_model *b = s->gpus[i].gpu_model;
        uint32_t before = 0, all = 0;
        for (size_t k = 0; k < s->gpu_count; k++) {
            bool counts = !is_excluded(&s->gpus[k]) && gpu_serves(&s->gpus[k], asks) &&
                          gpu_types_equal(s->gpus[k].gpu_model, b);
            before += counts && k < i;
            all += counts;
        }
        if (!all || before || is_excluded(&s->gpus[i]) || !gpu_serves(&s->gpus[i], asks))
            continue;
        add_text(r, (struct reason_clause){ .code = REASON_GPU_TYPE, .count = all },
                 gpu_model_short_name(b));
    }
}

/* True if several GPU types can serve the request and it must use only one of them. */
static bool several_types_serve(const struct search_space *s, const struct request *r)
{
    const struct gpu_model *first = NULL;
    for (size_t i = 0; i < s->gpu_count; i++) {
        if (is_excluded(&s->gpus[i]) || !gpu_serves(&s->gpus[i], r))
            continue;
        if (first && !gpu_types_equal(first, s->gpus[i].gpu_model))
            return !search_mixes_models(s->inventory, r, s->rules);
        first = s->gpus[i].gpu_model;
    }
    return false;
}

static void refuse_count(const struct search_space *s, const struct request *asks, uint32_t served,
                         struct reason *r)
{
    bool kinds = several_types_serve(s, asks), whole = asks->kind == REQUEST_GPUS;
    struct reason_clause c = about(whole ? REASON_FEW_WHOLE : REASON_FEW_SLICES, asks);
    c.max = served;
    if (whole && kinds)
        c.code = REASON_FEW_OF_ONE_TYPE;
    reason_add(r, &c);
    if (whole && kinds)
        add_gpu_types(r, s, asks);
    if (whole)
        return;
    add_gpus(r, s, asks);
    if (kinds)
        reason_add(r, &(struct reason_clause){ .code = REASON_ONE_GPU_TYPE });
}

/* The server has GPUs, but none of the requested type. */
static void refuse_gpu(const struct search_space *s, const struct request *asks, struct reason *r)
{
    struct reason_clause c = about(REASON_UNKNOWN_GPU, asks);
    reason_add(r, &c);
    for (size_t i = 0; i < s->gpu_count; i++) {
        bool again = s->gpus[i].closed;
        uint32_t count = 0;
        for (size_t k = 0; k < s->gpu_count && !again; k++) {
            bool same =
                !s->gpus[k].closed && gpu_types_equal(s->gpus[k].gpu_model, s->gpus[i].gpu_model);
            again = same && k < i;
            count += same;
        }
        if (!again)
            add_text(r, (struct reason_clause){ .code = REASON_GPU_TYPE, .count = count },
                     gpu_model_short_name(s->gpus[i].gpu_model));
    }
}

/* Only shared GPUs remain, and a share requires an amount of memory. */
static bool refuse_compute(const struct search_space *s, const struct request *asks,
                           struct reason *r)
{
    for (size_t i = 0; i < s->gpu_count; i++)
        if (!is_excluded(&s->gpus[i]) && search_gpu_withholds_whole(&s->gpus[i], asks)) {
            add_gpu(r, REASON_SHARE_MEMORY, &s->gpus[i], "");
            return true;
        }
    return false;
}

/* True if each GPU that could serve the request needs a change of MIG mode that is impossible. */
static bool no_mode_helps(const struct search_space *s, const struct request *asks)
{
    for (const struct search_gpu *c = s->gpus; c < s->gpus + s->gpu_count; c++)
        if (!is_excluded(c) && gpu_model_serves(c, asks) &&
            (!inventory_mig_mode_is_fixed(c->from) ||
             asks->kind != (c->mig ? REQUEST_GPUS : REQUEST_SLICES)))
            return false;
    return true;
}

/* The GPU models could serve the request, but the configured modes do not allow it. */
static void refuse_mode(const struct search_space *s, const struct request *asks, struct reason *r)
{
    struct reason_clause c = about(REASON_MODE, asks);
    c.count = no_mode_helps(s, asks);
    if (refuse_compute(s, asks, r))
        return;
    reason_add(r, &c);
    add_gpus(r, s, asks);
}

void rejection_explain_never(const struct search_space *s, const struct request *asks,
                             uint32_t served, struct reason *ret)
{
    size_t open = 0, named = 0, gpu_models = 0, serving = 0;
    for (size_t i = 0; i < s->gpu_count; i++) {
        const struct search_gpu *c = &s->gpus[i];
        open += !c->closed;
        named += !is_excluded(c);
        /* Partial compute instances are never created for a job; they must already exist. */
        bool part =
            asks->profile[0] && compute_instance_parent_profile(asks->profile) != asks->profile;
        gpu_models += !is_excluded(c) && gpu_model_serves(c, asks) && (served || !part);
        serving += !is_excluded(c) && gpu_serves(c, asks);
    }
    ret->count = 0;
    if (!s->gpu_count)
        reason_add(ret, &(struct reason_clause){ .code = REASON_NO_GPU });
    else if (!open)
        reason_add(ret, &(struct reason_clause){ .code = REASON_NO_GPU_OPEN });
    else if (!named)
        refuse_gpu(s, asks, ret);
    else if (!gpu_models && asks->mps)
        share_rejection_explain_mps(s, asks, ret);
    else if (!gpu_models && asks->kind == REQUEST_SLICES)
        refuse_profile(s, asks, ret);
    else if (!gpu_models)
        refuse_need(s, asks, ret);
    else if (!serving && asks->kind == REQUEST_GPUS && asks->count > named)
        reason_add(ret, &(struct reason_clause){
                            .code = REASON_FEW_GPUS, .requested = asks->count, .max = named });
    else if (!serving)
        refuse_mode(s, asks, ret);
    else
        refuse_count(s, asks, served, ret);
    if (serving && gpu_models)
        add_kept(ret, s, asks);
}

static bool same_holder(const struct holder *a, const struct holder *b)
{
    bool numbered = a->kind == HOLDER_JOB || a->kind == HOLDER_LEASE;
    return a->kind == b->kind && (numbered ? a->job_id == b->job_id : a->pid == b->pid);
}

static struct reason_clause held_by(enum reason_code code, const struct search_gpu *c,
                                    const struct holder *h)
{
    struct reason_clause held = { .code = code, .gpu = c->from->gpu.ordinal, .holder = *h };
    held.holder.since_boot_us = held.holder.until_boot_us = 0;
    return held;
}

/* Lists each holder once. The last clause counts those that were omitted. */
static void add_holders(struct reason *r, const struct search_gpu *c)
{
    const struct inventory_gpu *from = c->from;
    const struct inventory_allocation *p;
    struct reason_clause last = { .code = REASON_GPU_USED, .gpu = from->gpu.ordinal };
    int named = 0;
    for (size_t i = 1; (p = inventory_allocation(from, i)); i++) {
        const struct holder *h = &p->holder;
        bool said = h->kind == HOLDER_NOBODY;
        for (size_t k = 1; k < i && !said; k++)
            said = same_holder(h, &inventory_allocation(from, k)->holder);
        if (said)
            continue;
        if (named == NAMED_MAX) {
            last.count++;
            continue;
        }
        if (named++)
            reason_add(r, &last);
        last = held_by(REASON_GPU_USED, c, h);
    }
    reason_add(r, &last);
}

static void add_closed(struct reason *r, const struct search_gpu *c)
{
    const struct inventory_gpu *from = c->from;
    if (c->closed == CLOSED_HEALTH)
        add_gpu(r, REASON_GPU_HEALTH, c, gpu_health_name(from->gpu.health));
    else if (c->closed == CLOSED_QUARANTINE)
        add_gpu(r, REASON_GPU_QUARANTINE, c, from->quarantine);
    else if (c->closed == CLOSED_RESERVED && from->reserved[0])
        add_gpu(r, REASON_GPU_RESERVED, c, from->reserved);
    else
        add_gpu(r, c->closed == CLOSED_RESERVED ? REASON_GPU_RESERVED_FOR_OTHER : REASON_GPU_RESET,
                c, "");
}

/* True if the GPU has no holder but has an unhealthy slice. */
static bool is_idle_and_unhealthy(const struct inventory_gpu *c)
{
    bool sick = false;
    for (size_t i = 0; i < c->gpu.slice_count; i++)
        sick = sick || !health_accepts_jobs(c->slices[i].health.state);
    return sick && inventory_gpu_free(c);
}

/* A GPU with too little unallocated memory or compute. */
static void add_share_totals(struct reason *r, const struct search_gpu *c,
                             const struct request *asks)
{
    if (c->from->mode == MODE_SHARED)
        share_rejection_add_totals(r, c->from, asks);
    if (inventory_excess_bytes(c->from))
        reason_add(r, &(struct reason_clause){ .code = REASON_GPU_OVERUSED,
                                               .gpu = c->from->gpu.ordinal,
                                               .used = inventory_excess_bytes(c->from) });
}

static bool lacks_room_for_share(const struct search_gpu *c, const struct request *asks)
{
    if (search_gpu_lacks_memory_now(c, asks))
        return true;
    return search_gpu_offers_share(c, asks) && !c->free;
}

static void add_state(struct reason *r, const struct search_gpu *c, const struct request *asks)
{
    const struct inventory_gpu *from = c->from;
    if (!c->closed && share_rejection_add_mps_blocked(r, from, asks))
        return;
    if (c->closed) {
        add_closed(r, c);
    } else if (c->held) {
        struct reason_clause held = held_by(REASON_GPU_TAKEN, c, &from->holder);
        reason_add(r, &held);
    } else if (lacks_room_for_share(c, asks))
        add_share_totals(r, c, asks);
    else if (is_idle_and_unhealthy(from))
        add_gpu(r, REASON_GPU_FIXED, c, "a slice of it is sick");
    else if (!c->free)
        add_holders(r, c);
    else if (from->has_layout)
        add_gpu(r, REASON_GPU_KEEPS_LAYOUT, c, "");
    else if (from->in_the_way[0])
        add_gpu(r, REASON_GPU_FIXED, c, from->in_the_way);
    else if (c->reconfig_paused)
        add_gpu(r, REASON_GPU_RECONFIG_PAUSED, c, "");
    else if (from->mig_needs_reboot)
        add_gpu(r, c->mig ? REASON_GPU_STAYS_ON : REASON_GPU_STAYS_OFF, c, "");
    else if (c->keeps)
        add_gpu(r, REASON_GPU_FOREIGN, c, "");
    else
        add_gpu(r, search_gpu_offers_slices(c) ? REASON_GPU_PASSED : REASON_GPU_WHOLE, c, "");
}

void rejection_explain_later(const struct search_space *s, const struct request *asks,
                             uint32_t served, struct reason *ret)
{
    bool alike = asks->count > 1 && several_types_serve(s, asks);
    struct reason_clause busy = about(alike ? REASON_BUSY_ONE_TYPE : REASON_BUSY, asks);
    int named = 0;
    busy.count = served;
    ret->count = 0;
    reason_add(ret, &busy);
    for (size_t i = 0; i < s->gpu_count; i++) {
        const struct search_gpu *c = &s->gpus[i];
        if (c->closed == CLOSED_POOL || !gpu_serves(c, asks))
            continue;
        if (served && c->free && !c->closed)
            continue;
        if (named++ == NAMED_MAX) {
            reason_add(ret, &(struct reason_clause){ .code = REASON_OTHERS });
            break;
        }
        add_state(ret, c, asks);
    }
}
