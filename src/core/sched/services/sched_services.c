/* Hints, hand-overs and probes of replicas. */
#include "core/sched/services/sched_services.h"

#include "core/plan/earliest_start.h"
#include "core/plan/predict_inventory.h"
#include "core/sched/blocked_capacity.h"

#define PROBE_ID UINT64_MAX
#define RECALL_US (10 * CLOCK_MINUTE)

size_t sched_running_replicas(const struct sched *s)
{
    return s->services.running;
}

static struct entry *find_replica(const struct sched *s, uint64_t id)
{
    struct entry *e = entries_get(&s->entries, id);
    return e && e->group->query->replica ? e : NULL;
}

bool sched_set_replica_hints(struct sched *s, uint64_t id, const struct replica_hints *hints)
{
    struct entry *e = find_replica(s, id);
    if (!e || replica_hints_equal(&e->group->query->replica->hints, hints))
        return false;
    uint32_t tier = e->group->tier;
    replica_set_group_hints(e->group, hints);
    if (e->state == ENTRY_PENDING && e->group->tier != tier) { /* queue it again, in that tier */
        sched_hold(s, id, INT64_MAX);
        sched_release(s, id);
    }
    return true;
}

void sched_set_replica_moving(struct sched *s, uint64_t id, bool moving)
{
    const struct entry *e = find_replica(s, id);
    if (!e || e->state != ENTRY_RUNNING || e->group->query->replica->moving == moving)
        return;
    e->group->query->replica->moving = moving;
    reservation_note_freed(s, NULL, 0); /* waiting replicas may have further GPUs now */
}

/* With `inv`, only a job that cannot fit beside the replicas counts. */
static bool any_job_waits(struct sched *s, const struct inventory *inv)
{
    for (size_t i = 0; s->services.running && i < s->leaf_count; i++)
        for (struct job_group *g = s->leaves[i]->groups; g; g = g->next)
            if (g->first && !g->query->replica && !g->query->never &&
                g->query->request.kind != REQUEST_NOTHING && !limit_counters_check(g).counter &&
                (!inv || replicas_lock_out(s, inv, g->query)))
                return true;
    return false;
}

bool sched_review_waiting_jobs(struct sched *s, int64_t now_us)
{
    bool waited = s->services.jobs_wait;
    s->services.jobs_wait = now_us < s->services.recall_until_us || any_job_waits(s, NULL);
    if (waited == s->services.jobs_wait)
        return false;
    on_replicas_changed(s);
    reservation_note_freed(s, NULL, 0);
    return true;
}

static bool has_borrowed(const struct sched *s, const struct inventory *inv, uint64_t id)
{
    const struct entry *e = find_replica(s, id);
    return e && e->state == ENTRY_RUNNING && e->group->query->replica->hints.may_borrow &&
           replica_has_borrowed(s, inv, e);
}

bool sched_replica_is_recalled(struct sched *s, const struct inventory *inv, uint64_t id)
{
    return s->services.jobs_wait && has_borrowed(s, inv, id) &&
           (inv->now.boot_us < s->services.recall_until_us || any_job_waits(s, inv));
}

bool sched_recall_gpu(struct sched *s, const struct inventory *inv, const struct request *r,
                      const struct place_rules *rules, int64_t at_us, struct err *refusal)
{
    AUTO(inventory) struct inventory after = { .gpus = NULL };
    struct inventory_allocation *p;
    if (!s->services.running || place_fits_at(inv, r, rules, at_us))
        return false;
    simulate_copy_inventory(inv, &after);
    for (size_t i = 0; i < after.gpu_count; i++)
        for (size_t k = 0; (p = inventory_allocation(&after.gpus[i], k)); k++)
            if (p->holder.kind == HOLDER_JOB && has_borrowed(s, inv, p->holder.job_id))
                p->holder.until_boot_us = at_us;
    if (!place_fits_at(&after, r, rules, at_us))
        return false;
    s->services.recall_until_us = inv->now.boot_us + RECALL_US;
    err_set(refusal, -EBUSY,
            "a service has borrowed the GPU, and now leaves it as soon as its open requests have "
            "ended; repeat this command in a moment");
    return true;
}

bool sched_limits_allow_endpoint(struct sched *s, const struct sched_job *job)
{
    struct fit_query q = { .request = { .kind = REQUEST_NOTHING, .count = 1 } };
    struct job_group sh = { .query = &q };
    struct account *a = map_get_name(&s->accounts_by_name, job->account);
    struct sched_qos *qos = sched_qos_find(s, job->qos && *job->qos ? job->qos : QOS_DEFAULT);
    auto_free struct limit_counter **counters =
        limit_counters_find(s, a, qos, job, &sh.counter_count);
    sh.counters = counters;
    return limit_counters_allow_jobs(&sh, 2);
}

/* ---- hand-over ---- */

static bool within_limits(const struct sched *s, const struct entry *e, const struct placement *p)
{
    struct node_need need = node_need_for_placement(s, e->group->query, p);
    return node_fits_now(s, &need) && !limit_counters_check_placement(e->group, p).counter;
}

bool sched_hand_over(struct sched *s, const struct inventory *inv, uint64_t id, uint64_t gpus,
                     struct now now, struct sched_decision *ret)
{
    const struct entry *e = find_replica(s, id);
    struct sched_decision d = { .job_id = id };
    if (!e || e->state != ENTRY_PENDING || e->group->query->replica->hints.lowest_tier)
        return false;
    node_refresh(s, inv);
    short_job_reserve_refresh(s, inv, false);
    soft_limit_refresh(s, inv);
    fit_query_refresh(s, inv, e->group->query);
    struct place_rules rules = replica_rules(s, inv, e->group->query, false, now);
    auto_free enum gpu_restriction *bans = mem_new((inv->gpu_count + 1) * sizeof *bans);
    for (size_t i = 0; i < inv->gpu_count; i++)
        if (!(gpus & replica_gpu_bit(inv->gpus[i].gpu.ordinal)) || (rules.bans && rules.bans[i]))
            bans[i] = RESTRICT_ALL;
    rules.bans = bans;
    rules.reserved = reserved_capacity_of_windows(s, inv, e, now);
    if (place_request(inv, &e->group->query->request, &rules, &d.place, &d.plan, NULL) != PLACE_NOW)
        return false;
    if (!within_limits(s, e, &d.place)) {
        sched_decision_done(&d);
        return false;
    }
    *ret = d;
    return true;
}

/* ---- probe ---- */

static int64_t start_behind_reservations(struct sched *s, const struct inventory *inv,
                                         struct entry *e, struct now now)
{
    if (inv->counted_gpus || s->timed_reservations.count == SCHED_RESERVATIONS_MAX ||
        !reservation_push_tentative(s, inv, e, now))
        return 0;
    struct reservation b = reservation_pop_tentative(s);
    placement_done(&b.place);
    return b.from_us;
}

/* The entry is never queued, because that could take reservations from other jobs. */
struct entry *replica_probe_add(struct sched *s, const struct sched_job *job,
                                const struct replica_hints *hints, struct now now)
{
    struct fairshare_leaf *l =
        fairshare_leaf_get(s, account_get(s, job->account), job->uid, job->user);
    struct entry *e = entries_add(&s->entries, PROBE_ID);
    e->order = PROBE_ID;
    e->limit_us = e->nominal_us = INT64_MAX;
    e->submit_us = now.boot_us;
    e->group = job_group_get(s, l, job);
    e->group->jobs++;
    replica_set_group_hints(e->group, hints);
    return e;
}

void replica_probe_drop(struct sched *s, struct entry *e)
{
    job_group_drop(s, e->group);
    entries_drop(&s->entries, e);
}

void sched_probe_replica(struct sched *s, const struct inventory *inv, const struct sched_job *job,
                         const struct replica_hints *hints, struct now now,
                         struct sched_explanation *ret)
{
    struct entry *e = replica_probe_add(s, job, hints, now);
    sched_explain(s, inv, PROBE_ID, now, ret);
    if (ret->why == WHY_LIMIT)
        ret->expected_boot_us = ret->limit_frees_us;
    else if (ret->why != WHY_NEXT && ret->why != WHY_NEVER)
        ret->expected_boot_us = start_behind_reservations(s, inv, e, now);
    replica_probe_drop(s, e);
}
