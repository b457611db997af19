/* Reasons why a job is pending. */
#include <stdlib.h>
#include <string.h>

#include "core/gpu/shared_gpu_capacity.h"
#include "core/gpu/unmanaged/unmanaged_process.h"
#include "core/job/share_time.h"
#include "core/plan/fit_test.h"
#include "core/plan/share_rejection.h"
#include "core/sched/extension/default_time.h"
#include "core/sched/internal.h"
#include "core/sched/limits/explain_limit.h"
#include "core/sched/long_jobs.h"
#include "core/sched/sizing/larger_allocation.h"

#define LISTED_MAX 3 /* the most GPUs or jobs listed in one reason */
/* A job's limit runs from its start, which can follow the cycle that counted on its end. */
#define START_DELAY_US (30 * CLOCK_SECOND)

/* Returns the holder that keeps the GPU longest, or NULL. */
static const struct holder *last_holder(const struct inventory_gpu *c, uint32_t *ret_count)
{
    const struct holder *last = NULL;
    uint64_t seen = 0;
    *ret_count = 0;
    const struct inventory_allocation *p;
    for (size_t k = 0; (p = inventory_allocation(c, k)); k++) {
        const struct holder *h = &p->holder;
        if (h->kind == HOLDER_NOBODY)
            continue;
        *ret_count += !(h->kind == HOLDER_JOB && h->job_id == seen);
        seen = h->kind == HOLDER_JOB ? h->job_id : seen;
        if (!last ||
            (last->until_boot_us && (!h->until_boot_us || h->until_boot_us > last->until_boot_us)))
            last = h;
    }
    return last;
}

/* Returns the last holder to leave the GPU by that time, or NULL; always NULL for 0. */
static const struct holder *last_holder_by(const struct inventory_gpu *c, int64_t by_us)
{
    const struct holder *last = NULL;
    const struct inventory_allocation *p;
    for (size_t k = 0; by_us && (p = inventory_allocation(c, k)); k++) {
        const struct holder *h = &p->holder;
        bool leaves = h->kind != HOLDER_NOBODY && h->until_boot_us &&
                      h->until_boot_us - START_DELAY_US <= by_us;
        if (leaves && (!last || h->until_boot_us > last->until_boot_us))
            last = h;
    }
    return last;
}

/* True if programs outside Divvy leave too little memory for the request, even without any job. */
static bool outside_leaves_too_little(const struct inventory_gpu *c, const struct request *asks)
{
    if (unmanaged_process_leaves_too_little(c, asks))
        return true;
    return sharing_can_serve(c, asks) &&
           asks->mem_bytes + c->outside_bytes > sharing_capacity_bytes(&c->gpu);
}

/* Names the holder whose end allows a start at `start_us`; with 0, the one that stays longest. */
static void add_gpu(struct reason *r, const struct inventory_gpu *c, const struct request *asks,
                    bool kept, int64_t start_us, struct now now)
{
    uint32_t count;
    const struct holder *last = last_holder(c, &count), *awaited = last_holder_by(c, start_us);
    const struct holder *h = awaited ? awaited : last;
    bool has_totals =
        c->share_count && inventory_gpu_closed(c) == GPU_OPEN && sharing_can_serve(c, asks);
    /* A holder that follows the totals is called the last to end, so any other precedes them. */
    bool is_last = h == last;
    if (has_totals && is_last)
        share_rejection_add_totals(r, c, asks);
    struct reason_clause clause = { .code = kept ? REASON_GPU_RESERVED_FOR_IT : REASON_GPU_FREE,
                                    .gpu = c->gpu.ordinal };
    if (h) {
        clause.code = REASON_GPU_HELD;
        clause.count = count - 1;
        clause.holder = *h;
        clause.holder.since_boot_us = clause.holder.until_boot_us = 0;
        clause.until_wall_us = reason_timestamp(h->until_boot_us, now);
    }
    bool only_outside = !h && outside_leaves_too_little(c, asks);
    if (!only_outside)
        reason_add(r, &clause);
    if (has_totals && !is_last)
        share_rejection_add_totals(r, c, asks);
    if (inventory_excess_bytes(c) && (only_outside || sharing_can_serve(c, asks)))
        reason_add(r, &(struct reason_clause){ .code = REASON_GPU_OVERUSED,
                                               .gpu = c->gpu.ordinal,
                                               .used = inventory_excess_bytes(c) });
}

static void add_gpus(struct reason *r, const struct inventory *inv, const struct request *asks,
                     const size_t *gpus, size_t n, bool kept, int64_t start_us, struct now now)
{
    for (size_t i = 0; i < n && i < LISTED_MAX; i++)
        add_gpu(r, &inv->gpus[gpus[i]], asks, kept, start_us, now);
    if (n > LISTED_MAX)
        reason_add(r, &(struct reason_clause){ .code = REASON_MORE_GPUS, .count = n - LISTED_MAX });
}

static void list_gpus(const struct inventory *inv, const size_t *gpus, size_t n,
                      struct sched_explanation *x)
{
    for (size_t i = 0; i < n && i < SCHED_WHY_GPUS; i++)
        x->gpus[x->gpu_count++] = inv->gpus[gpus[i]].gpu.ordinal;
}

/* True if the GPU is in the queue pool and its model could serve the request. */
static bool is_suitable(const struct inventory_gpu *c, const struct request *r)
{
    struct request_fit fits[GPU_MODEL_PROFILES_MAX + 1];
    return c->pool == POOL_QUEUE &&
           (request_fits_gpu(r, &c->gpu, fits) > 0 || sharing_can_serve(c, r));
}

static bool is_taken_indefinitely(const struct inventory_gpu *c, const struct request *asks)
{
    uint32_t count;
    const struct holder *h = last_holder(c, &count);
    if (h && !h->until_boot_us)
        return true;
    return outside_leaves_too_little(c, asks);
}

/* Lists the GPUs whose holders or other programs have no time limit. */
static size_t add_unlimited_holders(struct reason *r, const struct inventory *inv,
                                    const struct request *asks, struct now now)
{
    size_t told = 0;
    for (size_t i = 0; i < inv->gpu_count && told < LISTED_MAX; i++) {
        const struct inventory_gpu *c = &inv->gpus[i];
        if (!is_taken_indefinitely(c, asks) || !is_suitable(c, asks))
            continue;
        add_gpu(r, c, asks, false, 0, now);
        told++;
    }
    return told;
}

static struct reason_clause trouble_of(const struct inventory_gpu *c, enum gpu_closed_reason why)
{
    struct reason_clause clause = { .code = REASON_GPU_STUCK, .gpu = c->gpu.ordinal };
    const char *text = c->in_the_way;
    if (why == CLOSED_HEALTH) {
        clause.code = REASON_GPU_HEALTH;
        text = gpu_health_name(c->gpu.health);
    } else if (why == CLOSED_QUARANTINE || why == CLOSED_RESERVED) {
        clause.code = REASON_GPU_CLOSED;
        text = why == CLOSED_QUARANTINE ? c->quarantine : c->reserved;
    } else if (why == CLOSED_MODE) {
        clause.code = c->gpu.mig_pending ? REASON_GPU_MIG_ON : REASON_GPU_MIG_OFF;
        text = "";
    }
    text_fit(clause.text, sizeof clause.text, text);
    return clause;
}

/* False if the GPU can serve the request as it is, without MIG. */
static bool needs_mig(const struct inventory_gpu *c, const struct request *asks)
{
    return c->gpu.mig_now || c->mode == MODE_SLICES || asks->kind == REQUEST_SLICES;
}

/* Lists the GPUs that accept no jobs or cannot be reconfigured, each with the cause. */
static size_t add_trouble(struct reason *r, const struct inventory *inv, const struct request *asks,
                          size_t told)
{
    for (size_t i = 0; i < inv->gpu_count && told < LISTED_MAX; i++) {
        const struct inventory_gpu *c = &inv->gpus[i];
        enum gpu_closed_reason why = inventory_gpu_closed(c);
        told += why == GPU_OPEN && share_rejection_add_mps_blocked(r, c, asks);
        bool stuck = c->in_the_way[0] && (!inventory_mig_mode_is_fixed(c) || needs_mig(c, asks));
        if ((why == GPU_OPEN && !stuck) || !is_suitable(c, asks))
            continue;
        struct reason_clause clause = trouble_of(c, why);
        reason_add(r, &clause);
        told++;
    }
    return told;
}

/* GPUs whose MIG configuration the driver refuses to change: other jobs are not the only cause. */
static void add_refusals(struct reason *r, const struct inventory *inv, const struct request *asks)
{
    for (size_t i = 0, named = 0; i < inv->gpu_count && named < LISTED_MAX; i++) {
        const struct inventory_gpu *c = &inv->gpus[i];
        if (!needs_mig(c, asks) || !c->in_the_way[0] ||
            !(c->reconfig_paused || inventory_mig_mode_is_fixed(c)) || !is_suitable(c, asks))
            continue;
        struct reason_clause clause = trouble_of(c, GPU_OPEN);
        reason_add(r, &clause);
        named++;
    }
}

static bool on_gpus(const struct placement *p, const struct placement *q)
{
    for (size_t i = 0; i < p->count; i++)
        for (size_t k = 0; k < q->count; k++)
            if (p->items[i].ordinal == q->items[k].ordinal)
                return true;
    return false;
}

static int by_begin(const void *a, const void *b)
{
    const struct reservation *const *x = a;
    const struct reservation *const *y = b;
    if ((*x)->from_us != (*y)->from_us)
        return (*x)->from_us < (*y)->from_us ? -1 : 1;
    return (*x)->entry->id<(*y)->entry->id ? -1 : (*x)->entry->id>(*y)->entry->id;
}

/* True if the placement is on one of the GPUs that the job waits for. */
static bool on_its_gpus(const struct placement *p, const struct sched_explanation *x)
{
    for (size_t i = 0; i < p->count; i++)
        for (size_t k = 0; k < x->gpu_count; k++)
            if (p->items[i].ordinal == x->gpus[k])
                return true;
    return false;
}

static size_t list_before(const struct reservation *all, size_t count, const struct reservation *b,
                          const struct sched_explanation *x, const struct reservation **ret)
{
    size_t n = 0;
    for (size_t i = 0; i < count; i++)
        if (!b ? on_its_gpus(&all[i].place, x)
               : &all[i] != b && all[i].from_us < b->from_us && on_gpus(&all[i].place, &b->place))
            ret[n++] = &all[i];
    return n;
}

/*
 * Lists the jobs with an earlier start on the same GPUs. A job without a start time also comes
 * after unknown others, so no total is given for it.
 */
static void add_jobs_before(struct reason *r, const struct sched *s, const struct reservation *b,
                            const struct sched_explanation *x)
{
    const struct reservation *list[SCHED_RESERVATIONS_MAX + SCHED_ESTIMATES_MAX];
    size_t n = list_before(s->timed_reservations.list, s->timed_reservations.count, b, x, list);
    n += list_before(s->estimates.list, s->estimates.count, b, x, list + n);
    if (n > 1)
        qsort(list, n, sizeof *list, by_begin);
    for (size_t i = 0; i < n && i < LISTED_MAX; i++)
        reason_add(r, &(struct reason_clause){
                          .code = REASON_JOB_BEFORE,
                          .job = list[i]->successor ? list[i]->successor : list[i]->entry->id,
                          .count = b && i + 1 == LISTED_MAX ? n - LISTED_MAX : 0 });
}

/* `b` is the job's reservation or start estimate, or NULL. */
static void explain_wait(struct sched *s, const struct inventory *inv, const struct entry *e,
                         const size_t *gpus, size_t n, const struct reservation *b, struct now now,
                         struct sched_explanation *x)
{
    const struct request *asks = &e->group->query->request;
    struct reason *r = &x->reason;
    bool reserved = x->why == WHY_RESERVED;
    reason_add(r, &(struct reason_clause){ .code = reserved ? REASON_RESERVED : REASON_NO_ROOM,
                                           .request = *asks });
    list_gpus(inv, gpus, n, x);
    add_gpus(r, inv, asks, gpus, n, reserved, b ? b->from_us : x->earliest_boot_us, now);
    if (n)
        add_refusals(r, inv, asks);
    if (b || !reserved)
        add_jobs_before(r, s, b, x);
    if (b)
        explain_add_maintenance_before(r, s, b, now);
    if (n == 0 && !add_trouble(r, inv, asks, add_unlimited_holders(r, inv, asks, now)))
        reason_add(r, &(struct reason_clause){ .code = REASON_NO_END });
    share_rejection_add_limit(r, inv, asks);
}

/* Lists the inventory index of each GPU in the reservation once. */
static size_t reserved_gpus(const struct inventory *inv, const struct reservation *b, size_t *ret)
{
    size_t n = 0;
    for (size_t i = 0; i < inv->gpu_count; i++)
        for (size_t k = 0; k < b->place.count; k++)
            if (b->place.items[k].ordinal == inv->gpus[i].gpu.ordinal) {
                ret[n++] = i;
                break;
            }
    return n;
}

static void explain_no_room(struct sched *s, const struct inventory *inv, const struct entry *e,
                            struct now now, struct sched_explanation *x)
{
    auto_free size_t *gpus = mem_new((inv->gpu_count + 1) * sizeof *gpus);
    size_t n = start_estimate_soonest_gpus(s, inv, e, now, gpus, &x->earliest_boot_us);
    const struct reservation *told = start_estimate_find(s, e);
    x->why = WHY_NO_ROOM;
    if (told)
        n = reserved_gpus(inv, told, gpus);
    explain_wait(s, inv, e, gpus, n, told, now, x);
}

/* The level that ignores all reservations. */
#define LEVEL_UNRESERVED SIZE_MAX

static enum place_verdict try_place(struct sched *s, const struct inventory *inv,
                                    const struct entry *e, size_t level, bool with_bans,
                                    struct now now, struct reason *ret_why)
{
    struct place_rules rules = replica_rules(s, inv, e->group->query, with_bans, now);
    struct placement place = {};
    struct plan plan = {};
    rules.reserved = level == LEVEL_UNRESERVED
                         ? NULL
                         : reserved_capacity_for_query(s, inv, e->group->query, level, now);
    enum place_verdict verdict =
        place_request(inv, &e->group->query->request, &rules, &place, &plan, ret_why);
    if (verdict == PLACE_NOW) {
        placement_done(&place);
        plan_done(&plan);
    }
    return verdict;
}

/* Returns the longest time limit below that level with which the job could start now, or 0. */
static int64_t longest_us(struct sched *s, const struct inventory *inv, const struct entry *e,
                          size_t level, struct now now)
{
    while (level-- > 0 && !e->group->query->replica) /* a replica cannot have a time limit */
        if (try_place(s, inv, e, level, true, now, NULL) == PLACE_NOW)
            return reservation_level_us(s, level, now);
    return 0;
}

/* Returns the longest time limit with which it could backfill the untimed reservation now. */
static int64_t longest_on_kept_us(struct sched *s, const struct inventory *inv,
                                  const struct entry *e, struct now now)
{
    int64_t short_us =
        s->reservation.entry && !e->group->query->replica ? s->reservation.short_us : 0;
    size_t level = short_us ? reservation_level(s, inv, short_us, now) + 1 : 0;
    while (level-- > 0)
        if (try_place(s, inv, e, level, false, now, NULL) == PLACE_NOW) {
            int64_t most = reservation_level_us(s, level, now);
            return most < short_us ? most : short_us;
        }
    return 0;
}

int64_t explain_stated_us(const struct inventory *inv, const struct entry *e, int64_t bound_us)
{
    bool has_bound = e->may_stretch && share_time_may_share(inv, &e->group->query->request);
    return has_bound ? bound_us / SHARE_TIME_FACTOR : bound_us;
}

void explain_add_shorter_limit(struct reason *r, int64_t limit_us)
{
    if (limit_us >= CLOCK_MINUTE)
        reason_add(r, &(struct reason_clause){ .code = REASON_SHORTER, .length_us = limit_us });
}

/* True if one task of the job fits on that GPU now. */
static bool has_room(const struct inventory *inv, size_t gpu, const struct entry *e)
{
    struct placement place = {};
    struct plan plan = {};
    struct place_rules rules = {};
    struct request one = e->group->query->request;
    struct inventory alone = *inv;
    one.count = 1;
    alone.gpus = &inv->gpus[gpu];
    alone.gpu_count = 1;
    if (place_request(&alone, &one, &rules, &place, &plan, NULL) != PLACE_NOW)
        return false;
    placement_done(&place);
    plan_done(&plan);
    return true;
}

/* The job fits now but would delay another job's reservation. */
static void explain_draining(struct sched *s, const struct inventory *inv, const struct entry *e,
                             size_t level, struct now now, struct sched_explanation *x)
{
    const struct untimed_reservation *res = &s->reservation;
    auto_free size_t *gpus = mem_new((inv->gpu_count + 1) * sizeof *gpus);
    size_t at = reservation_find_blocking(s, e->limit_us, true, now), n = res->count;
    if (at == SIZE_MAX && !n) /* a later reservation holds a GPU's MIG mode */
        at = reservation_find_blocking(s, INT64_MAX, true, now);
    const struct entry *holder = at == SIZE_MAX ? res->entry : s->timed_reservations.list[at].entry;
    x->why = WHY_DRAINING;
    x->short_limit_us = longest_us(s, inv, e, level, now);
    int64_t on_kept = longest_on_kept_us(s, inv, e, now);
    if (x->short_limit_us < on_kept)
        x->short_limit_us = on_kept;
    x->short_limit_us = explain_stated_us(inv, e, x->short_limit_us);
    if (!holder) { /* not expected (the model tests check), but must not crash divvyd */
        reason_add(&x->reason, &(struct reason_clause){ .code = REASON_GPUS_RESERVED });
        return;
    }
    x->reserved_for = holder->id;
    if (at == SIZE_MAX)
        memcpy(gpus, res->gpus, n * sizeof *gpus);
    else
        n = reserved_gpus(inv, &s->timed_reservations.list[at], gpus);
    size_t fit = 0;
    for (size_t i = 0; i < n && fit < LISTED_MAX; i++)
        if (has_room(inv, gpus[i], e))
            gpus[fit++] = gpus[i];
    n = fit ? fit : n;
    reason_add(&x->reason,
               &(struct reason_clause){ .code = REASON_GPUS_RESERVED, .job = holder->id });
    for (size_t i = 0; i < n && i < LISTED_MAX; i++)
        reason_add(&x->reason, &(struct reason_clause){ .code = REASON_GPU_FITS,
                                                        .gpu = inv->gpus[gpus[i]].gpu.ordinal });
    explain_add_shorter_limit(&x->reason, x->short_limit_us);
}

/* The job would run into a time window. */
static void explain_window(struct sched *s, const struct inventory *inv, const struct entry *e,
                           size_t level, const struct time_window *w, struct now now,
                           struct sched_explanation *x)
{
    x->short_limit_us = longest_us(s, inv, e, level, now);
    explain_add_window(&x->reason, e, w, now);
    explain_add_shorter_limit(&x->reason, x->short_limit_us);
}

/* True if the GPUs would suffice without any reservations. */
static bool gpus_suffice(struct sched *s, const struct inventory *inv, const struct entry *e,
                         struct now now)
{
    return try_place(s, inv, e, LEVEL_UNRESERVED, false, now, NULL) == PLACE_NOW;
}

/* The job has a reservation, but could start now if it ended before the other reservations. */
static void explain_shorter_limit(struct sched *s, const struct inventory *inv,
                                  const struct entry *e, struct now now,
                                  struct sched_explanation *x)
{
    size_t level = reservation_level(s, inv, e->limit_us, now);
    x->short_limit_us = explain_stated_us(inv, e, longest_us(s, inv, e, level, now));
    explain_add_shorter_limit(&x->reason, x->short_limit_us);
}

static bool explain_reserved_node(struct sched *s, const struct inventory *inv,
                                  const struct entry *e, struct now now,
                                  struct sched_explanation *x)
{
    return explain_node_shortage(s, inv, e, now, x) || explain_node_kept(s, inv, e, now, x);
}

static void explain_reserved(struct sched *s, const struct inventory *inv, const struct entry *e,
                             struct now now, struct sched_explanation *x)
{
    const struct untimed_reservation *res = &s->reservation;
    size_t at = reservation_find(s, e);
    x->why = WHY_RESERVED;
    if (at == SIZE_MAX && gpus_suffice(s, inv, e, now) && explain_reserved_node(s, inv, e, now, x))
        return;
    const struct time_window *closed = explain_find_window(s, inv, e, now);
    if (at == SIZE_MAX && closed) {
        explain_window(s, inv, e, reservation_level(s, inv, e->limit_us, now), closed, now, x);
        return;
    }
    if (at == SIZE_MAX) {
        explain_wait(s, inv, e, res->gpus, res->count, NULL, now, x);
        return;
    }
    const struct reservation *b = &s->timed_reservations.list[at];
    auto_free size_t *gpus = mem_new((inv->gpu_count + 1) * sizeof *gpus);
    size_t n = reserved_gpus(inv, b, gpus);
    x->expected_boot_us = b->from_us;
    x->earliest_boot_us = b->from_us;
    x->expected_placement = &b->place;
    bool fits = !closed && gpus_suffice(s, inv, e, now);
    if (closed)
        explain_window(s, inv, e, reservation_level(s, inv, e->limit_us, now), closed, now, x);
    if (closed || (fits && explain_reserved_node(s, inv, e, now, x)))
        return;
    explain_wait(s, inv, e, gpus, n, b, now, x);
    if (fits)
        explain_shorter_limit(s, inv, e, now, x);
}

static void explain_next(const struct entry *e, struct sched_explanation *x)
{
    struct reason_clause c = { .code = REASON_NEXT,
                               .request = e->group->query->request,
                               .count = x->ahead };
    text_fit(c.name, sizeof c.name, x->account);
    x->why = WHY_NEXT;
    reason_add(&x->reason, &c);
}

static void explain_held(const struct entry *e, struct now now, struct sched_explanation *x)
{
    x->why = WHY_HELD;
    x->held_until_us = e->held_until_us;
    reason_add(&x->reason,
               &(struct reason_clause){ .code = REASON_HELD,
                                        .until_wall_us = reason_timestamp(e->held_until_us, now) });
}

/* True if the job has a placement now. `x` then says why it has not started yet. */
static bool has_place(struct sched *s, const struct inventory *inv, const struct entry *e,
                      size_t level, struct now now, struct sched_explanation *x)
{
    struct sched_decision d;
    struct place_rules rules = replica_rules(s, inv, e->group->query, true, now);
    rules.reserved = reserved_capacity_for_query(s, inv, e->group->query, level, now);
    if (place_request(inv, &e->group->query->request, &rules, &d.place, &d.plan, NULL) != PLACE_NOW)
        return false;
    if (!explain_node(s, inv, e, &d.place, now, x))
        explain_next(e, x);
    sched_decision_done(&d);
    return true;
}

/* Names the GPUs on which the job is expected, in place of those of its reservation. */
static void explain_earlier_start(struct sched *s, const struct inventory *inv,
                                  const struct entry *e, const struct reservation *b,
                                  struct now now, struct sched_explanation *x)
{
    auto_free size_t *gpus = mem_new((inv->gpu_count + 1) * sizeof *gpus);
    enum sched_why why = x->why;
    x->why = WHY_NO_ROOM; /* they are not reserved for it */
    x->reason.count = 0;
    x->gpu_count = 0;
    explain_wait(s, inv, e, gpus, reserved_gpus(inv, b, gpus), b, now, x);
    x->why = why;
}

static void add_estimate(struct sched *s, const struct inventory *inv, const struct entry *e,
                         struct now now, struct sched_explanation *x)
{
    const struct reservation *b = start_estimate_find(s, e);
    bool waits = x->why == WHY_NO_ROOM || x->why == WHY_DRAINING || x->why == WHY_MAINTENANCE;
    size_t at = reservation_find(s, e);
    if (x->why == WHY_RESERVED && at != SIZE_MAX && s->timed_reservations.list[at].successor) {
        x->start_is_estimate = waits = true;
        x->expected_boot_us = 0;
        x->expected_placement = NULL;
    }
    if (b && waits && b->from_us > now.boot_us) {
        x->expected_boot_us = b->from_us;
        x->expected_placement = &b->place;
    }
    b = start_estimate_earlier(s, e);
    if (!b || !(waits || x->why == WHY_RESERVED) || b->from_us <= now.boot_us)
        return;
    x->start_is_estimate = true;
    if (x->why == WHY_NO_ROOM || x->why == WHY_RESERVED)
        explain_earlier_start(s, inv, e, b, now, x);
    if (x->earliest_boot_us > b->from_us)
        x->earliest_boot_us = b->from_us;
    x->expected_boot_us = b->from_us;
    x->expected_placement = &b->place;
}

static void explain_pending(struct sched *s, const struct inventory *inv, const struct entry *e,
                            struct now now, struct sched_explanation *x)
{
    struct reason why;
    size_t level = reservation_level(s, inv, e->limit_us, now);
    const struct time_window *closed = explain_find_window(s, inv, e, now);
    if (gpus_suffice(s, inv, e, now) && explain_node(s, inv, e, NULL, now, x))
        return;
    if (has_place(s, inv, e, level, now, x))
        return;
    enum place_verdict verdict = try_place(s, inv, e, LEVEL_UNRESERVED, false, now, &why);
    if (verdict == PLACE_NOW && (s->timed_reservations.count || s->reservation.entry) && !closed) {
        explain_draining(s, inv, e, level, now, x);
    } else if (verdict != PLACE_NEVER && closed) {
        x->why = WHY_MAINTENANCE;
        explain_window(s, inv, e, level, closed, now, x);
    } else if (verdict == PLACE_NEVER) {
        x->why = WHY_NEVER;
        x->reason = why;
    } else {
        explain_no_room(s, inv, e, now, x);
    }
}

/* Counts the jobs of the same leaf that are ahead of it, whatever they request. */
static uint32_t ahead_of(const struct entry *e)
{
    uint32_t n = 0;
    for (const struct job_group *sh = e->group->leaf->groups; sh; sh = sh->next)
        if (job_group_compare(sh, e->group) < 0)
            n += job_tree_size(sh->root);
        else if (job_group_compare(sh, e->group) == 0)
            n += job_tree_count_before(sh->root, e);
    return n;
}

bool sched_goes_before(const struct sched *s, uint64_t a, uint64_t b, struct now now)
{
    struct entry *x = entries_get(&s->entries, a), *y = entries_get(&s->entries, b);
    if (!x || !y || x == y || x->state != ENTRY_PENDING || y->state != ENTRY_PENDING)
        return false;
    return priority_before(s, x, y, now.boot_us);
}

static void add_priority(struct sched *s, const struct inventory *inv, const struct entry *e,
                         struct now now, struct sched_explanation *x)
{
    const struct fairshare_leaf *l = e->group->leaf;
    s->gpus = inv->gpu_count;
    fit_query_refresh(s, inv, e->group->query);
    fairshare_rank(s, now.boot_us);
    struct job_priority t = priority_of(s, e, now.boot_us);
    x->account = l->account->name;
    x->user = l->user;
    x->qos = e->group->qos->name;
    x->inside = l->account->inside;
    x->rank = s->tree[l->node].rank;
    x->leaves = (uint32_t)s->leaf_count;
    x->account_level = s->tree[l->account->node].level;
    x->user_level = s->tree[l->node].level;
    x->tier = t.tier;
    x->factor = t.factor;
    x->age = t.age;
    x->size = t.size;
    x->points = t.points;
    x->order = s->policy.order;
    x->level = e->level;
    x->attained_gpu_us = sched_attained_service(s, e->id, now.boot_us);
    if (e->state == ENTRY_PENDING)
        x->ahead = ahead_of(e);
}

static uint64_t first_reserved(const struct sched *s)
{
    struct sched_reservation r;
    return sched_reservation(s, 0, &r) ? r.job_id : 0;
}

/* True if the limits that block the job will have room before its reserved start. */
static bool outwaits_limits(struct sched *s, const struct inventory *inv, const struct entry *e)
{
    size_t at = reservation_find(s, e);
    if (at == SIZE_MAX)
        return false;
    int64_t from_us = s->timed_reservations.list[at].from_us;
    int64_t room_us = first_job_room_us(s, inv, e, from_us);
    return room_us && room_us < from_us;
}

static void explain_queued(struct sched *s, const struct inventory *inv, const struct entry *e,
                           struct now now, struct sched_explanation *x)
{
    bool limited = !outwaits_limits(s, inv, e) && explain_hard_limit(s, inv, e, now, x);
    bool reserved = s->reservation.entry == e || reservation_find(s, e) != SIZE_MAX;
    if (!limited)
        (reserved ? explain_reserved : explain_pending)(s, inv, e, now, x);
    add_estimate(s, inv, e, now, x);
    default_time_explain(s, x);
    if (x->why != WHY_NEXT && x->why != WHY_NEVER)
        backoff_explain_protection(s, inv, e, now, &x->reason);
    x->free_gpu = whole_gpu_explain(s, inv, e, now);
}

void sched_explain(struct sched *s, const struct inventory *inv, uint64_t id, struct now now,
                   struct sched_explanation *ret)
{
    const struct entry *e = entries_get(&s->entries, id);
    *ret = (struct sched_explanation){ .why = WHY_UNKNOWN };
    if (!e)
        return;
    on_timeline_changed(s);
    node_refresh(s, inv);
    untimed_reservation_refresh(s, inv);
    short_job_reserve_refresh(s, inv, false);
    long_jobs_update(s, inv);
    add_priority(s, inv, e, now, ret);
    ret->reserved_for = first_reserved(s);
    if (e->state == ENTRY_RUNNING)
        ret->why = WHY_RUNNING;
    else if (e->parked)
        move_claim_explain(s, e, now, ret);
    else if (e->backs_off)
        backoff_explain(s, e, now, ret);
    else if (e->state == ENTRY_HELD)
        explain_held(e, now, ret);
    else
        explain_queued(s, inv, e, now, ret);
    explain_add_services(s, inv, e, now, ret);
}
