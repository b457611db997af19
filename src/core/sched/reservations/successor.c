#include "core/sched/reservations/successor.h"

#include "base/macros.h"
#include "core/gpu/shared_gpu_capacity.h"
#include "core/sched/blocked_capacity.h"
#include "core/sched/internal.h"
#include "core/sched/reservations/search.h"
#include "core/sched/sizing/larger_allocation.h"

static bool can_be_sliced(const struct inventory_gpu *gpu)
{
    if (!gpu_mode_allows_slices(gpu->mode))
        return false;
    return gpu->gpu.mig_now || !inventory_mig_mode_is_fixed(gpu);
}

static bool same_smallest_fit(const struct inventory_gpu *gpu, const struct request *a,
                              const struct request *b)
{
    struct request_fit x[GPU_MODEL_PROFILES_MAX + 1], y[GPU_MODEL_PROFILES_MAX + 1];
    bool gets_share = sharing_can_serve(gpu, a);
    if (gets_share != sharing_can_serve(gpu, b))
        return false;
    if (gets_share)
        return a->mem_bytes == b->mem_bytes;
    if (!request_fits_gpu(a, &gpu->gpu, x) || !request_fits_gpu(b, &gpu->gpu, y))
        return false;
    if (!can_be_sliced(gpu))
        return a->kind != REQUEST_SLICES && b->kind != REQUEST_SLICES;
    return x[0].dominant_ppm == y[0].dominant_ppm;
}

/*
 * A job with fewer CPUs or less RAM than the holder requests could starve it. But the default comes
 * with the GPUs, so each job counts as having at least that.
 */
static bool needs_as_much_of_node(const struct sched *s, const struct fit_query *q,
                                  const struct fit_query *own)
{
    const struct fit_query plain = { .request = own->request, .need = own->need };
    const struct node_need least = node_need_min(s, &plain);
    const struct sched_amount defaults = node_amount(s, &least);
    return MAX_OF(q->requested.cpu_milli, defaults.cpu_milli) >= own->requested.cpu_milli &&
           MAX_OF(q->requested.mem_bytes, defaults.mem_bytes) >= own->requested.mem_bytes;
}

static bool fits_reserved_gpus_alike(const struct sched *s, const struct inventory *inv,
                                     const struct entry *holder, const struct request *r)
{
    size_t at = reservation_find(s, holder);
    const struct placement *p = at == SIZE_MAX ? NULL : &s->timed_reservations.list[at].place;
    size_t count = at == SIZE_MAX ? s->reservation.count : p->count;
    for (size_t i = 0; i < count; i++) {
        const struct inventory_gpu *gpu =
            inventory_gpu(inv, p ? p->items[i].ordinal : s->reservation.ordinals[i]);
        if (!gpu || !same_smallest_fit(gpu, &holder->group->query->request, r))
            return false;
    }
    return count > 0;
}

static bool asks_alike(const struct sched *s, const struct inventory *inv,
                       const struct entry *holder, const struct fit_query *q)
{
    const struct fit_query *own = holder->group->query;
    if (holder == s->claim)
        return false;
    if (own->replica || q->replica)
        return false;
    if (q->request.count != own->request.count)
        return false;
    return needs_as_much_of_node(s, q, own) &&
           fits_reserved_gpus_alike(s, inv, holder, &q->request);
}

/* True if a reservation for `e` in the holder's position has the same start and placement. */
static bool gets_same(struct sched *s, const struct inventory *inv, const struct entry *holder,
                      struct entry *e, struct now now)
{
    size_t at = reservation_find(s, holder);
    if (at == SIZE_MAX)
        return needs_as_much_of_node(s, holder->group->query, e->group->query) &&
               e->group->query->need.dominant_ppm == holder->group->query->need.dominant_ppm;
    const struct reservation *b = &s->timed_reservations.list[at];
    struct reservation_position position = { .at = at, .taken = true, .serial = b->serial };
    struct reservation found;
    if (limit_counters_check_placement(e->group, &b->place).counter ||
        !reservation_search(s, inv, e, position, later(b->from_us, 1), now, &found))
        return false;
    bool same = reservation_same_place(&found.place, &b->place);
    placement_done(&found.place);
    return same;
}

/* The same, if `e` took a whole GPU instead of its smallest fit. */
static bool gets_same_as_whole(struct sched *s, const struct inventory *inv,
                               const struct entry *holder, struct entry *e, struct now now)
{
    struct whole_gpu_job whole;
    if (holder == s->reservation.entry)
        return false;
    return whole_gpu_job_init(&whole, s, inv, e) && gets_same(s, inv, holder, &whole.entry, now);
}

static bool may_succeed(const struct entry *e, const struct entry *holder)
{
    if (e->group->next_in_line && !priority_outranks(e, holder))
        return false;
    bool only_shorter = e->order > holder->order && entry_compare_shortest(e, holder) < 0 &&
                        job_group_compare(e->group, holder->group) == 0;
    if (only_shorter)
        return false;
    return !e->group->next_of_all || next_job_displaces(e, holder);
}

struct entry *reservation_successor(struct sched *s, const struct inventory *inv,
                                    struct entry *holder, int64_t limit_us, struct now now)
{
    struct entry *best = priority_first_of_query(s, inv, holder->group->query, limit_us, now);
    if (!best || !may_succeed(best, holder))
        best = holder;
    for (struct fit_query *q = s->queries; q; q = q->next) {
        if (q == holder->group->query || !q->waiting.count || !asks_alike(s, inv, holder, q))
            continue;
        struct entry *e = priority_first_of_query(s, inv, q, limit_us, now);
        if (!e || !may_succeed(e, holder) || !priority_before(s, e, best, now.boot_us))
            continue;
        if (gets_same(s, inv, holder, e, now) || gets_same_as_whole(s, inv, holder, e, now))
            best = e;
    }
    return best;
}

bool placements_share_gpu(const struct placement *a, const struct placement *b)
{
    for (size_t i = 0; i < a->count; i++)
        for (size_t k = 0; k < b->count; k++)
            if (a->items[i].ordinal == b->items[k].ordinal)
                return true;
    return false;
}

bool placement_meets_untimed_reservation(const struct sched *s, const struct placement *p)
{
    if (!s->reservation.entry)
        return false;
    for (size_t i = 0; i < s->reservation.count; i++)
        for (size_t k = 0; k < p->count; k++)
            if (s->reservation.ordinals[i] == p->items[k].ordinal)
                return true;
    return false;
}

/* gets_same covers only the time windows and the earlier reservations. */
static bool delays_later_reservation(struct sched *s, size_t at, const struct entry *e)
{
    const struct reservations *all = &s->timed_reservations;
    const struct reservation *b = &all->list[at];
    int64_t until_us = later(b->from_us, e->limit_us);
    for (const struct reservation *next = b + 1; next < all->list + all->count; next++) {
        bool overlaps = next->from_us < until_us && next->until_us > b->until_us;
        if (next->entry != e && overlaps && placements_share_gpu(&next->place, &b->place))
            return true;
    }
    if (placement_meets_untimed_reservation(s, &b->place))
        return true;
    struct node_need need = node_need_for_placement(s, e->group->query, &b->place);
    struct node_view others = { .without = at, .first = SIZE_MAX, .with_untimed = true };
    return !node_fits_from(s, &need, others, b->from_us, e->limit_us);
}

struct entry *reservation_timed_successor(struct sched *s, const struct inventory *inv, size_t at,
                                          struct now now)
{
    struct entry *holder = s->timed_reservations.list[at].entry;
    struct entry *e = reservation_successor(s, inv, holder, INT64_MAX, now);
    if (e->limit_us <= holder->limit_us)
        return e;
    bool takes_it = holder != s->claim && !delays_later_reservation(s, at, e) &&
                    gets_same(s, inv, holder, e, now);
    return takes_it ? e : reservation_successor(s, inv, holder, holder->limit_us, now);
}
