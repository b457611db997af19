/* Accounting of the node's CPUs and RAM, now and over the reservations. */
#include "core/sched/node_resources.h"

#include <stdlib.h>

#include "base/macros.h"
#include "base/text.h"
#include "core/sched/bookings/booking_windows.h"
#include "core/sched/blocked_capacity.h"
#include "core/sched/windows/span_sweep.h"

/* Selects all running jobs, including those past their time limits. */
#define NOW INT64_MIN

void node_done(struct node *n)
{
    free(n->ends);
}

/* ---- defaults that shrink ---------------------------------------------------- */

struct node_need node_need_floor(const struct sched *s, const struct node_need *n)
{
    struct node_need least = *n;
    if (s->policy.node.shrink) {
        least.cpu_ppm -= n->cpu_ppm / 2;
        least.mem_ppm -= n->mem_ppm / 2;
    }
    return least;
}

/* The largest ppm in [low, high] that, added to `base`, amounts to at most `most`; else `low`. */
static uint64_t largest_ppm(const struct sched *s, uint64_t whole, uint64_t most, uint64_t base,
                            uint64_t low, uint64_t high)
{
    if (sched_node_fraction(whole, base + high, s->node.gpus) <= most)
        return high;
    if (sched_node_fraction(whole, base + low, s->node.gpus) > most)
        return low;
    while (high - low > 1) { /* searching reproduces the rounding of sched_node_fraction */
        uint64_t mid = low + (high - low) / 2;
        if (sched_node_fraction(whole, base + mid, s->node.gpus) <= most)
            low = mid;
        else
            high = mid;
    }
    return low;
}

static uint64_t remaining(uint64_t whole, uint64_t used)
{
    return used < whole ? whole - used : 0;
}

static uint64_t usable_bytes(const struct sched *s)
{
    return remaining(s->policy.node.mem_bytes, s->node.unavailable_bytes);
}

struct node_need node_need_shrink(const struct sched *s, const struct node_need *n,
                                  const struct node_need *used)
{
    const struct sched_node *has = &s->policy.node;
    struct node_need least = node_need_floor(s, n), got = *n;
    if (used->cpu_milli)
        got.cpu_ppm = largest_ppm(s, has->cpu_milli, remaining(has->cpu_milli, used->cpu_milli),
                                  used->cpu_ppm, least.cpu_ppm, n->cpu_ppm);
    if (used->mem_bytes || s->node.unavailable_bytes)
        got.mem_ppm = largest_ppm(s, has->mem_bytes, remaining(usable_bytes(s), used->mem_bytes),
                                  used->mem_ppm, least.mem_ppm, n->mem_ppm);
    return got;
}

/* After a restart, running jobs are loaded before the GPUs are known. */
void node_recount(struct sched *s)
{
    const struct sched_node *has = &s->policy.node;
    s->node.held = (struct node_need){};
    for (const struct entry *e = s->runs; e; e = e->right) {
        struct running_job *r = e->run;
        r->need = node_need_for_placement(s, e->group->query, &r->place);
        if (r->granted.cpu_milli)
            r->need.cpu_ppm =
                largest_ppm(s, has->cpu_milli, r->granted.cpu_milli, 0, 0, r->need.cpu_ppm);
        if (r->granted.mem_bytes)
            r->need.mem_ppm =
                largest_ppm(s, has->mem_bytes, r->granted.mem_bytes, 0, 0, r->need.mem_ppm);
        if (!s->node.gpus) { /* a part of no GPUs is nothing, but the job has what it was given */
            r->need.cpu_milli = MAX_OF(r->need.cpu_milli, r->granted.cpu_milli);
            r->need.mem_bytes = MAX_OF(r->need.mem_bytes, r->granted.mem_bytes);
        }
        ram_growth_add(s, r);
        node_add(&s->node.held, &r->need);
    }
    s->node.recount = false;
    on_node_use_changed(s);
}

void sched_node_restore(struct sched *s, uint64_t id, struct sched_amount granted)
{
    const struct entry *e = entries_get(&s->entries, id);
    if (!e || e->state != ENTRY_RUNNING)
        return;
    e->run->granted = granted;
    s->node.recount = true;
}

/* ---- capacity at one time ---- */

static bool needs_cpu(const struct node_need *n)
{
    return n->cpu_milli || n->cpu_ppm;
}

static bool needs_mem(const struct node_need *n)
{
    return n->mem_bytes || n->mem_ppm;
}

static bool needs_any(const struct node_need *n)
{
    return needs_cpu(n) || needs_mem(n) || n->jobs;
}

/*
 * True if `n` fits beside `used`. Resources that it does not need are ignored. Proportional
 * defaults alone always fit if the GPUs do.
 */
static bool fits(const struct sched *s, const struct node_need *n, const struct node_need *used)
{
    struct node_need sum = *used;
    node_add(&sum, n);
    struct sched_amount a = node_amount(s, &sum);
    return (!needs_cpu(n) || !sum.cpu_milli || a.cpu_milli <= s->policy.node.cpu_milli) &&
           (!needs_mem(n) || !sum.mem_bytes || a.mem_bytes <= usable_bytes(s)) &&
           (!n->jobs || a.jobs <= s->policy.node.jobs);
}

bool node_needs_overlap(const struct node_need *a, const struct node_need *b)
{
    return (needs_cpu(a) && needs_cpu(b)) || (needs_mem(a) && needs_mem(b)) || (a->jobs && b->jobs);
}

bool node_exceeds_capacity(const struct sched *s, const struct node_need *n)
{
    struct node_need nobody = {};
    return needs_any(n) && !fits(s, n, &nobody);
}

bool node_fits_beside(const struct sched *s, const struct node_need *n,
                      const struct node_need *used)
{
    struct node_need least = node_need_floor(s, n);
    return !needs_any(n) || fits(s, &least, used);
}

bool node_fits_now(const struct sched *s, const struct node_need *n)
{
    return node_fits_beside(s, n, &s->node.held);
}

struct node_need node_without_leaving(const struct sched *s)
{
    struct node_need used = s->node.held;
    for (const struct entry *v = s->runs; v; v = v->right)
        if (v->run->leaving)
            node_sub(&used, &v->run->need);
    return used;
}

bool node_fits_without_leaving(const struct sched *s, const struct node_need *n)
{
    if (!needs_any(n))
        return true;
    struct node_need used = node_without_leaving(s), least = node_need_floor(s, n);
    return fits(s, &least, &used);
}

static struct node_need untimed_need(const struct sched *s)
{
    const struct entry *e = s->reservation.entry;
    return e ? node_need_min(s, e->group->query) : (struct node_need){};
}

/* Fast path: if it fits beside all running and reserved jobs at once, times do not matter. */
static bool fits_beside_all(const struct sched *s, const struct node_need *n)
{
    struct node_need sum = s->node.held;
    if (!needs_any(n))
        return true;
    node_add(&sum, &s->node.reserved);
    if (s->reservation.entry) {
        struct node_need kept = untimed_need(s);
        node_add(&sum, &kept);
    }
    return fits(s, n, &sum);
}

/* ---- running jobs over time ---- */

void node_job_started(struct sched *s, const struct entry *e)
{
    struct node_need full = node_need_for_placement(s, e->group->query, &e->run->place);
    e->run->need = node_need_shrink(s, &full, &s->node.held);
    struct node_need least = node_need_floor(s, &full);
    headroom_shrink(s, e, &least);
    if (!node_needs_equal(&full, &e->run->need))
        e->run->granted = node_amount(s, &e->run->need);
    node_add(&s->node.held, &e->run->need);
    on_node_use_changed(s);
}

void node_job_ended(struct sched *s, const struct entry *e)
{
    node_sub(&s->node.held, &e->run->need);
    on_node_use_changed(s);
}

static int by_end(const void *a, const void *b)
{
    const struct node_end *x = a;
    const struct node_end *y = b;
    return x->at_us < y->at_us ? -1 : x->at_us > y->at_us;
}

static void list_ends(struct sched *s)
{
    struct node *n = &s->node;
    if (!n->stale)
        return;
    n->stale = false;
    n->end_count = 0;
    for (const struct entry *e = s->runs; e; e = e->right) {
        if (!needs_any(&e->run->need))
            continue;
        ARRAY_ROOM(n->ends, n->end_alloc, n->end_count + 1);
        n->ends[n->end_count++] =
            (struct node_end){ .at_us = e->run->leaving ? INT64_MIN : entry_ends_us(e),
                               .still = e->run->need };
    }
    if (n->end_count > 1)
        qsort(n->ends, n->end_count, sizeof *n->ends, by_end);
    for (size_t i = n->end_count; i-- > 1;)
        node_add(&n->ends[i - 1].still, &n->ends[i].still);
}

/* Returns the first of the jobs that still run after that time, or NULL. */
static const struct node_end *next_end(const struct node *n, int64_t at_us)
{
    size_t low = 0, high = n->end_count;
    while (low < high) {
        size_t mid = low + (high - low) / 2;
        if (n->ends[mid].at_us > at_us)
            high = mid;
        else
            low = mid + 1;
    }
    return low < n->end_count ? &n->ends[low] : NULL;
}

/* Returns the needs of the jobs that still run after that time. */
static struct node_need running_at(const struct sched *s, int64_t at_us)
{
    if (at_us == NOW)
        return s->node.held;
    const struct node_end *end = next_end(&s->node, at_us);
    return end ? end->still : (struct node_need){};
}

static bool shrinks_beside(const struct sched *s, const struct node_need *n,
                           const struct node_need *used)
{
    struct node_need got = node_need_shrink(s, n, used);
    return !node_needs_equal(&got, n);
}

int64_t node_shrinks_until_us(struct sched *s, const struct node_need *n, int64_t at_us)
{
    list_ends(s);
    const struct node_end *end = next_end(&s->node, at_us);
    return end && shrinks_beside(s, n, &end->still) ? end->at_us : INT64_MAX;
}

bool node_blocked_indefinitely(struct sched *s, const struct node_need *n)
{
    if (!needs_any(n))
        return false;
    list_ends(s);
    struct node_need used = running_at(s, INT64_MAX - 1), least = node_need_floor(s, n);
    return !fits(s, &least, &used);
}

int64_t node_oldest_unlimited_us(const struct sched *s, int64_t now_us)
{
    int64_t oldest = 0;
    for (const struct entry *e = s->runs; e; e = e->right)
        if (needs_any(&e->run->need) && e->limit_us == INT64_MAX &&
            now_us - e->run->since_us > oldest)
            oldest = now_us - e->run->since_us;
    return oldest;
}

size_t node_release_time_count(struct sched *s, const struct node_need *n)
{
    if (fits_beside_all(s, n))
        return 0;
    list_ends(s);
    return s->node.end_count;
}

size_t node_release_times(const struct sched *s, size_t count, int64_t *ret)
{
    size_t n = 0;
    for (size_t i = 0; i < count; i++)
        if (s->node.ends[i].at_us != INT64_MIN && s->node.ends[i].at_us != INT64_MAX)
            ret[n++] = s->node.ends[i].at_us;
    return n;
}

/* ---- reservations ---- */

struct slot {
    int64_t from_us, until_us;
    const struct node_need *need;
    struct time_window *booking; /* NULL: another kind of slot */
};

static size_t slot_count(const struct sched *s)
{
    return s->timed_reservations.count + s->windows.count;
}

static struct slot slot_at(const struct sched *s, size_t i)
{
    size_t jobs = s->timed_reservations.count;
    if (i >= jobs) {
        struct time_window *w = &s->windows.list[i - jobs];
        return (struct slot){ w->kept.from_us, w->kept.until_us, &w->kept.need,
                              w->holder.kind == WINDOW_BOOKING ? w : NULL };
    }
    const struct reservation *b = &s->timed_reservations.list[i];
    return (struct slot){ b->from_us, b->until_us, &b->need, NULL };
}

/* A booking also counts for its own jobs. */
static bool is_in_view(const struct sched *s, const struct node_view *v, size_t i, int64_t from_us)
{
    size_t jobs = s->timed_reservations.count;
    if (i < jobs)
        return i != v->without && i < v->first;
    const struct time_window *w = &s->windows.list[i - jobs];
    if (w->holder.kind == WINDOW_BOOKING)
        return !time_window_is_later(w, v->user, from_us);
    return time_window_kept(s, i - jobs, v->user, from_us);
}

/* The sweep over the reservations in that period. It begins at the period's start. */
static struct span_sweep sweep_slots(const struct sched *s, const struct node_view *v,
                                     int64_t from_us, int64_t until_us)
{
    struct span_sweep sweep = {};
    span_sweep_add(&sweep, 0, from_us, from_us);
    for (size_t i = 0; i < slot_count(s); i++) {
        struct slot slot = slot_at(s, i);
        if (overlap(from_us, until_us, slot.from_us, slot.until_us) && is_in_view(s, v, i, from_us))
            span_sweep_add(&sweep, i, slot.from_us > from_us ? slot.from_us : from_us,
                           slot.until_us);
    }
    return sweep;
}

/* Counts the jobs that still run at `still_us` (NOW: all) and the sweep's open reservations. */
static struct node_need used_at(const struct sched *s, const struct node_view *v, int64_t still_us,
                                const struct span_sweep *sweep)
{
    struct node_need used = running_at(s, still_us);
    struct time_window *begins = NULL;
    bool rests = false;
    for (size_t i = 0; i < sweep->open; i++) {
        struct slot slot = slot_at(s, sweep->list[i].index);
        if (slot.booking && slot.from_us == sweep->at_us)
            begins = slot.booking;
        if (slot.booking && slot.booking->gap_us) {
            rests = true;
            continue;
        }
        struct node_need need =
            slot.booking ? booking_window_need(s, slot.booking, v->user, still_us) : *slot.need;
        node_add(&used, &need);
    }
    if (rests) {
        struct node_need need = booking_rests_need(s, sweep->at_us, begins);
        node_add(&used, &need);
    }
    if (v->with_untimed && s->reservation.entry) {
        struct node_need kept = untimed_need(s);
        node_add(&used, &kept);
    }
    return used;
}

static bool fits_at(const struct sched *s, const struct node_need *n, const struct node_view *v,
                    int64_t still_us, int64_t at_us)
{
    AUTO(span_sweep) struct span_sweep sweep = sweep_slots(s, v, at_us, later(at_us, 1));
    (void)span_sweep_next(&sweep); /* it has that one time */
    struct node_need used = used_at(s, v, still_us, &sweep);
    return fits(s, n, &used);
}

/* Returns the first reserved start within the period that it would block; INT64_MAX: none. */
static int64_t next_conflict_us(const struct sched *s, const struct node_need *n,
                                const struct node_view *v, int64_t from_us, int64_t until_us)
{
    AUTO(span_sweep) struct span_sweep sweep = sweep_slots(s, v, from_us, until_us);
    (void)span_sweep_next(&sweep); /* skips `from_us` itself */
    while (span_sweep_next(&sweep)) {
        struct node_need used = used_at(s, v, sweep.at_us, &sweep);
        if (!fits(s, n, &used))
            return sweep.at_us;
    }
    return INT64_MAX;
}

int64_t node_max_runtime_us(struct sched *s, const struct node_need *n, struct node_view v,
                            struct now now)
{
    if (fits_beside_all(s, n))
        return INT64_MAX;
    list_ends(s);
    struct node_need got = node_need_shrink(s, n, &s->node.held);
    struct node_view backfill = v;
    int64_t most = INT64_MAX;
    backfill.with_untimed = false;
    if (!fits_at(s, &got, &v, NOW, now.boot_us)) {
        /* Short jobs may backfill the untimed reservation. */
        if (!v.with_untimed || !s->reservation.entry ||
            !fits_at(s, &got, &backfill, NOW, now.boot_us))
            return 0;
        most = s->reservation.short_us;
    }
    int64_t at_us = next_conflict_us(s, &got, &v, now.boot_us, later(now.boot_us, most));
    return at_us == INT64_MAX ? most : at_us - now.boot_us;
}

/*
 * What the defaults of a later start can count on shrinking for. A job in a booking may end early,
 * and the booking then keeps its part.
 */
static struct node_need running_outside_bookings(const struct sched *s, int64_t at_us)
{
    struct node_need running = running_at(s, at_us);
    bool booked = false;
    for (size_t i = 0; i < s->windows.count; i++)
        booked = booked || s->windows.list[i].holder.kind == WINDOW_BOOKING;
    for (const struct entry *e = s->runs; booked && e; e = e->right)
        if (!e->run->leaving && entry_ends_us(e) > at_us && booking_user_of_job(s, e, NULL))
            node_sub(&running, &e->run->need);
    return running;
}

bool node_fits_from(struct sched *s, const struct node_need *n, struct node_view v, int64_t at_us,
                    int64_t limit_us)
{
    if (fits_beside_all(s, n))
        return true;
    list_ends(s);
    struct node_need running = running_at(s, at_us);
    if (shrinks_beside(s, n, &running))
        running = running_outside_bookings(s, at_us);
    struct node_need got = node_need_shrink(s, n, &running);
    return fits_at(s, &got, &v, at_us, at_us) &&
           next_conflict_us(s, &got, &v, at_us, later(at_us, limit_us)) == INT64_MAX;
}

bool node_fits_unshrunk_at(struct sched *s, const struct node_need *n, struct node_view v,
                           int64_t at_us)
{
    list_ends(s);
    return fits_at(s, n, &v, at_us, at_us);
}

/* ---- public interface ---- */
