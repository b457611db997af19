/* The start of jobs in a booking, and the partitioning of its GPUs beforehand. */
#include "core/sched/bookings/booked_starts.h"

#include <stdlib.h>

#include "core/plan/predict_inventory.h"
#include "core/sched/blocked_capacity.h"
#include "core/sched/bookings/booking_windows.h"
#include "core/sched/reservations/successor.h"
#include "core/sched/sizing/size_choice.h"

struct attempt {
    struct sched *s;
    const struct inventory *inv;
    struct now now;
    struct window_user user;
    size_t own;         /* the job's reservation, which is no obstacle to it; SIZE_MAX: none */
    int64_t overrun_us; /* see struct booked_lengths */
    bool lacks_time;    /* the job may outlast the time for which it is placed */
};

/* What may be placed on `booked` from now for that long. */
static const struct reserved_capacity *confine(const struct attempt *a,
                                               const struct placement *booked, int64_t length_us)
{
    struct reservation_window sp = { .from_us = a->now.boot_us,
                                     .until_us = later(a->now.boot_us, length_us),
                                     .without = a->own,
                                     .first = SIZE_MAX,
                                     .now = true,
                                     .user = &a->user };
    struct reserved_capacity *kept = reserved_capacity_scratch(a->s, a->inv);
    reserved_capacity_compute(a->s, a->inv, &sp, kept);
    reserved_capacity_confine(a->inv, booked, kept);
    return kept;
}

/* ---- jobs ---- */

static bool within_limits(const struct entry *e, const struct placement *p, bool overruns)
{
    struct job_group group = *e->group;
    auto_free struct limit_counter **counters =
        mem_new((group.counter_count + 1) * sizeof(struct limit_counter *));
    group.counters = counters;
    group.counter_count = 0;
    for (uint32_t i = 0; i < e->group->counter_count; i++)
        if (overruns || e->group->counters[i]->limit_scope->scope != SCOPE_LONG)
            counters[group.counter_count++] = e->group->counters[i];
    return !limit_counters_check_granted(&group, p).counter;
}

/* True if the job needs only defaults, and the booking still keeps that much. */
static bool is_covered(const struct attempt *a, const struct time_window *w,
                       const struct node_need *need)
{
    struct node_need kept = booking_window_need(a->s, w, NULL, INT64_MIN);
    return !need->cpu_milli && !need->mem_bytes && need->cpu_ppm <= kept.cpu_ppm &&
           need->mem_ppm <= kept.mem_ppm;
}

/* After the booking, a job without --time yields only to reservations of its GPUs. */
static bool leaves_reserved_node(const struct attempt *a, const struct entry *e,
                                 const struct node_need *need, const struct placement *p)
{
    const struct node_view v = { .without = a->own, .first = SIZE_MAX, .user = &a->user };
    for (size_t i = 0; i < a->s->timed_reservations.count; i++) {
        const struct reservation *r = &a->s->timed_reservations.list[i];
        bool overlaps = r->from_us < later(a->now.boot_us, e->limit_us);
        if (!overlaps || r->entry->group->uid == e->group->uid ||
            placements_share_gpu(p, &r->place))
            continue;
        if (!node_fits_unshrunk_at(a->s, need, v, r->from_us))
            return false;
    }
    return true;
}

static bool node_suffices(struct attempt *a, const struct entry *e, const struct time_window *w,
                          const struct placement *p, int64_t limit_us)
{
    bool overruns = later(a->now.boot_us, limit_us) > w->kept.until_us;
    struct node_need need = node_need_for_placement(a->s, e->group->query, p);
    struct node_need granted = node_need_shrink(a->s, &need, &a->s->node.held);
    struct node_view v = {
        .without = a->own, .first = SIZE_MAX, .with_untimed = overruns, .user = &a->user
    };
    if (!overruns && is_covered(a, w, &granted))
        return node_fits_now(a->s, &need);
    struct node_need gone = granted; /* the booking cannot keep the RAM of paused or stuck jobs */
    gone.mem_bytes += a->s->node.unavailable_bytes;
    a->user.takes = booking_need_taken(a->s, &gone, p);
    if (a->lacks_time && !leaves_reserved_node(a, e, &granted, p))
        return false;
    return node_max_runtime_us(a->s, &need, v, a->now) >= limit_us;
}

static bool try_limit(struct attempt *a, const struct entry *e, const struct time_window *w,
                      int64_t limit_us, struct booked_start *ret)
{
    struct sched_decision d = { .job_id = e->id };
    bool overruns = later(a->now.boot_us, limit_us) > w->kept.until_us;
    if (overruns && limit_us > a->overrun_us)
        return false;
    struct place_rules rules =
        untimed_reservation_rules(a->s, overruns && a->s->reservation.entry != e);
    rules.reserved = confine(a, &w->kept.place, limit_us);
    const struct request *r = &e->group->query->request;
    if (place_request(a->inv, r, &rules, &d.place, &d.plan, NULL) != PLACE_NOW)
        return false;
    if (!within_limits(e, &d.place, overruns) || !node_suffices(a, e, w, &d.place, limit_us)) {
        sched_decision_done(&d);
        return false;
    }
    if (r->kind == REQUEST_BY_SIZE) /* the booking has chosen the whole GPUs */
        d.size_reason = size_choice_explain(&a->s->policy, a->inv, r, &d.place);
    *ret = (struct booked_start){ .decision = d, .limit_us = limit_us == INT64_MAX ? 0 : limit_us };
    return true;
}

static const struct time_window *find_window(const struct attempt *a)
{
    for (size_t i = 0; i < a->s->windows.count; i++)
        if (window_holders_equal(&a->s->windows.list[i].holder, &a->user.holder))
            return &a->s->windows.list[i];
    return NULL;
}

/* Tries the time limits that the job may have in the window, the best first. */
static bool try_limits(struct attempt *a, const struct entry *e, const struct time_window *w,
                       int64_t longest_us, struct booked_start *ret)
{
    int64_t limit_us = booking_limit_us(e, longest_us, w->kept.until_us - a->now.boot_us);
    bool may_fit_whole = !longest_us && limit_us != e->nominal_us;
    if (may_fit_whole && try_limit(a, e, w, e->nominal_us, ret))
        return true;
    return try_limit(a, e, w, limit_us, ret);
}

bool booked_start_try(struct sched *s, const struct inventory *inv, const struct booking *b,
                      uint64_t job_id, struct booked_lengths lengths, struct now now,
                      struct booked_start *ret)
{
    struct attempt a = { s, inv, now, booking_window_user(b), SIZE_MAX, lengths.overrun_us };
    const struct entry *e = entries_get(&s->entries, job_id);
    const struct time_window *w = find_window(&a);
    if (!entry_may_start_booked(e) || !w || b->preparing || !booking_is_active(b, now.wall_us) ||
        e->group->query->request.kind == REQUEST_NOTHING)
        return false;
    node_refresh(s, inv);
    untimed_reservation_refresh(s, inv);
    short_job_reserve_refresh(s, inv, false);
    fit_query_refresh(s, inv, e->group->query);
    a.own = reservation_find(s, e);
    a.lacks_time = lengths.longest_us;
    return try_limits(&a, e, w, lengths.longest_us, ret);
}

bool sched_place_in_booking(struct sched *s, const struct inventory *inv, const struct booking *b,
                            uint64_t job_id, int64_t longest_us, struct now now,
                            struct booked_start *ret)
{
    const struct entry *e = entries_get(&s->entries, job_id);
    if (!entry_may_start_booked(e) || !booking_is_active(b, now.wall_us))
        return false;
    node_refresh(s, inv);
    short_job_reserve_refresh(s, inv, false);
    fit_query_refresh(s, inv, e->group->query);
    const struct booked_lengths lengths = { longest_us, first_job_allows_us(s, inv, e, NULL,
                                                                            now.boot_us, NULL) };
    return booked_start_try(s, inv, b, job_id, lengths, now, ret);
}

int64_t sched_longest_limit_us(const struct sched *s, uint64_t job_id)
{
    const struct entry *e = entries_get(&s->entries, job_id);
    int64_t longest_us = INT64_MAX;
    for (uint32_t i = 0; e && i < e->group->counter_count; i++) {
        int64_t time_us = e->group->counters[i]->limits->time_us;
        longest_us = time_us > 0 && time_us < longest_us ? time_us : longest_us;
    }
    return longest_us;
}

void sched_idle_inventory(const struct inventory *inv, struct inventory *ret)
{
    simulate_copy_inventory(inv, ret);
    for (size_t i = 0; i < ret->gpu_count; i++) {
        struct inventory_allocation *p;
        for (size_t k = 0; (p = inventory_allocation(&ret->gpus[i], k)); k++) {
            p->holder.kind = HOLDER_NOBODY;
            p->in_use = false;
        }
    }
}

bool sched_booking_suits(const struct inventory *idle, const struct booking *b,
                         const struct request *r)
{
    if (r->kind == REQUEST_GPUS && !r->or_7g && b->request.kind == REQUEST_SLICES)
        return false;
    AUTO(placement) struct placement booked = booking_remaining(b);
    auto_free struct reserved_capacity *kept = mem_new((idle->gpu_count + 1) * sizeof *kept);
    reserved_capacity_confine(idle, &booked, kept);
    return place_count_tasks(idle, r, &(struct place_rules){ .reserved = kept }) >= r->count;
}

/* ---- partitioning ---- */

static bool plan_gpu(const struct attempt *a, const struct booking *b, uint32_t ordinal,
                     struct plan *ret)
{
    AUTO(placement) struct placement unused = {};
    struct sched_decision d = {};
    struct request r = b->request;
    int64_t early_us = b->from_wall_us - a->now.wall_us;
    for (size_t i = 0; i < b->place.count; i++)
        if (b->states[i] == BOOKED_UNUSED && b->place.items[i].ordinal == ordinal)
            *placement_add(&unused) = b->place.items[i];
    struct place_rules rules = { .reserved = confine(a, &unused, early_us > 0 ? early_us : 1) };
    r.count = (uint32_t)unused.count;
    r.count = r.count ? place_count_tasks(a->inv, &r, &rules) : 0;
    if (!r.count || place_request(a->inv, &r, &rules, &d.place, &d.plan, NULL) != PLACE_NOW)
        return false;
    if (!d.plan.count) {
        sched_decision_done(&d);
        return false;
    }
    placement_done(&d.place);
    *ret = d.plan;
    return true;
}

bool sched_plan_booking(struct sched *s, const struct inventory *inv, const struct booking *b,
                        struct now now, struct plan *ret)
{
    const struct attempt a = { s, inv, now, booking_window_user(b), SIZE_MAX };
    for (size_t i = 0; i < inv->gpu_count; i++)
        if (booking_placement_units(&b->place, inv->gpus[i].gpu.ordinal) &&
            plan_gpu(&a, b, inv->gpus[i].gpu.ordinal, ret))
            return true;
    return false;
}
