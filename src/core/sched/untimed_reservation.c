/* The reservation of whole GPUs for a job whose start time is unknown. */
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "core/sched/internal.h"

/* A fictitious time limit for holders without one. It only ranks GPUs and is never reported. */
#define FAR_US (10 * 365 * CLOCK_DAY)

/* The longest time limit that may backfill an untimed reservation. */
#define SHORT_MAX_US CLOCK_HOUR

/* A copy of an inventory whose holders may be modified. Everything else is borrowed. */
struct shadow {
    struct inventory inv;
};

static void shadow_init(struct shadow *sh, const struct inventory *inv)
{
    sh->inv = *inv;
    sh->inv.gpus = mem_dup(inv->gpus, inv->gpu_count * sizeof *inv->gpus);
    for (size_t i = 0; i < inv->gpu_count; i++) {
        const struct inventory_gpu *c = &inv->gpus[i];
        sh->inv.gpus[i].slices = mem_dup(c->slices, c->gpu.slice_count * sizeof *c->slices);
        sh->inv.gpus[i].shares = mem_dup(c->shares, c->share_count * sizeof *c->shares);
    }
}

static void shadow_done(struct shadow *sh)
{
    for (size_t i = 0; i < sh->inv.gpu_count; i++) {
        free(sh->inv.gpus[i].slices);
        free(sh->inv.gpus[i].shares);
    }
    free(sh->inv.gpus);
}

void untimed_reservation_suspend(struct sched *s)
{
    const struct untimed_reservation *res = &s->reservation;
    if (res->entry)
        reservation_keep_position(s, &(struct suspended_reservation){ res->entry, res->serial, 0 });
    untimed_reservation_clear(s);
}

void untimed_reservation_clear(struct sched *s)
{
    if (s->reservation.entry)
        on_gpus_reopened(s);
    if (s->reservation.count && s->timed_reservations.count)
        on_refusals_outdated(s); /* their jobs were tried first, and may start on these GPUs */
    s->reservation.entry = NULL;
    s->reservation.count = 0;
}

/*
 * True if the GPU's slices cannot change, and jobs without a time limit hold all that `r` fits.
 * Nothing that starts on the others, now or at a known time, can then delay `r`.
 */
static bool awaits_fixed_slices(const struct inventory_gpu *c, const struct request *r)
{
    struct request_fit fits[GPU_MODEL_PROFILES_MAX + 1];
    bool any = false;
    size_t n = c->gpu.slices_fixed || c->has_layout ? request_fits_gpu(r, &c->gpu, fits) : 0;
    for (size_t k = 0; k < n; k++)
        for (size_t i = 0; fits[k].profile && i < c->gpu.slice_count; i++) {
            if (c->gpu.slices[i].profile_id != fits[k].profile->id)
                continue;
            if (c->slices[i].holder.kind != HOLDER_JOB || c->slices[i].holder.until_boot_us)
                return false;
            any = true;
        }
    return any;
}

void untimed_reservation_refresh(struct sched *s, const struct inventory *inv)
{
    struct untimed_reservation *res = &s->reservation;
    size_t n = 0;
    ARRAY_ROOM(s->bans, s->ban_alloc, 2 * inv->gpu_count + 1); /* and untimed_reservation_bans */
    memset(s->bans, 0, inv->gpu_count * sizeof *s->bans);
    for (size_t k = 0; k < res->count; k++)
        for (size_t i = 0; i < inv->gpu_count; i++)
            if (inv->gpus[i].gpu.ordinal == res->ordinals[k]) {
                if (!awaits_fixed_slices(&inv->gpus[i], &res->entry->group->query->request))
                    s->bans[i] = RESTRICT_ALL;
                res->ordinals[n] = res->ordinals[k];
                res->gpus[n++] = i;
                break;
            }
    res->count = n;
}

/*
 * Gives an unlimited job a distant end. The longer it has run, the longer it is expected to
 * continue. A replica is not expected to end at all, nor is a job that has left the scheduler.
 */
static void bound_hold(const struct sched *s, struct holder *h, int64_t now_us)
{
    if (h->kind != HOLDER_JOB || h->until_boot_us)
        return;
    if (entries_get(&s->entries, h->job_id) && !replica_stays(s, h->job_id))
        h->until_boot_us = now_us + FAR_US + (now_us - h->since_boot_us);
}

static void bound_holds(const struct sched *s, struct shadow *sh, int64_t now_us)
{
    for (size_t i = 0; i < sh->inv.gpu_count; i++) {
        struct inventory_allocation *p;
        for (size_t k = 0; (p = inventory_allocation(&sh->inv.gpus[i], k)); k++)
            bound_hold(s, &p->holder, now_us);
    }
}

/* Returns the age of the oldest job without a time limit on this GPU. */
static int64_t oldest_age(const struct inventory_gpu *c, int64_t now_us)
{
    int64_t age = 0;
    const struct inventory_allocation *p;
    for (size_t k = 0; (p = inventory_allocation(c, k)); k++) {
        const struct holder *h = &p->holder;
        if (h->kind == HOLDER_JOB && h->until_boot_us == 0 && now_us - h->since_boot_us > age)
            age = now_us - h->since_boot_us;
    }
    return age;
}

/* Bans all GPUs except those that are reserved now and that `rules` allows. */
static void ban_others(const struct sched *s, const struct inventory *inv,
                       const struct place_rules *rules, enum gpu_restriction *bans)
{
    for (size_t i = 0; i < inv->gpu_count; i++) {
        bans[i] = RESTRICT_ALL;
        for (size_t k = 0; k < s->reservation.count; k++)
            if (s->reservation.ordinals[k] == inv->gpus[i].gpu.ordinal)
                bans[i] = rules->bans ? rules->bans[i] : RESTRICT_NONE;
    }
}

/*
 * Chooses the GPUs to reserve: the current ones while they are still suitable, or else those with
 * the youngest holders.
 */
static size_t choose_gpus(struct sched *s, const struct inventory *inv, const struct entry *e,
                          const struct place_rules *rules, struct now now, size_t *gpus)
{
    struct shadow sh;
    int64_t when;
    size_t n = 0;
    shadow_init(&sh, inv);
    bound_holds(s, &sh, now.boot_us);
    if (s->reservation.entry == e && s->reservation.count) {
        auto_free enum gpu_restriction *bans = mem_new((inv->gpu_count + 1) * sizeof *bans);
        struct place_rules same = { .bans = bans, .reserved = rules->reserved };
        ban_others(s, inv, rules, bans);
        n = place_soonest_gpus(&sh.inv, &e->group->query->request, &same, now, gpus, &when);
    }
    if (n == 0)
        n = place_soonest_gpus(&sh.inv, &e->group->query->request, rules, now, gpus, &when);
    shadow_done(&sh);
    return n;
}

static bool gpus_differ(const struct untimed_reservation *res, const struct inventory *inv,
                        const size_t *gpus, size_t n)
{
    bool others = res->count != n;
    for (size_t i = 0; !others && i < n; i++)
        others = res->ordinals[i] != inv->gpus[gpus[i]].gpu.ordinal;
    return others;
}

static void reserve_gpus(struct sched *s, const struct inventory *inv, const size_t *gpus, size_t n)
{
    struct untimed_reservation *res = &s->reservation;
    ARRAY_ROOM(res->gpus, res->alloc, n);
    ARRAY_ROOM(res->ordinals, res->ordinal_alloc, n);
    res->count = n;
    for (size_t i = 0; i < n; i++) {
        res->gpus[i] = gpus[i];
        res->ordinals[i] = inv->gpus[gpus[i]].gpu.ordinal;
    }
}

/*
 * True if jobs without a time limit hold the node resources that `e` needs. False for a job that
 * can never get its GPUs, since it would lose the reservation immediately.
 */
static bool lacks_node(struct sched *s, const struct inventory *inv, const struct entry *e)
{
    struct fit_query *q = e->group->query;
    if (fit_query_place_unreserved(s, inv, q) == PLACE_NEVER)
        return false;
    fit_query_refresh(s, inv, q);
    struct node_need least = node_need_min(s, q);
    return node_blocked_indefinitely(s, &least);
}

/* A job without a time limit is expected to run at least as long again as it has so far. */
void untimed_reservation_update_backfill(struct sched *s, const struct inventory *inv,
                                         struct now now)
{
    struct untimed_reservation *res = &s->reservation;
    if (!res->entry)
        return;
    res->short_us = lacks_node(s, inv, res->entry) ? node_oldest_unlimited_us(s, now.boot_us) : 0;
    for (size_t i = 0; i < res->count; i++) {
        int64_t age = oldest_age(&inv->gpus[res->gpus[i]], now.boot_us);
        res->short_us = age > res->short_us ? age : res->short_us;
    }
    if (res->short_us > SHORT_MAX_US)
        res->short_us = SHORT_MAX_US;
}

/* Nobody knows when that RAM returns, so nothing is kept idle for such a job. */
static bool needs_unavailable_ram(const struct sched *s, const struct fit_query *q)
{
    struct node_need least = node_need_min(s, q);
    return s->node.unavailable_bytes && node_exceeds_capacity(s, &least);
}

bool untimed_reservation_create(struct sched *s, const struct inventory *inv, struct entry *e,
                                struct now now)
{
    struct untimed_reservation *res = &s->reservation;
    struct fit_query *q = e->group->query;
    struct place_rules rules = replica_rules(s, inv, q, false, now);
    auto_free size_t *gpus = mem_new((inv->gpu_count + 1) * sizeof *gpus);
    int64_t when;
    rules.reserved = reserved_capacity_without_end(s, inv, e);
    size_t n = place_soonest_gpus(inv, &q->request, &rules, now, gpus, &when);
    /* A known start time gets a timed reservation. */
    n = n ? 0 : choose_gpus(s, inv, e, &rules, now, gpus);
    bool waits_for_jobs = n > 0 || lacks_node(s, inv, e);
    if (!waits_for_jobs || needs_unavailable_ram(s, q) || replicas_lock_out(s, inv, q)) {
        if (res->entry == e)
            untimed_reservation_clear(s);
        return false;
    }
    reservation_free_slot(s, e);
    if (res->entry != e || gpus_differ(res, inv, gpus, n))
        s->timed_reservations.dropped |=
            s->timed_reservations.count > 0; /* later ones may have to move */
    reserve_gpus(s, inv, gpus, n);
    res->serial = reservation_serial(s, e);
    res->entry = e;
    reservation_drop_position(s, e);
    untimed_reservation_update_backfill(s, inv, now);
    untimed_reservation_refresh(s, inv);
    return true;
}

static struct sched_reservation public_view(const struct reservation *b, bool told)
{
    return (struct sched_reservation){ .job_id = b->entry->id,
                                       .starts_job_id = b->successor ? b->successor : b->entry->id,
                                       .when_us = b->from_us,
                                       .place = &b->place,
                                       .estimate_only = told };
}

bool sched_reservation(const struct sched *s, size_t i, struct sched_reservation *ret)
{
    const struct untimed_reservation *res = &s->reservation;
    if (i < s->timed_reservations.count) {
        *ret = public_view(&s->timed_reservations.list[i], false);
        return true;
    }
    i -= s->timed_reservations.count;
    if (res->entry && i == 0) {
        *ret = (struct sched_reservation){ .job_id = res->entry->id,
                                           .starts_job_id = res->entry->id,
                                           .when_us = INT64_MAX,
                                           .gpus = res->ordinals,
                                           .gpu_count = res->count };
        return true;
    }
    i -= res->entry != NULL;
    if (i >= s->estimates.count)
        return false;
    *ret = public_view(&s->estimates.list[i], true);
    return true;
}
