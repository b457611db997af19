/* The candidate allocations for one task, and their ranking. */
#include "core/plan/task_choice.h"

#include "base/macros.h"
#include "core/gpu/compute_instance.h"

bool choice_is_better(const struct choice *a, const struct choice *b)
{
    if (a->recalls != b->recalls)
        return b->recalls;
    const uint32_t ka[] = { a->dominant, a->gpu_mib, a->fit,  a->way,     a->destroyed,
                            a->awaited,  a->worth,   a->lost, a->ordinal, a->start };
    const uint32_t kb[] = { b->dominant, b->gpu_mib, b->fit,  b->way,     b->destroyed,
                            b->awaited,  b->worth,   b->lost, b->ordinal, b->start };
    for (size_t i = 0; i < ARRAY_LEN(ka); i++)
        if (ka[i] != kb[i])
            return ka[i] < kb[i];
    return false;
}

void choice_offer(struct choice *best, const struct choice *c)
{
    if (!best->gpu || choice_is_better(c, best))
        *best = *c;
}

static uint32_t room_now(const struct search_gpu *c)
{
    return occupancy_free_placements(&c->busy, c->gpu_model);
}

static uint32_t room_left(const struct search_gpu *c, const struct occupancy *o,
                          const struct profile *p, uint32_t start)
{
    struct occupancy with = *o;
    occupancy_add(&with, c->gpu_model, p, start);
    return occupancy_free_placements(&with, c->gpu_model);
}

/* True if reservations for other jobs rule out this instance. */
static bool is_reserved(const struct search_gpu *c, const struct search_instance *p)
{
    if (c->reserved_units & occupancy_mask(p->profile, p->start))
        return true;
    return c->keeps_more && !p->pinned &&
           !occupancy_fits(&c->busy, c->gpu_model, p->profile, p->start);
}

static void offer_existing(struct choice *best, struct choice base)
{
    struct search_gpu *c = base.gpu;
    uint32_t room = 0; /* computed when it is first needed */
    for (size_t i = 0; i < c->piece_count; i++) {
        const struct search_instance *p = &c->instances[i];
        if (p->state != SEARCH_INSTANCE_IDLE || p->profile != base.profile || p->count != 1 ||
            is_reserved(c, p))
            continue;
        const struct slice *s = &c->from->gpu.slices[p->first];
        bool bare = slice_is_bare(s);
        if ((bare && c->reconfig_paused) || (!bare && !s->full))
            continue;
        base.piece = i;
        base.way = bare ? WAY_COMPLETE : WAY_REUSE;
        base.start = p->start;
        if (!p->pinned && !room)
            room = room_now(c);
        base.lost = p->pinned ? 0 : room - room_left(c, &c->busy, p->profile, p->start);
        choice_offer(best, &base);
    }
}

/* Partial compute instances come from an administrator's layout. Jobs use but never create them. */
static void offer_ci(struct choice *best, struct choice base)
{
    const struct search_gpu *c = base.gpu;
    for (size_t i = 0; i < c->piece_count; i++) {
        const struct search_instance *p = &c->instances[i];
        bool idle = p->state == SEARCH_INSTANCE_IDLE;
        if (p->state == SEARCH_INSTANCE_DESTROYED || p->profile != base.profile ||
            (idle && is_reserved(c, p)))
            continue;
        for (size_t k = 0; k < p->count; k++) {
            uint32_t has = c->from->gpu.slices[p->first + k].ci_slices;
            if (!(p->free >> k & 1) || (has ? has : 1) != base.ci) /* some drivers report 0 */
                continue;
            base.piece = i;
            base.slice = k;
            base.way = WAY_REUSE;
            base.start = p->start;
            base.lost =
                idle && !p->pinned ? room_now(c) - room_left(c, &c->busy, p->profile, p->start) : 0;
            choice_offer(best, &base);
            break; /* the others are equivalent */
        }
    }
}

static struct occupancy without(const struct search_gpu *c, uint32_t destroy)
{
    struct occupancy o = c->all;
    for (size_t i = 0; i < c->piece_count; i++)
        if (destroy >> i & 1)
            occupancy_remove(&o, c->gpu_model, c->instances[i].profile, c->instances[i].start);
    return o;
}

static bool is_destroyable(const struct search_instance *p)
{
    return p->state == SEARCH_INSTANCE_IDLE && !p->pinned;
}

static uint32_t idle_instances(const struct search_gpu *c)
{
    uint32_t idle = 0;
    for (size_t i = 0; i < c->piece_count; i++)
        if (is_destroyable(&c->instances[i]))
            idle |= UINT32_C(1) << i;
    return idle;
}

/* Returns the idle instances that overlap these units. */
static uint32_t in_the_way(const struct search_gpu *c, uint32_t units)
{
    uint32_t bits = 0;
    for (size_t i = 0; i < c->piece_count; i++)
        if (is_destroyable(&c->instances[i]) &&
            (occupancy_mask(c->instances[i].profile, c->instances[i].start) & units))
            bits |= UINT32_C(1) << i;
    return bits;
}

/*
 * Finds the fewest idle instances to destroy so that the profile fits at `start`. Overlapping ones
 * must go. If compute slices or engines are still short, it adds the smallest subset of the others,
 * preferring the one that leaves the most room. There are at most a dozen, so it tries all subsets.
 */
static bool fewest_to_destroy(const struct choice *c, uint32_t start, uint32_t *ret_destroy)
{
    const struct search_gpu *gpu = c->gpu;
    uint32_t forced = in_the_way(gpu, occupancy_mask(c->profile, start));
    uint32_t others = idle_instances(gpu) & ~forced;
    uint32_t best = UINT32_MAX;
    uint32_t best_room = 0;
    uint32_t subset = 0;
    do {
        bool smaller =
            best == UINT32_MAX || __builtin_popcount(subset | forced) <= __builtin_popcount(best);
        struct occupancy o = without(gpu, subset | forced);
        if (smaller && occupancy_fits(&o, gpu->gpu_model, c->profile, start)) {
            uint32_t room = subset ? room_left(gpu, &o, c->profile, start) : 0;
            bool fewer = best == UINT32_MAX ||
                         __builtin_popcount(subset | forced) < __builtin_popcount(best);
            if (fewer || room > best_room) {
                best = subset | forced;
                best_room = room;
            }
            if (subset == 0)
                break; /* the overlapping ones suffice */
        }
        subset = (subset - others) & others;
    } while (subset);
    *ret_destroy = best;
    return best != UINT32_MAX;
}

static void offer_new(struct choice *best, struct choice base)
{
    struct search_gpu *c = base.gpu;
    const struct profile *p = base.profile;
    if (c->reconfig_paused || (!c->mig && !c->may_switch_mig))
        return;
    uint32_t room = 0; /* computed when it is first needed */
    for (uint32_t k = 0; k < p->start_count; k++) {
        base.start = p->starts[k];
        if (!occupancy_fits(&c->busy, c->gpu_model, p, base.start) ||
            !fewest_to_destroy(&base, base.start, &base.destroy))
            continue;
        if (!room)
            room = room_now(c);
        base.destroyed = (uint32_t)__builtin_popcount(base.destroy);
        base.way = !c->mig ? WAY_TURN : base.destroy ? WAY_DESTROY : WAY_CREATE;
        base.lost = room - room_left(c, &c->busy, p, base.start);
        choice_offer(best, &base);
    }
}

/*
 * The GPU with the least memory is preferred, so that small jobs leave large GPUs free. Returns 0 if
 * the size does not matter.
 */
static uint32_t least_gpu(const struct request *r, const struct search_gpu *c)
{
    bool names_size = r->gpu[0] || r->kind == REQUEST_BY_SIZE || r->mem_min_bytes;
    return names_size || c->smallest_first ? (uint32_t)(c->gpu_model->mem_bytes >> 20) : 0;
}

bool choice_of_whole_gpu(struct search_gpu *c, const struct request *r, struct choice *ret)
{
    if (c->closed || c->left_out || c->held || c->used || c->no_whole || !c->free ||
        !(search_gpu_offers_whole(c) || r->benchmark) || search_gpu_withholds_whole(c, r))
        return false;
    if (search_gpu_lacks_memory_now(c, r))
        return false;
    bool may_disable_mig = r->benchmark ? c->may_clear : c->may_switch_mig;
    if ((c->mig && !may_disable_mig) || !request_memory_suffices(r, c->gpu_model))
        return false;
    *ret = (struct choice){ .gpu = c,
                            .dominant = PPM,
                            .gpu_mib = least_gpu(r, c),
                            .way = c->mig ? WAY_TURN : WAY_REUSE,
                            .destroyed = (uint32_t)c->piece_count,
                            .awaited = c->from->paused_count,
                            .worth = (uint32_t)(c->from->outside_bytes >> 20),
                            .ordinal = c->from->gpu.ordinal };
    return true;
}

/* A new instance cannot beat a choice with the same fit that needs fewer MIG steps. */
static bool beats_new(const struct choice *best, const struct choice *base)
{
    return best->gpu && best->dominant == base->dominant && best->gpu_mib <= base->gpu_mib &&
           best->fit == base->fit && best->way < (base->gpu->mig ? WAY_CREATE : WAY_TURN);
}

static void offer_profile(struct choice *best, const struct choice *base)
{
    if (base->ci) {
        offer_ci(best, *base);
        return;
    }
    if (base->gpu->mig)
        offer_existing(best, *base);
    if (!beats_new(best, base))
        offer_new(best, *base);
}

/* False if the GPU neither has a slice to reuse nor may create one. */
static bool may_offer_slices(const struct search_gpu *c)
{
    bool any = !c->reconfig_paused;
    for (size_t i = 0; !any && i < c->piece_count; i++)
        any = c->instances[i].state == SEARCH_INSTANCE_IDLE || c->instances[i].free;
    return any && !c->no_slices && search_gpu_offers_slices(c);
}

void choice_offer_gpu(struct choice *best, struct search_gpu *c, const struct request *r,
                      bool parts_only)
{
    struct request_fit fits[GPU_MODEL_PROFILES_MAX + 1];
    if (c->closed || c->left_out || c->held || (r->spread && c->used))
        return;
    bool whole_only = search_gpu_stays_whole(c, r);
    bool as_slice = !whole_only && may_offer_slices(c);
    bool as_whole = c->free && (whole_only || !parts_only);
    size_t n = as_slice || as_whole ? request_fits(r, c->gpu_model, fits) : 0;
    size_t rank = 0;
    for (size_t i = 0; i < n; i++) {
        if (best->gpu && fits[i].dominant_ppm > best->dominant)
            return;
        if (fits[i].dominant_ppm < PPM || fits[rank].dominant_ppm < PPM)
            rank = i; /* a whole GPU and a full-size slice rank the same */
        struct choice whole;
        if (fits[i].profile && as_slice) {
            struct choice base = { .gpu = c,
                                   .profile = fits[i].profile,
                                   .ci = compute_instance_slices(r->profile, fits[i].profile),
                                   .dominant = fits[i].dominant_ppm,
                                   .gpu_mib = least_gpu(r, c),
                                   .fit = (uint32_t)rank,
                                   .ordinal = c->from->gpu.ordinal };
            offer_profile(best, &base);
        } else if (!fits[i].profile && as_whole && choice_of_whole_gpu(c, r, &whole)) {
            whole.fit = (uint32_t)rank;
            choice_offer(best, &whole);
        }
    }
}

/* ---- shares ------------------------------------------------------------------- */

static void offer_share(struct choice *best, struct search_gpu *c, const struct request *r)
{
    if (c->closed || c->left_out || c->held || c->used || c->no_slices ||
        !search_gpu_offers_share(c, r) || !search_gpu_has_room_for_share(c, r) ||
        (c->mig && !c->may_switch_mig))
        return;
    struct choice share = { .gpu = c,
                            .share = true,
                            .recalls =
                                c->left_bytes - r->mem_bytes < inventory_borrowed_bytes(c->from),
                            .dominant = c->contention,
                            .gpu_mib = least_gpu(r, c),
                            .way = c->mig ? WAY_TURN : WAY_REUSE,
                            .destroyed = (uint32_t)c->piece_count,
                            .awaited = c->from->paused_count,
                            .worth = (uint32_t)((c->left_bytes - r->mem_bytes) >> 20),
                            .ordinal = c->from->gpu.ordinal };
    choice_offer(best, &share);
}

/* True if at most a quarter of the slice would be unused, an acceptable price for isolation. */
static bool fills(const struct request *r, const struct choice *c)
{
    return c->profile &&
           (r->mem_bytes >= c->profile->mem_bytes / 4 * 3 ||
            (r->compute_ppm &&
             r->compute_ppm >= profile_compute_ppm(c->gpu->gpu_model, c->profile) / 4 * 3));
}

/* Only a share can grow to --gpu-mem-max. */
static bool prevents_borrowing(const struct request *r, const struct choice *slice)
{
    return r->mem_max_bytes > r->mem_bytes && r->mem_max_bytes > slice->profile->mem_bytes;
}

void choice_take(struct search_space *s, const struct request *r, const struct choice *c,
                 uint32_t task)
{
    if (c->share)
        search_assign_share(s, c->gpu, r, task);
    else if (!c->profile)
        search_assign_whole(s, c->gpu, task);
    else if (c->ci)
        search_assign_ci(s, c->gpu, c->piece, c->slice, task);
    else if (c->way <= WAY_COMPLETE)
        search_assign_instance(s, c->gpu, c->piece, task);
    else
        search_assign_new(s, c->gpu, c->profile, c->start, c->destroy, task);
}

struct choice choice_best(struct search_space *s, const struct request *r, bool parts_only)
{
    struct choice best = {};
    struct choice share = {};
    for (size_t i = 0; i < s->gpu_count; i++) {
        choice_offer_gpu(&best, &s->gpus[i], r, parts_only);
        offer_share(&share, &s->gpus[i], r);
    }
    bool prefers_slice = best.gpu && fills(r, &best) && !prevents_borrowing(r, &best);
    return share.gpu && !prefers_slice ? share : best;
}
