#include "core/sched/node/ram_growth.h"

#include <assert.h>

#include "base/macros.h"
#include "core/job/charge.h"
#include "core/sched/bookings/booking_windows.h"
#include "core/sched/internal.h"

#define GIB (UINT64_C(1) << 30)
#define MARGIN_PERCENT 10

static struct entry *running_entry(const struct sched *s, uint64_t id)
{
    struct entry *e = entries_get(&s->entries, id);
    assert(e && e->state == ENTRY_RUNNING);
    return e;
}

/* ---- accounting ---- */

static void recount(struct sched *s, const struct entry *e)
{
    struct running_job *r = e->run;
    if (ram_growth_bytes_to_add(s, r) < r->ram.added_bytes)
        reservation_note_freed(s, entry_ends_us(e));
    limit_counters_release(e);
    node_job_ended(s, e);
    r->need.mem_bytes -= r->ram.added_bytes;
    ram_growth_add(s, r);
    node_add(&s->node.held, &r->need);
    limit_counters_charge(s, e);
    on_jobs_changed(s);
}

bool sched_ram_set_used(struct sched *s, uint64_t id, uint64_t used_bytes)
{
    const struct entry *e = running_entry(s, id);
    e->run->ram.used_bytes = used_bytes;
    if (ram_growth_bytes_to_add(s, e->run) == e->run->ram.added_bytes)
        return false;
    recount(s, e);
    return true;
}

void sched_ram_reserve(struct sched *s, uint64_t id, uint64_t bytes, int64_t at_us)
{
    const struct entry *e = running_entry(s, id);
    e->run->ram.reserved_bytes = bytes;
    recount(s, e);
    fairshare_leaf_settle(s, e->group->leaf, at_us);
    dominant_share_set_rate(s, e, e->run->cost_ppm);
    on_jobs_changed(s);
}

bool sched_ram_set_unavailable(struct sched *s, uint64_t bytes)
{
    if (bytes == s->node.unavailable_bytes)
        return false;
    s->node.unavailable_bytes = bytes;
    reservation_note_freed(s, INT64_MAX);
    on_jobs_changed(s);
    return true;
}

uint64_t sched_ram_least_bytes(struct sched *s, const struct inventory *inv, uint64_t id)
{
    const struct entry *e = entries_get(&s->entries, id);
    if (!e || e->state == ENTRY_RUNNING)
        return 0;
    node_refresh(s, inv);
    fit_query_refresh(s, inv, e->group->query);
    struct node_need need = node_need_min(s, e->group->query), least = node_need_floor(s, &need);
    return node_amount(s, &least).mem_bytes;
}

/* ---- the size ---- */

uint64_t sched_ram_with_margin(uint64_t used_bytes)
{
    uint64_t bytes = used_bytes + used_bytes / 100 * MARGIN_PERCENT;
    return (bytes + GIB - 1) / GIB * GIB;
}

/* RAM that counts for no more than the job does already is within any limit. */
static bool is_within_limits(struct sched *s, const struct inventory *inv, const struct entry *e,
                             uint64_t bytes, struct now now)
{
    struct job_group grown = *e->group;
    struct limit_excess x;
    bool within = true;
    grown.node = dominant_share_with_ram(s, e->group, bytes);
    uint64_t before_ppm = MAX_OF(node_share_max(e->run->counted), charge_mem_ppm(&e->run->place));
    if (node_share_max(grown.node) <= before_ppm)
        return true;
    for (uint32_t i = 0; within && i < grown.counter_count; i++) {
        struct limit_counter others = *grown.counters[i];
        if (others.spread || others.user_gpus || others.headroom) /* these are no quotas */
            continue;
        limit_counter_subtract(&others, e);
        within = !limit_counter_lacks_room(&others, &grown, &e->run->place, &x);
    }
    return within && !first_job_delayed_by_growth(s, inv, e, &grown, &e->run->place, now.boot_us);
}

static bool can_hold(struct sched *s, const struct inventory *inv, const struct entry *e,
                     uint64_t bytes, struct now now)
{
    struct window_user booking;
    struct node_view view = NODE_VIEW_ALL;
    if (!is_within_limits(s, inv, e, bytes, now))
        return false;
    if (booking_user_of_job(s, e, &booking))
        view.user = &booking;
    /* Its use is held already, and a need of nothing would fit an overcommitted node. */
    uint64_t held = node_amount(s, &e->run->need).mem_bytes;
    struct node_need more = { .mem_bytes = bytes > held ? bytes - held : 1 };
    int64_t most_us = node_max_runtime_us(s, &more, view, now);
    if (most_us == 0 || most_us == INT64_MAX)
        return most_us != 0;
    return most_us >= entry_ends_us(e) - now.boot_us;
}

uint64_t sched_ram_grown_bytes(struct sched *s, const struct inventory *inv, uint64_t id,
                               struct now now)
{
    const struct entry *e = running_entry(s, id);
    if (!s->policy.node.mem_bytes)
        return 0;
    node_refresh(s, inv);
    uint64_t used = e->run->ram.used_bytes, reserved = ram_growth_reserved_bytes(s, e->run);
    if (used <= reserved)
        return reserved;
    if (can_hold(s, inv, e, sched_ram_with_margin(used), now))
        return sched_ram_with_margin(used);
    uint64_t least = node_amount(s, &e->run->need).mem_bytes; /* its use, rounded up */
    return can_hold(s, inv, e, least, now) ? least : 0;
}
