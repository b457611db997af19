/* Applies the borrowing policy to each GPU that has borrowers, resized shares or waiting jobs. */
#include "daemon/daemon.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/macros.h"
#include "core/gpu/shared_gpu_capacity.h"
#include "core/gpu/unified_memory.h"
#include "core/sched/resize.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/paused.h"
#include "daemon/reconfig/reconfig.h"
#include "daemon/sharing/borrowing.h"
#include "daemon/sharing/internal.h"

/* Longer than it takes to terminate a job that is over its limit and to free its memory. */
#define BLOCKED_US (30 * CLOCK_SECOND)
/* For a program to run into a lowered ceiling, and to exit. */
#define AT_RISK_US CLOCK_MINUTE
/* Twice the overuse that polling tolerates. */
#define MARGIN_MIN_BYTES (UINT64_C(512) << 20)

/* The input of one decision. */
struct lending {
    const struct inventory_gpu *gpu;
    struct borrow_gpu policy;
    struct borrow_share *shares;
    struct job **jobs; /* parallel to `shares` */
    size_t count;
    int64_t reserved_us;   /* the reserved start that needs a recall now; 0: none */
    uint64_t reserved_for; /* its job */
};

/* ---- input ---- */

static uint64_t share_on(const struct placement *p, uint32_t ordinal)
{
    for (size_t i = 0; p && i < p->count; i++)
        if (p->items[i].kind == ALLOCATION_SHARE && p->items[i].ordinal == ordinal)
            return p->items[i].mem_bytes;
    return 0;
}

static void find_reserved_start(const struct daemon *d, struct lending *l, int64_t now_us)
{
    struct sched_reservation r;
    for (size_t i = 0; sched_reservation(d->sched, i, &r) && !r.estimate_only; i++) {
        uint64_t bytes = share_on(r.place, l->gpu->gpu.ordinal);
        if (!bytes || r.when_us - now_us > l->gpu->recall_us)
            continue;
        if (!l->reserved_us || r.when_us < l->reserved_us) {
            l->reserved_us = r.when_us;
            l->reserved_for = r.job_id;
            l->policy.reserved_bytes = 0;
        }
        if (r.when_us == l->reserved_us)
            l->policy.reserved_bytes += bytes;
    }
}

static enum borrow_phase phase_of(const struct job *j)
{
    if (j->state == JOB_ENDING)
        return BORROW_ENDING;
    if (job_is_away(j) && j->attempt->pause->request.out) /* it waits for room to return */
        return BORROW_WAITING;
    return j->state == JOB_PREPARING && j->attempt->shares ? BORROW_WAITING : BORROW_RUNNING;
}

/*
 * The driver reports the ceiling as the GPU's size, so with a margin of a quarter, a program that
 * preallocates three quarters stays within its share. The margin has only what the share could grow
 * into, because a program can recover from a refused allocation but not from being killed.
 */
static uint64_t size_with_margin(const struct job *j, const struct inventory_share *s)
{
    struct daemon *d = j->daemon;
    uint64_t wanted = s->mem_bytes + MAX_OF(s->mem_bytes / 4, MARGIN_MIN_BYTES);
    uint64_t possible =
        sched_resize_max_bytes(d->sched, gpus_cached_inventory(d), j->id, wanted + 1, clock_now());
    uint64_t used = s->used_bytes == SHARE_USED_UNKNOWN ? 0 : s->used_bytes;
    return MAX_OF(possible, MIN_OF(used, wanted));
}

/* Unified memory is also the RAM that other jobs were given with --mem, so it is never lent. */
static void add_share(struct lending *l, struct job *j, const struct inventory_share *s)
{
    struct borrow_share share = {
        .mem_bytes = s->mem_bytes,
        .max_bytes = gpu_model_is_unified(&l->gpu->gpu.gpu_model) ? 0 : s->mem_max_bytes,
        .known = s->used_bytes != SHARE_USED_UNKNOWN,
        .used_bytes = s->used_bytes,
        .phase = phase_of(j),
        .settled = true,
        .leaves = l->reserved_us && !holder_may_remain_at(&s->holder, l->reserved_us),
    };
    if (j->attempt->shares) {
        size_t index = job_share_index(j, l->gpu->gpu.uuid);
        const struct share_record *r = &j->attempt->shares->items[index];
        share.record = r->borrow;
        if (share.phase != BORROW_ENDING && job_share_needs_margin(j))
            share.max_bytes = size_with_margin(j, s);
        share.settled = r->in_force_boot_us && r->in_force_boot_us < l->policy.reading_us;
    }
    l->jobs[l->count] = j;
    l->shares[l->count++] = share;
}

/* On a GPU without shares, the scheduler ignores memory of unknown origin. So must a start. */
static bool is_in_use(const struct daemon *d, const struct inventory_gpu *c)
{
    for (size_t i = 0; i < c->share_count; i++)
        if (c->shares[i].holder.kind != HOLDER_JOB ||
            !job_awaits_memory(jobs_find(d, c->shares[i].holder.job_id)))
            return true;
    return false;
}

static void read_gpu(struct daemon *d, struct lending *l)
{
    const struct inventory_gpu *c = l->gpu;
    int64_t now_us = clock_now().boot_us;
    uint64_t own = 0;
    l->policy = (struct borrow_gpu){ .capacity_bytes = sharing_capacity_bytes(&c->gpu),
                                     .reading_us = gpus_snapshot_time(d).boot_us,
                                     .deadline_us = now_us + d->config.sharing.borrow_grace_us };
    find_reserved_start(d, l, now_us);
    for (size_t i = 0; i < c->share_count; i++) {
        const struct inventory_share *s = &c->shares[i];
        if (s->holder.kind != HOLDER_JOB)
            continue;
        add_share(l, jobs_find(d, s->holder.job_id), s);
        bool more = s->used_bytes != SHARE_USED_UNKNOWN && s->used_bytes > s->mem_bytes;
        own += more ? s->used_bytes - s->borrowed_bytes : s->mem_bytes;
    }
    uint64_t committed = inventory_committed_bytes(c, INT64_MIN);
    if (!is_in_use(d, c) && committed > l->policy.capacity_bytes)
        committed = l->policy.capacity_bytes;
    l->policy.other_bytes = committed > own ? committed - own : 0;
}

/* ---- output ---- */

static uint64_t first_claimant(const struct lending *l)
{
    for (size_t i = 0; i < l->count; i++)
        if (l->shares[i].phase == BORROW_WAITING && l->shares[i].action != BORROW_START)
            return l->jobs[i]->id;
    return l->reserved_for;
}

/* A bound that only falls need not be stored. */
static void keep_record(struct job *j, struct share_record *r, const struct borrow_share *s)
{
    bool moved = s->record.ceiling_bytes != r->borrow.ceiling_bytes;
    bool recalled = s->record.recall.deadline_us != r->borrow.recall.deadline_us;
    if (moved || recalled || s->record.bound_bytes != r->borrow.bound_bytes)
        gpus_changed(j->daemon);
    r->borrow = s->record;
    r->may_start = s->action == BORROW_START;
    if (moved)
        r->in_force_boot_us = 0;
    if (moved || recalled)
        share_records_save(j);
}

/*
 * Readings miss a program's peaks, so it may need a ceiling that it seemed not to use. That can
 * fail it even if it was not asked for memory.
 */
static void track_risk(const struct lending *l, size_t at, struct share_record *r)
{
    const struct borrow_share *s = &l->shares[at];
    const struct attempt *a = l->jobs[at]->attempt;
    int64_t now_us = clock_now().boot_us;
    uint64_t peak_bytes = a->samples.mem_peak_bytes / a->place.count;
    bool squeezed = s->record.ceiling_bytes < r->borrow.ceiling_bytes &&
                    s->record.ceiling_bytes < 2 * peak_bytes && peak_bytes > s->mem_bytes &&
                    s->max_bytes > s->mem_bytes && first_claimant(l);
    if (s->record.recall.deadline_us) {
        r->at_risk_until_boot_us = s->record.recall.deadline_us + AT_RISK_US;
    } else if (squeezed || s->action == BORROW_RETURNED) {
        r->at_risk_until_boot_us = now_us + AT_RISK_US;
        r->recalled_for = first_claimant(l) ? first_claimant(l) : r->recalled_for;
    } else if (s->action == BORROW_WITHDRAW) {
        r->at_risk_until_boot_us = now_us;
    }
}

static void act(const struct lending *l, size_t at)
{
    struct job *j = l->jobs[at];
    const struct borrow_share *s = &l->shares[at];
    if (!j->attempt->shares)
        return;
    size_t index = job_share_index(j, l->gpu->gpu.uuid);
    struct share_record *r = &j->attempt->shares->items[index];
    if (s->record.recall.deadline_us && first_claimant(l))
        r->recalled_for = first_claimant(l);
    else if (s->action == BORROW_RECALL)
        r->recalled_for = 0;
    track_risk(l, at, r);
    keep_record(j, r, s);
    switch (s->action) {
    case BORROW_RECALL:
        recall_warn(j, index, s->used_bytes);
        break;
    case BORROW_RETURNED:
    case BORROW_WITHDRAW:
        recall_withdraw(j, index, s->action == BORROW_RETURNED);
        break;
    case BORROW_EVICT:
        recall_evict(j, index, s->used_bytes);
        break;
    case BORROW_START: /* it needs the memory of all its GPUs */
    case BORROW_NOTHING:
        break;
    }
}

static bool has_records(const struct daemon *d, const struct inventory_gpu *c)
{
    for (size_t i = 0; i < c->share_count; i++)
        if (c->shares[i].holder.kind == HOLDER_JOB &&
            jobs_find(d, c->shares[i].holder.job_id)->attempt->shares)
            return true;
    return false;
}

static void lend(struct daemon *d, const struct inventory_gpu *c)
{
    auto_free struct borrow_share *shares = mem_new(c->share_count * sizeof *shares);
    auto_free struct job **jobs = mem_new(c->share_count * sizeof(struct job *));
    struct lending l = { .gpu = c, .shares = shares, .jobs = jobs };
    read_gpu(d, &l);
    borrow_decide(&l.policy, shares, l.count);
    for (size_t i = 0; i < l.count; i++)
        act(&l, i);
}

/* ---- waiting jobs ---- */

static bool may_start(const struct job *j)
{
    const struct placement *p = &j->attempt->place;
    for (size_t i = 0; i < p->count; i++)
        if (p->items[i].kind == ALLOCATION_SHARE &&
            (!j->attempt->shares->items[i].may_start ||
             reconfig_affects_gpu(j->daemon, p->items[i].gpu_uuid)))
            return false;
    return true;
}

/* The launch puts its ceilings in force. */
static void start(struct job *j)
{
    struct attempt *a = j->attempt;
    if (!commit_begin_write(j->daemon))
        return;
    job_end_memory_wait(j);
    for (size_t i = 0; i < a->place.count; i++)
        a->shares->items[i].in_force_boot_us = 1;
    if (j->request.mem_max_bytes <= j->request.mem_bytes && !job_share_needs_margin(j)) {
        share_records_delete(j);
        share_records_free(j);
    }
    job_launch(j);
}

/* MIG is enabled if the plan that was to disable it has failed or was cancelled. */
static bool is_closed(const struct placement *p, const struct inventory *inv)
{
    for (size_t i = 0; i < p->count; i++) {
        const struct inventory_gpu *c = inventory_gpu_by_uuid(inv, p->items[i].gpu_uuid);
        if (!c || (inventory_gpu_closed(c) != GPU_OPEN && c->gpu.health == GPU_OK) ||
            (p->items[i].kind == ALLOCATION_SHARE && (c->mode != MODE_SHARED || c->gpu.mig_now)))
            return true;
    }
    return false;
}

/* A GPU is unhealthy, or would be too full even without its borrowers. Both may pass. */
static bool is_blocked(const struct job *j, const struct inventory *inv)
{
    for (size_t i = 0; i < inv->gpu_count; i++) {
        const struct inventory_gpu *c = &inv->gpus[i];
        bool full = inventory_committed_bytes(c, INT64_MIN) > sharing_capacity_bytes(&c->gpu);
        if (job_share_index(j, c->gpu.uuid) != SIZE_MAX &&
            (c->gpu.health != GPU_OK || (full && is_in_use(j->daemon, c))))
            return true;
    }
    return false;
}

/* Why no recall can help a waiting job, or NULL. */
static const char *find_obstacle(struct job *j, const struct inventory *inv)
{
    struct share_records *r = j->attempt->shares;
    int64_t now_us = clock_now().boot_us;
    if (j->attempt->preempted_for)
        return "it was preempted";
    if (is_closed(&j->attempt->place, inv))
        return "its GPU accepts no jobs";
    if (!is_blocked(j, inv))
        r->blocked_boot_us = 0;
    else if (!r->blocked_boot_us)
        r->blocked_boot_us = now_us;
    else if (now_us - r->blocked_boot_us > BLOCKED_US)
        return "its GPU is unhealthy, or something other than a borrower has its memory";
    return NULL;
}

/* Pending jobs have had their turn, so this takes only room that none of them wants. */
static bool move_elsewhere(struct job *j, const struct inventory *inv)
{
    struct daemon *d = j->daemon;
    struct err e = ERR_INIT;
    struct placement place;
    struct plan plan;
    auto_free enum gpu_restriction *bans = mem_new(inv->gpu_count * sizeof *bans);
    auto_free struct reserved_capacity *lent = mem_new(inv->gpu_count * sizeof *lent);
    struct place_rules rules = { .bans = bans, .reserved = lent };
    struct request request = job_effective_request(j);
    for (size_t i = 0; i < inv->gpu_count; i++) {
        const struct inventory_gpu *c = &inv->gpus[i];
        bool own = job_share_index(j, c->gpu.uuid) != SIZE_MAX;
        bans[i] = own || !sharing_can_serve(c, &request) ? RESTRICT_ALL : RESTRICT_NONE;
        lent[i].shared_bytes = inventory_borrowed_bytes(c);
    }
    if (sched_place_external(d->sched, inv, &request, j->limit_us, &rules, &place, &plan, NULL) !=
        PLACE_NOW)
        return false;
    bool moves =
        !plan.count && place.items[0].kind == ALLOCATION_SHARE &&
        sched_resize_check(d->sched, inv, j->id, &place, inv->now).verdict == RESIZE_FITS &&
        commit_begin_write(d);
    if (moves && job_resize(j, &j->request, &place, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
    placement_done(&place);
    plan_done(&plan);
    return moves;
}

/* Newest first, so that the oldest keeps its place. One change outdates the inventory. */
static bool replace_one_waiting(struct daemon *d, const struct inventory *inv)
{
    for (size_t i = jobs_active_count(d); i > 0; i--) {
        struct job *j = jobs_active(d, i - 1);
        if (!job_awaits_memory(j))
            continue;
        const char *obstacle = find_obstacle(j, inv);
        if (obstacle) {
            log_line(LOG_NOTE, "job %" PRIu64 " returns to the queue: %s", j->id, obstacle);
            return job_unplace(j);
        }
        if (j->attempt->shares->expected_boot_us && move_elsewhere(j, inv))
            return true;
    }
    return false;
}

static void update_waiting(struct job *j)
{
    struct share_records *r = j->attempt->shares;
    int64_t expected_us = recall_latest_end_us(j->daemon, &j->attempt->place);
    if (may_start(j) && !r->blocked_boot_us) {
        start(j);
    } else if (expected_us && expected_us != r->expected_boot_us) {
        r->expected_boot_us = expected_us;
        gpus_changed(j->daemon);
        api_job_changed(j->daemon->api, j->id);
    }
}

static bool any_records(const struct daemon *d)
{
    for (size_t i = 0; i < jobs_active_count(d); i++)
        if (jobs_active(d, i)->attempt->shares)
            return true;
    return false;
}

/* Each snapshot and each change of a job makes a new inventory. */
void borrowing_tick(struct daemon *d)
{
    if (!gpus_have_snapshot(d) || !any_records(d))
        return;
    const struct inventory *inv = gpus_current_inventory(d);
    if (d->sharing->lent_generation == gpus_inventory_generation(d))
        return;
    d->sharing->lent_generation = gpus_inventory_generation(d);
    if (replace_one_waiting(d, inv))
        return;
    for (size_t i = 0; i < inv->gpu_count; i++)
        if (inv->gpus[i].gpu.health == GPU_OK && has_records(d, &inv->gpus[i]))
            lend(d, &inv->gpus[i]);
    for (size_t i = 0; i < jobs_active_count(d); i++)
        if (job_awaits_memory(jobs_active(d, i)))
            update_waiting(jobs_active(d, i));
}
