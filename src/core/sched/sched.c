/* Life cycle of the scheduler, and job state transitions. */
#include "core/sched/sched.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/macros.h"
#include "base/text.h"
#include "core/job/charge.h"
#include "core/job/job_time.h"
#include "core/sched/sizing/larger_allocation.h"
#include "core/sched/long_jobs.h"
#include "core/sched/internal.h"

static void copy_policy(struct sched *s, const struct sched_policy *policy)
{
    s->policy = *policy;
    /* The pass over the queue skips a job with a reservation, so it would not stop there. */
    if (policy->strict)
        s->policy.reservations = 0;
}

struct sched *sched_new(const struct sched_policy *policy)
{
    struct sched *s = mem_new(sizeof *s);
    copy_policy(s, policy);
    s->crossing_us = INT64_MAX;
    s->first_job_serial = 1;
    limit_scope_init(&s->limit_scope, SCOPE_SERVER, NULL);
    short_job_reserve_init(s);
    long_jobs_init(s);
    last_gpu_init(s);
    headroom_init(s);
    (void)sched_qos_get(s, QOS_DEFAULT); /* must be the first */
    return s;
}

static void run_free(struct running_job *r)
{
    placement_done(&r->place);
    free(r);
}

void sched_free(struct sched *s)
{
    if (!s)
        return;
    for (struct entry *e = s->runs; e; e = e->right)
        run_free(e->run);
    for (size_t i = 0; i < s->leaf_count; i++)
        fairshare_leaf_free(s->leaves[i]);
    for (size_t i = 0; i < s->account_count; i++)
        account_free(s->accounts[i]);
    for (size_t i = 0; i < s->qos_count; i++)
        sched_qos_free(s->qos_list[i]);
    limit_scope_done(&s->limit_scope);
    limit_scope_done(&s->keep);
    long_jobs_done(s);
    last_gpu_done(s);
    for (struct fit_query *q = s->queries, *next; q; q = next) {
        next = q->next;
        heap_done(&q->waiting);
        replica_free(q->replica);
        free(q);
    }
    entries_done(&s->entries);
    preemption_records_done(&s->preemptions);
    heap_done(&s->held);
    map_done(&s->accounts_by_name);
    map_done(&s->queries_by_hash);
    map_done(&s->refused);
    map_done(&s->representatives);
    free(s->accounts);
    free(s->leaves);
    free(s->qos_list);
    free(s->tree);
    free(s->line);
    start_estimates_clear(s);
    reservations_done(&s->timed_reservations);
    time_windows_done(&s->windows);
    free(s->services.schedules);
    kept_places_done(&s->services);
    free(s->reservation.gpus);
    free(s->reservation.ordinals);
    free(s->bans);
    free(s->spare.recent);
    move_claim_done(&s->moves.claim);
    move_claim_done(&s->moves.started);
    node_done(&s->node);
    free(s);
}

void sched_set_policy(struct sched *s, const struct sched_policy *policy, struct now now)
{
    for (size_t i = 0; i < s->leaf_count; i++)
        fairshare_leaf_settle(s, s->leaves[i], now.boot_us); /* with the old half-life */
    struct sched_policy old = s->policy;
    copy_policy(s, policy);
    s->policy.keep_ppm = old.keep_ppm; /* existing groups depend on these */
    s->policy.keep_for_us = old.keep_for_us;
    s->policy.long_jobs = old.long_jobs;
    s->policy.gpu_mem = old.gpu_mem;
    s->policy.shortest_first = old.shortest_first;
    s->policy.dominant_charge = old.dominant_charge;
    s->policy.node = old.node; /* existing queries depend on this */
}

/* ---- held jobs ---- */

static void held_put(struct sched *s, struct entry *e, int64_t until_us)
{
    e->state = ENTRY_HELD;
    e->held_until_us = until_us;
    e->slot = 0;
    heap_put(&s->held, until_us, e, &e->slot);
}

static void held_take(struct sched *s, struct entry *e)
{
    heap_remove(&s->held, &e->slot);
    e->parked = e->backs_off = false;
}

/* Removes a pending or held job from its container and drops its reservation. */
static void take_pending(struct sched *s, struct entry *e)
{
    if (s->reservation.entry == e) {
        untimed_reservation_clear(s);
        on_refusals_outdated(s); /* timed reservations may now use its GPUs */
    }
    reservation_drop_of(s, e);
    on_first_jobs_outdated(s);
    reservation_drop_position(s, e);
    if (s->claim == e)
        s->claim = NULL;
    if (e->state == ENTRY_HELD)
        held_take(s, e);
    else
        job_group_dequeue(e);
}

/* ---- jobs ------------------------------------------------------------------ */

static void enqueue(struct sched *s, struct entry *e)
{
    int64_t backoff_us = backoff_until_us(s, e);
    if (sched_move_member(s, e->id)) {
        held_put(s, e, INT64_MAX);
        e->parked = true;
    } else if (backoff_us) {
        held_put(s, e, backoff_us);
        e->backs_off = true;
    } else {
        job_group_overtake(s, e);
        job_group_enqueue(e);
    }
    on_jobs_changed(s);
}

/* ---- running jobs ---- */

static void run_put(struct sched *s, struct entry *e, struct running_job *r)
{
    e->state = ENTRY_RUNNING;
    e->run = r;
    e->left = NULL;
    e->right = s->runs;
    if (s->runs)
        s->runs->left = e;
    s->runs = e;
}

static void run_take(struct sched *s, struct entry *e)
{
    if (e->left)
        e->left->right = e->right;
    else
        s->runs = e->right;
    if (e->right)
        e->right->left = e->left;
    run_free(e->run);
    e->run = NULL;
}

/* A replica changes which GPUs the others may use, and how many windows its service needs. */
static void count_replica(struct sched *s, const struct entry *e, bool running)
{
    struct replica *r = e->group->query->replica;
    if (!r)
        return;
    r->moving = false;
    if (running)
        kept_places_fill(s, e);
    s->services.running = running ? s->services.running + 1 : s->services.running - 1;
    on_replicas_changed(s);
    reservation_note_freed(s, INT64_MAX);
}

static double attained(const struct entry *e, int64_t now_us)
{
    if (e->state != ENTRY_RUNNING || now_us <= e->run->since_us)
        return e->attained_gpu_us;
    return e->attained_gpu_us +
           (double)e->run->held_ppm / PPM * (double)(now_us - e->run->since_us);
}

double sched_attained_service(const struct sched *s, uint64_t id, int64_t now_us)
{
    const struct entry *e = entries_get(&s->entries, id);
    return e ? attained(e, now_us) : 0;
}

static uint8_t level_of(const struct sched *s, const struct entry *e)
{
    uint8_t level = 0;
    if (e->group->leaf->account->inside == ACCOUNT_POLICY_LAS)
        while (level < s->policy.las_count && e->attained_gpu_us >= (double)s->policy.las_us[level])
            level++;
    return level;
}

/* No GPU is kept free for `divvy verify`. Its jobs in the ordinary queue lack `gpu_test`. */
static void record_demand(struct sched *s, const struct sched_job *job, bool is_long)
{
    bool is_verification = job->nice == JOB_NICE_MAX && text_same(job->name, "verify");
    if (is_verification)
        return;
    last_gpu_record(s, job);
    spare_demand_record(s, job, is_long);
}

static enum entry_loss loss_of(const struct sched_job *job)
{
    if (job->attached)
        return LOSS_SESSION;
    return job->resumable ? LOSS_SINCE_CHECKPOINT : LOSS_RUN;
}

void sched_add(struct sched *s, const struct sched_job *job)
{
    assert(job->id && !entries_get(&s->entries, job->id));
    struct account *a = account_get(s, job->account);
    struct fairshare_leaf *l = fairshare_leaf_get(s, a, job->uid, job->user);
    struct entry *e = entries_add(&s->entries, job->id);
    e->order = job->order ? job->order : job->id;
    entry_set_lengths(e, &job->facts);
    e->submit_us = job->submit_us;
    e->attained_gpu_us = job->attained_gpu_us;
    e->group = job_group_get(s, l, job);
    e->group->jobs++;
    e->shortest_first = fairshare_leaf_shortest_first(s, l);
    e->may_grow = allocation_may_grow(s, job);
    e->notifies = job->notify_only;
    e->has_deadline = job->deadline_wall_us != 0;
    e->loss = loss_of(job);
    e->level = level_of(s, e);
    record_demand(s, job, e->group->query->long_job);
    if (!job_is_replica(&job->facts))
        limit_counters_add_submit(e->group, job->submit_us);
    limit_counters_add_pending(e->group, 1);
    l->pending++;
    s->pending++;
    enqueue(s, e);
}

void sched_restore_ended(struct sched *s, const struct sched_job *job, bool started)
{
    const struct sched_qos *qos = sched_qos_find(s, job->qos && *job->qos ? job->qos : QOS_DEFAULT);
    record_demand(s, job, long_jobs_counts(s, &s->all_long_jobs, qos, job));
    if (started)
        spare_demand_record_start(s, job->id);
}

struct sched_spare sched_spare(const struct sched *s)
{
    return s->spare.state;
}

static void forget(struct sched *s, struct entry *e)
{
    job_group_drop(s, e->group);
    entries_drop(&s->entries, e);
}

static void stop_running(struct sched *s, struct entry *e, int64_t at_us)
{
    struct fairshare_leaf *l = e->group->leaf;
    int64_t since_us = e->run->since_us;
    fairshare_leaf_settle(s, l, at_us);
    fairshare_leaf_refund(s, l, e->run->share_ppm, at_us > since_us ? at_us : since_us);
    /* The end of a long job may lift long_jobs_bans. */
    reservation_note_freed(s, e->group->query->long_job ? INT64_MAX : entry_ends_us(e));
    e->attained_gpu_us = attained(e, at_us);
    preempt_ended(s, e);
    backoff_on_end(s, e, at_us);
    limit_counters_release(e);
    node_job_ended(s, e);
    l->running_ppm -= e->run->share_ppm;
    l->running--;
    s->running--;
    s->moves.movable -= e->run->movable;
    count_replica(s, e, false);
    run_take(s, e);
    on_jobs_changed(s);
}

static void leave_pending(struct sched *s, struct entry *e)
{
    take_pending(s, e);
    limit_counters_add_pending(e->group, -1);
    e->group->leaf->pending--;
    s->pending--;
}

void sched_remove(struct sched *s, uint64_t id)
{
    struct entry *e = entries_get(&s->entries, id);
    if (!e || e->state == ENTRY_RUNNING)
        return;
    leave_pending(s, e);
    forget(s, e);
}

void sched_hold(struct sched *s, uint64_t id, int64_t until_us)
{
    struct entry *e = entries_get(&s->entries, id);
    if (!e || e->state == ENTRY_RUNNING)
        return;
    take_pending(s, e);
    held_put(s, e, until_us);
}

void sched_set_doubtful(struct sched *s, uint64_t id, bool doubtful)
{
    struct entry *e = entries_get(&s->entries, id);
    if (e)
        e->doubtful = doubtful;
}

void sched_release(struct sched *s, uint64_t id)
{
    struct entry *e = entries_get(&s->entries, id);
    if (!e || e->state != ENTRY_HELD)
        return;
    held_take(s, e);
    enqueue(s, e);
}

void sched_start(struct sched *s, uint64_t id, const struct placement *place, uint64_t share_ppm,
                 int64_t since_us)
{
    struct entry *e = entries_get(&s->entries, id);
    assert(e && e->state != ENTRY_RUNNING);
    struct fairshare_leaf *l = e->group->leaf;
    struct running_job *r = mem_new(sizeof *r);
    spare_demand_record_start(s, id);
    leave_pending(s, e);
    fairshare_leaf_settle(s, l, since_us);
    if (place)
        placement_copy(place, &r->place);
    r->held_ppm = place ? charge_dominant_ppm(place) : share_ppm;
    r->since_us = since_us;
    run_put(s, e, r);
    count_replica(s, e, true);
    node_job_started(s, e);
    move_claim_note_start(s, e);
    limit_counters_charge(s, e);
    dominant_share_set_rate(s, e, share_ppm);
    l->held_ppm += r->held_ppm;
    preempt_started(s, e);
    backoff_on_start(s, e);
    l->running++;
    s->running++;
    on_jobs_changed(s);
}

void sched_end(struct sched *s, uint64_t id, int64_t at_us)
{
    struct entry *e = entries_get(&s->entries, id);
    if (!e || e->state != ENTRY_RUNNING)
        return;
    stop_running(s, e, at_us);
    forget(s, e);
}

void sched_requeue(struct sched *s, uint64_t id, int64_t at_us)
{
    struct entry *e = entries_get(&s->entries, id);
    if (!e || e->state != ENTRY_RUNNING)
        return;
    stop_running(s, e, at_us);
    e->level = level_of(s, e);
    limit_counters_add_pending(e->group, 1);
    e->group->leaf->pending++;
    s->pending++;
    enqueue(s, e);
}

void sched_set_time_limit(struct sched *s, uint64_t id, int64_t limit_us)
{
    struct entry *e = entries_get(&s->entries, id);
    if (!e || e->state != ENTRY_RUNNING)
        return;
    entry_set_lengths(e, &(struct job_attrs){ .limit_us = limit_us });
    on_job_end_moved(s);
}

size_t sched_pending(const struct sched *s)
{
    return s->pending;
}

/* ---- admission ---- */

static int refuse(const struct job_group *g, const struct limit_excess *x, int64_t frees_us,
                  struct now now, struct reason *ret_why)
{
    struct reason_clause c = limit_excess_clause(x, REASON_OVER_LIMIT);
    c.from_wall_us = reason_timestamp(frees_us, now);
    if (ret_why) {
        ret_why->count = 0;
        reason_add(ret_why, &c);
        if (limit_excess_counts_node(x))
            dominant_share_explain(g, g->query->need.dominant_ppm, ret_why);
    }
    return -EDQUOT;
}

static int admit(struct sched *s, const struct inventory *inv, const struct sched_job *job,
                 bool is_submission, struct now now, struct reason *ret_why)
{
    struct fit_query q = { .request = job_group_request(s, job),
                           .requested = node_need_requested(s, job) };
    struct job_group sh = { .query = &q };
    struct account *a = map_get_name(&s->accounts_by_name, job->account);
    struct sched_qos *c = sched_qos_find(s, job->qos && *job->qos ? job->qos : QOS_DEFAULT);
    auto_free struct limit_counter **counters =
        limit_counters_find(s, a, c, job, &sh.counter_count);
    int64_t frees_us = INT64_MAX;
    sh.counters = counters;
    node_refresh(s, inv);
    int r = sched_node_check(s, job, ret_why);
    if (r == 0)
        r = replica_check_size(s, inv, job, ret_why);
    if (r < 0)
        return r;
    fit_query_refresh(s, inv, &q);
    sh.node = node_share_of(s, &q.requested);
    short_job_reserve_refresh(s, inv, true);
    struct limit_excess x = {};
    if (is_submission)
        x = limit_counters_check_submit(&sh, job_nominal_us(&job->facts),
                                        job->tasks ? job->tasks : 1, now.boot_us, &frees_us);
    if (!x.counter)
        x = limit_counters_check_possible(&sh, NULL);
    return x.counter ? refuse(&sh, &x, frees_us, now, ret_why) : 0;
}

int sched_admit(struct sched *s, const struct inventory *inv, const struct sched_job *job,
                struct now now, struct reason *ret_why)
{
    return admit(s, inv, job, !job_is_replica(&job->facts), now, ret_why);
}

bool sched_could_run(struct sched *s, const struct inventory *inv, const struct sched_job *job,
                     struct now now)
{
    return admit(s, inv, job, false, now, NULL) == 0;
}

size_t sched_bytes(const struct sched *s)
{
    size_t bytes = sizeof *s + entries_bytes(&s->entries) + s->running * sizeof(struct running_job);
    for (size_t i = 0; i < s->account_count; i++)
        bytes += sizeof(struct account) + strlen(s->accounts[i]->name) + 1;
    for (size_t i = 0; i < s->leaf_count; i++) {
        bytes += sizeof(struct fairshare_leaf);
        for (const struct job_group *sh = s->leaves[i]->groups; sh; sh = sh->next)
            bytes += sizeof *sh + sh->counter_count * sizeof(struct limit_counter *);
    }
    for (const struct fit_query *q = s->queries; q; q = q->next)
        bytes += sizeof *q + q->waiting.alloc * sizeof *q->waiting.items;
    bytes += s->queries_by_hash.alloc * sizeof *s->queries_by_hash.entries;
    bytes += s->tree_alloc * sizeof *s->tree + s->line_alloc * sizeof *s->line;
    bytes += s->held.alloc * sizeof *s->held.items + s->node.end_alloc * sizeof *s->node.ends;
    return bytes + s->accounts_by_name.alloc * sizeof *s->accounts_by_name.entries;
}

int64_t sched_wake_us(const struct sched *s)
{
    int64_t wake = s->pending && s->policy.preempt_las ? s->crossing_us : INT64_MAX;
    if (heap_min_key(&s->held) < wake)
        wake = heap_min_key(&s->held);
    wake = MIN_OF(wake, last_gpu_expires_us(s));
    wake = MIN_OF(wake, move_wake_us(s));
    wake = MIN_OF(wake, backoff_wake_us(s));
    return s->spare.state.rule == SPARE_WANTED ? MIN_OF(wake, s->spare.expires_us) : wake;
}
