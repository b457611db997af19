/* Greedy choice of the best allocation for each task of a request. */
#include "core/plan/greedy_search.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/macros.h"
#include "base/text.h"
#include "core/gpu/compute_instance.h"
#include "core/gpu/gpu_model_match.h"
#include "core/plan/topology.h"
#include "core/plan/same_gpu_type.h"

enum way { WAY_REUSE = 0, WAY_COMPLETE, WAY_CREATE, WAY_DESTROY, WAY_TURN };

/* A candidate allocation. The fields from `recalls` on rank it; lower is better. */
struct choice {
    struct search_gpu *gpu;        /* NULL: no candidate yet */
    const struct profile *profile; /* NULL: the whole GPU, or a share */
    bool share;
    uint32_t ci; /* compute slices of a partial compute instance; 0: all */
    size_t piece;
    size_t slice;     /* index within a GPU instance that has several */
    uint32_t destroy; /* bit mask of instances to destroy */
    bool recalls;     /* a share needs memory that other jobs have borrowed */
    uint32_t dominant;
    uint32_t gpu_mib; /* see least_gpu */
    uint32_t fit;
    enum way way;
    uint32_t destroyed;
    uint32_t worth; /* drop in occupancy_score; 0 when comparing within one GPU */
    uint32_t lost;  /* drop in occupancy_free_placements; 0 when comparing GPUs */
    uint32_t ordinal;
    uint32_t start;
};

uint32_t search_task_count(const struct request *r)
{
    return r->kind == REQUEST_NOTHING ? 0 : r->count;
}

static bool better(const struct choice *a, const struct choice *b)
{
    if (a->recalls != b->recalls)
        return b->recalls;
    const uint32_t ka[] = { a->dominant, a->gpu_mib, a->fit,     a->way,  a->destroyed,
                            a->worth,    a->lost,    a->ordinal, a->start };
    const uint32_t kb[] = { b->dominant, b->gpu_mib, b->fit,     b->way,  b->destroyed,
                            b->worth,    b->lost,    b->ordinal, b->start };
    for (size_t i = 0; i < ARRAY_LEN(ka); i++)
        if (ka[i] != kb[i])
            return ka[i] < kb[i];
    return false;
}

static void offer(struct choice *best, const struct choice *c)
{
    if (!best->gpu || better(c, best))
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
        offer(best, &base);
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
            offer(best, &base);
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
        offer(best, &base);
    }
}

/*
 * If the request names GPU types or an amount of memory, prefer the GPU with the least memory, so
 * that small jobs leave large GPUs free. Returns 0 if the size does not matter.
 */
static uint32_t least_gpu(const struct request *r, const struct gpu_model *b)
{
    return r->gpu[0] || r->kind == REQUEST_BY_SIZE || r->mem_min_bytes
               ? (uint32_t)(b->mem_bytes >> 20)
               : 0;
}

static bool whole_choice(struct search_gpu *c, const struct request *r, struct choice *ret)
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
                            .gpu_mib = least_gpu(r, c->gpu_model),
                            .way = c->mig ? WAY_TURN : WAY_REUSE,
                            .destroyed = (uint32_t)c->piece_count,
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

static uint32_t score_lost(const struct choice *c)
{
    const struct search_gpu *gpu = c->gpu;
    struct occupancy with = gpu->busy;
    if (!c->profile || (c->way <= WAY_COMPLETE && gpu->instances[c->piece].pinned))
        return 0;
    occupancy_add(&with, gpu->gpu_model, c->profile, c->start);
    return occupancy_score(&gpu->busy, gpu->gpu_model) - occupancy_score(&with, gpu->gpu_model);
}

/*
 * Picks the best position on one GPU by free placements, then compares it with other GPUs by score.
 */
static void offer_profile(struct choice *best, const struct choice *base)
{
    struct choice here = { .gpu = NULL };
    if (base->ci) {
        offer_ci(best, *base);
        return;
    }
    if (base->gpu->mig)
        offer_existing(&here, *base);
    if (!beats_new(best, base) && !beats_new(&here, base))
        offer_new(&here, *base);
    if (!here.gpu)
        return;
    here.worth = score_lost(&here);
    here.lost = 0; /* not comparable between GPU types */
    offer(best, &here);
}

/* False if the GPU neither has a slice to reuse nor may create one. */
static bool may_offer_slices(const struct search_gpu *c)
{
    bool any = !c->reconfig_paused;
    for (size_t i = 0; !any && i < c->piece_count; i++)
        any = c->instances[i].state == SEARCH_INSTANCE_IDLE || c->instances[i].free;
    return any && !c->no_slices && search_gpu_offers_slices(c);
}

static void offer_gpu(struct choice *best, struct search_gpu *c, const struct request *r,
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
                                   .gpu_mib = least_gpu(r, c->gpu_model),
                                   .fit = (uint32_t)rank,
                                   .ordinal = c->from->gpu.ordinal };
            offer_profile(best, &base);
        } else if (!fits[i].profile && as_whole && whole_choice(c, r, &whole)) {
            whole.fit = (uint32_t)rank;
            offer(best, &whole);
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
                            .gpu_mib = least_gpu(r, c->gpu_model),
                            .way = c->mig ? WAY_TURN : WAY_REUSE,
                            .destroyed = (uint32_t)c->piece_count,
                            .worth = (uint32_t)((c->left_bytes - r->mem_bytes) >> 20),
                            .ordinal = c->from->gpu.ordinal };
    offer(best, &share);
}

/* True if at most a quarter of the slice would be unused, an acceptable price for isolation. */
static bool fills(const struct request *r, const struct choice *c)
{
    return c->profile &&
           (r->mem_bytes >= c->profile->mem_bytes / 4 * 3 ||
            (r->compute_ppm &&
             r->compute_ppm >= profile_compute_ppm(c->gpu->gpu_model, c->profile) / 4 * 3));
}

static void take(struct search_space *s, const struct request *r, const struct choice *c,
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

static struct choice best_choice(struct search_space *s, const struct request *r, bool parts_only)
{
    struct choice best = { .gpu = NULL };
    struct choice share = { .gpu = NULL };
    for (size_t i = 0; i < s->gpu_count; i++) {
        offer_gpu(&best, &s->gpus[i], r, parts_only);
        offer_share(&share, &s->gpus[i], r);
    }
    return share.gpu && !(best.gpu && fills(r, &best)) ? share : best;
}

static uint32_t take_tasks(struct search_space *s, const struct request *r, bool parts_only)
{
    for (uint32_t task = 0; task < r->count; task++) {
        struct choice best = best_choice(s, r, parts_only);
        if (!best.gpu)
            return task;
        take(s, r, &best, r->together ? 0 : task);
    }
    return r->count;
}

static int by_rank(const void *a, const void *b)
{
    return better(a, b) ? -1 : better(b, a);
}

static int by_ordinal(const void *a, const void *b)
{
    const struct choice *x = a;
    const struct choice *y = b;
    uint32_t first = x->gpu->from->gpu.ordinal;
    uint32_t second = y->gpu->from->gpu.ordinal;
    return first < second ? -1 : first > second;
}

/* Assigns in ordinal order, so a job's first device is its lowest GPU. */
static void take_whole_gpus(struct search_space *s, struct choice *picked, size_t n)
{
    qsort(picked, n, sizeof *picked, by_ordinal);
    for (size_t i = 0; i < n; i++)
        search_assign_whole(s, picked[i].gpu, 0);
}

/* The list is sorted best first. The first of equally good sets wins. */
static void take_best_connected(struct search_space *s, const struct choice *list, size_t n,
                                size_t want)
{
    const struct gpu *gpus[TOPOLOGY_GPUS_MAX] = { NULL };
    uint32_t costs[TOPOLOGY_GPUS_MAX] = { 0 };
    size_t chosen[TOPOLOGY_GPUS_MAX];
    if (n > TOPOLOGY_GPUS_MAX)
        n = TOPOLOGY_GPUS_MAX;
    for (size_t i = 0; i < n; i++) {
        gpus[i] = &list[i].gpu->from->gpu;
        costs[i] = 1000 * (uint32_t)list[i].way + list[i].destroyed;
    }
    topology_choose_gpus(gpus, costs, n, want, chosen);
    auto_free struct choice *picked = mem_new(want * sizeof *picked);
    for (size_t i = 0; i < want; i++)
        picked[i] = list[chosen[i]];
    take_whole_gpus(s, picked, want);
}

static uint32_t count_of_type(const struct choice *list, size_t n, const struct gpu_model *kind)
{
    uint32_t same = 0;
    for (size_t i = 0; i < n; i++)
        same += gpu_types_equal(list[i].gpu->gpu_model, kind);
    return same;
}

/*
 * Keeps the GPUs whose type has at least `want` candidates. *ret_most: the largest count of one
 * type.
 */
static size_t drop_few(struct choice *list, size_t n, uint32_t want, uint32_t *ret_most)
{
    size_t kept = 0;
    auto_free struct choice *all = mem_dup(list, (n + 1) * sizeof *list);
    *ret_most = 0;
    uint32_t same = 0;
    for (size_t i = 0; i < n; i++) {
        if (i == 0 || !gpu_types_equal(all[i].gpu->gpu_model, all[i - 1].gpu->gpu_model))
            same = count_of_type(all, n, all[i].gpu->gpu_model);
        *ret_most = same > *ret_most ? same : *ret_most;
        if (same >= want)
            list[kept++] = all[i];
    }
    return kept;
}

static size_t only_first_type(struct choice *list, size_t n)
{
    size_t kept = 0;
    for (size_t i = 0; i < n; i++)
        if (gpu_types_equal(list[i].gpu->gpu_model, list[0].gpu->gpu_model))
            list[kept++] = list[i];
    return kept;
}

static uint32_t take_gpus(struct search_space *s, const struct request *r, bool mixed)
{
    auto_free struct choice *list = mem_new((s->gpu_count + 1) * sizeof *list);
    size_t n = 0;
    for (size_t i = 0; i < s->gpu_count; i++)
        n += whole_choice(&s->gpus[i], r, &list[n]);
    uint32_t most = (uint32_t)n;
    if (!mixed)
        n = drop_few(list, n, r->count, &most);
    if (n < r->count)
        return most;
    qsort(list, n, sizeof *list, by_rank);
    /*
     * Keep only the best type if the request names types or memory, or if there are too many GPUs to compare.
     */
    if (!mixed && (r->gpu[0] || r->mem_min_bytes || n > TOPOLOGY_GPUS_MAX))
        n = only_first_type(list, n);
    if (r->count < n && r->count <= TOPOLOGY_GPUS_MAX) {
        take_best_connected(s, list, n, r->count);
        return r->count;
    }
    take_whole_gpus(s, list, r->count);
    return r->count;
}

/* Takes a whole GPU or a full-size slice, whichever needs the least reconfiguration. */
static uint32_t take_gpu_or_7g(struct search_space *s, const struct request *r)
{
    struct choice best = { .gpu = NULL };
    for (size_t i = 0; i < s->gpu_count; i++) {
        struct choice one = { .gpu = NULL };
        offer_gpu(&one, &s->gpus[i], r, false);
        struct choice whole;
        if (whole_choice(&s->gpus[i], r, &whole) && (!one.gpu || whole.way < one.way))
            one = whole;
        one.fit = 0;
        one.dominant = 0;
        if (one.gpu)
            offer(&best, &one);
    }
    if (!best.gpu)
        return 0;
    take(s, r, &best, 0);
    return 1;
}

/* The full-size slice of a GPU that cannot leave MIG mode; see fixed_mode.h. */
static struct choice stand_in_choice(struct search_space *s, const struct request *r)
{
    struct choice best = { .gpu = NULL };
    for (size_t i = 0; r->adaptive && i < s->gpu_count; i++) {
        if (!s->gpus[i].stuck_in_mig)
            continue;
        struct request slice = *r;
        slice.or_7g = true;
        offer_gpu(&best, &s->gpus[i], &slice, true);
    }
    return best;
}

static uint32_t take_one_gpu(struct search_space *s, const struct request *r)
{
    if (r->or_7g)
        return take_gpu_or_7g(s, r);
    if (take_gpus(s, r, false))
        return 1;
    struct choice slice = stand_in_choice(s, r);
    if (slice.gpu)
        take(s, r, &slice, 0);
    return slice.gpu != NULL;
}

/* ---- one GPU type ---- */

/* Uses the first type that serves all tasks. Otherwise returns the most that any type serves. */
static uint32_t take_of_one_type(struct search_space *s, const struct request *r, bool parts_only)
{
    uint32_t most = 0;
    size_t bytes = s->gpu_count * sizeof *s->gpus;
    struct search_space left = { .gpus = mem_dup(s->gpus, bytes), .gpu_count = s->gpu_count };
    for (struct choice first; (first = best_choice(s, r, parts_only)).gpu;) {
        const struct gpu_model *kind = first.gpu->gpu_model;
        gpu_types_keep_only(s, kind);
        uint32_t served = take_tasks(s, r, parts_only);
        most = served > most ? served : most;
        if (served == r->count)
            break;
        gpu_types_exclude(&left, kind);
        memcpy(s->gpus, left.gpus, bytes);
        s->assignment_count = 0;
    }
    free(left.gpus);
    return most;
}

static uint32_t take_by_task(struct search_space *s, const struct request *r, bool mixed,
                             bool parts_only)
{
    return !mixed && r->count > 1 && gpu_types_several_eligible(s)
               ? take_of_one_type(s, r, parts_only)
               : take_tasks(s, r, parts_only);
}

/*
 * A shared GPU gives a request for compute a share while the shim is on, and itself otherwise. So
 * that a pending job can start either way, whole GPUs make up for parts that can never be enough.
 */
static bool needs_whole_gpus_too(const struct search_space *s, const struct request *r, bool mixed)
{
    bool shared = false;
    for (size_t i = 0; place_may_add_whole_gpus(r) && i < s->gpu_count; i++)
        shared = shared || s->gpus[i].from->mode == MODE_SHARED;
    if (!shared)
        return false;
    AUTO(search_space) struct search_space idle = SEARCH_SPACE_INIT;
    search_space_init(&idle, s->inventory, s->rules,
                      (struct search_view){ .nobody = true, .at_boot_us = INT64_MIN });
    gpu_types_filter_requested(&idle, r);
    return take_by_task(&idle, r, mixed, true) < r->count;
}

static uint32_t take_request(struct search_space *s, const struct request *r, bool mixed)
{
    gpu_types_filter_requested(s, r);
    if (r->kind == REQUEST_NOTHING)
        return 0;
    if (r->kind == REQUEST_GPUS)
        return r->count == 1 ? take_one_gpu(s, r) : take_gpus(s, r, mixed);
    return take_by_task(s, r, mixed,
                        search_parts_are_enough(s, r) && !needs_whole_gpus_too(s, r, mixed));
}

bool search_mixes_models(const struct inventory *inv, const struct request *r,
                         const struct place_rules *rules)
{
    bool picks_one_type = strchr(r->gpu, ',') && !gpu_patterns_name_gpus(r->gpu);
    if (search_task_count(r) < 2 || picks_one_type || !gpu_types_several_installed(inv, r))
        return false;
    AUTO(search_space) struct search_space idle = SEARCH_SPACE_INIT;
    search_space_init(&idle, inv, rules,
                      (struct search_view){ .nobody = true, .at_boot_us = INT64_MIN });
    return take_request(&idle, r, false) < r->count;
}

uint32_t search_take(struct search_space *s, const struct request *r)
{
    return take_request(s, r, search_mixes_models(s->inventory, r, s->rules));
}

bool search_gpu_serves_task(struct search_gpu *c, const struct request *r, bool parts_only)
{
    struct search_space one = { .gpus = c, .gpu_count = 1 };
    struct choice whole;
    gpu_types_filter_requested(&one, r);
    return r->kind == REQUEST_GPUS ? whole_choice(c, r, &whole) || stand_in_choice(&one, r).gpu
                                   : best_choice(&one, r, parts_only).gpu != NULL;
}
