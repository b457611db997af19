#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "core/gpu/unmanaged/unmanaged_process.h"
#include "core/plan/predict_inventory.h"
#include "core/sched/bookings/booking_windows.h"
#include "core/sched/internal.h"
#include "core/sched/preempt_withdraw.h"

/*
 * Selection of preemption candidates; sched.h has the rules.
 *
 * A job may be preempted for three reasons: the preemptor's QOS allows it; both are in one LAS leaf
 * and it has more attained service; or its leaf, without it, still holds at least as much of its
 * fair share as the preemptor's leaf then would. The last rule cannot cycle, because each
 * preemption shrinks the larger holding and the smaller never overtakes it. Nor can the three rules
 * cycle together, because only the QOS rule crosses tiers (same_tier).
 */

void sched_preemption_done(struct sched_preemption *p)
{
    free(p->victims);
    memset(p, 0, sizeof *p);
}

/* ---- attained service of running jobs ---- */

static bool uses_las(const struct entry *e)
{
    return e->group->leaf->account->inside == ACCOUNT_POLICY_LAS;
}

static uint8_t level_now(const struct sched *s, const struct entry *e, int64_t now_us)
{
    uint8_t level = 0;
    if (!uses_las(e))
        return 0;
    double had = e->attained_gpu_us;
    if (now_us > e->run->since_us)
        had += (double)(now_us - e->run->since_us) * (double)e->run->held_ppm / PPM;
    while (level < s->policy.las_count && had >= (double)s->policy.las_us[level])
        level++;
    return level;
}

/* Returns when the job passes its next threshold; INT64_MAX: never. */
static int64_t crossing_us(const struct sched *s, const struct entry *e)
{
    if (!uses_las(e) || e->level >= s->policy.las_count || !e->run->held_ppm)
        return INT64_MAX;
    double left = ((double)s->policy.las_us[e->level] - e->attained_gpu_us) * PPM;
    return e->run->since_us + (int64_t)(left / (double)e->run->held_ppm) + 1;
}

static void note_crossing(struct sched *s, const struct entry *e)
{
    int64_t at = crossing_us(s, e);
    if (at < s->crossing_us)
        s->crossing_us = at;
}

void preempt_started(struct sched *s, struct entry *e)
{
    on_holdings_changed(s);
    note_crossing(s, e);
}

void preempt_ended(struct sched *s, struct entry *e)
{
    struct fairshare_leaf *l = e->group->leaf;
    on_holdings_changed(s);
    l->held_ppm -= e->run->held_ppm;
    if (e->run->leaving)
        l->leaving_ppm -= e->run->held_ppm;
}

void preempt_update_levels(struct sched *s, int64_t now_us)
{
    if (now_us < s->crossing_us)
        return;
    s->crossing_us = INT64_MAX;
    on_holdings_changed(s);
    for (struct entry *e = s->runs; e; e = e->right) {
        e->level = level_now(s, e, now_us);
        note_crossing(s, e);
    }
}

/* ---- eligibility ---- */

/* Returns a holding of `ppm` relative to the leaf's fair fraction of all GPUs. */
static double relative_holding(const struct fairshare_leaf *l, double ppm)
{
    return l->due > 0 ? ppm / l->due : ppm > 0 ? INFINITY : 0;
}

static double due_of(const struct sched *s, const struct fairshare_leaf *l)
{
    double due = s->tree[l->node].norm_shares;
    for (const struct account *a = l->account; a; a = a->parent)
        if (a->node != l->node)
            due *= s->tree[a->node].norm_shares;
    return due;
}

/* The leaf's holding, without the jobs that are being stopped. */
static double keeps_ppm(const struct fairshare_leaf *l)
{
    return (double)(l->held_ppm - l->leaving_ppm);
}

static bool evens_out(const struct entry *e, double need_ppm, const struct entry *v)
{
    const struct fairshare_leaf *gains = e->group->leaf, *loses = v->group->leaf;
    return relative_holding(gains, keeps_ppm(gains) + need_ppm) <=
           relative_holding(loses, keeps_ppm(loses) - (double)v->run->held_ppm);
}

/* Compares Fair Tree ranks, the same order in which spare capacity is given out. */
static bool ranks_before(const struct sched *s, const struct fairshare_leaf *a,
                         const struct fairshare_leaf *b)
{
    return s->tree[a->node].rank < s->tree[b->node].rank;
}

static bool qos_allows(const struct entry *e, const struct entry *v)
{
    const struct sched_qos *mine = e->group->qos, *its = v->group->qos;
    return its->preempt != PREEMPT_NEVER && mine->preempts >> its->index & 1;
}

/* True if its QOS is configured and not preemptible. */
static bool is_protected(const struct entry *v)
{
    return v->group->qos->set && v->group->qos->preempt == PREEMPT_NEVER;
}

/* A job without a GPU is a useful victim only if it holds node resources that `e` needs. */
static bool frees_node_resources(const struct sched *s, const struct entry *e,
                                 const struct entry *v)
{
    struct node_need least = node_need_min(s, e->group->query);
    return node_needs_overlap(&v->run->need, &least);
}

/*
 * A QOS is higher than those that it preempts. If fair-share could take back what a QOS has taken,
 * jobs would preempt each other in a cycle.
 */
static bool same_tier(const struct sched_qos *a, const struct sched_qos *b)
{
    return a->priority == b->priority && a->height == b->height;
}

static bool rules_allow(const struct sched *s, const struct entry *e, double need_ppm,
                        const struct entry *v)
{
    const struct replica *own = e->group->query->replica;
    if (v->run->leaving || v->group->query->replica || (own && own->hints.lowest_tier) ||
        booking_user_of_job(s, v, NULL))
        return false;
    if (qos_allows(e, v))
        return v->run->held_ppm || frees_node_resources(s, e, v);
    if (!v->run->held_ppm || !same_tier(e->group->qos, v->group->qos) || is_protected(v))
        return false;
    if (v->group->leaf == e->group->leaf)
        return s->policy.preempt_las && uses_las(e) &&
               (e->level != v->level ? e->level < v->level : entry_before(e, v));
    return s->policy.preempt_shares && ranks_before(s, e->group->leaf, v->group->leaf) &&
           evens_out(e, need_ppm, v);
}

static bool may_preempt(const struct sched *s, const struct entry *e, double need_ppm,
                        const struct entry *v)
{
    return rules_allow(s, e, need_ppm, v) && !backoff_protected_until_us(s, v, e);
}

bool preempt_is_rival(const struct sched *s, const struct entry *e, const struct entry *v)
{
    if (qos_allows(e, v))
        return true;
    if (!same_tier(e->group->qos, v->group->qos) || is_protected(v))
        return false;
    return s->policy.preempt_las && v->group->leaf == e->group->leaf && e->level < v->level;
}

/* ---- upper bounds ---- */

static void update_holdings(struct sched *s)
{
    if (s->holdings_current)
        return;
    s->holdings_current = true;
    for (size_t i = 0; i < s->leaf_count; i++) {
        memset(&s->leaves[i]->levels, 0, sizeof s->leaves[i]->levels);
        s->leaves[i]->due = due_of(s, s->leaves[i]);
    }
    for (size_t i = 0; i < s->qos_count; i++)
        s->qos_list[i]->held_ppm = s->qos_list[i]->gpuless_jobs = 0;
    for (const struct entry *e = s->runs; e; e = e->right) {
        struct service_levels *l = &e->group->leaf->levels;
        if (e->run->leaving)
            continue;
        l->ppm[e->level] += e->run->held_ppm;
        if (e->order > l->last_order[e->level])
            l->last_order[e->level] = e->order;
        e->group->qos->held_ppm += e->run->held_ppm;
        e->group->qos->gpuless_jobs += !e->run->held_ppm;
    }
}

/* An upper bound on the GPU capacity that preemption can free for `e`. */
static double most_ppm(const struct sched *s, const struct entry *e, double need_ppm)
{
    const struct fairshare_leaf *mine = e->group->leaf;
    const struct service_levels *l = &mine->levels;
    double sum = 0, after = relative_holding(mine, keeps_ppm(mine) + need_ppm);
    for (size_t i = 0; i < s->qos_count; i++)
        if (e->group->qos->preempts >> i & 1)
            sum += (double)s->qos_list[i]->held_ppm;
    if (s->policy.preempt_las && uses_las(e)) {
        sum += l->last_order[e->level] >= e->order ? (double)l->ppm[e->level] : 0;
        for (size_t i = e->level + 1u; i <= SCHED_LAS_MAX; i++)
            sum += (double)l->ppm[i];
    }
    for (size_t i = 0; s->policy.preempt_shares && i < s->leaf_count; i++) {
        const struct fairshare_leaf *other = s->leaves[i];
        double over = other->held_ppm ? keeps_ppm(other) - after * other->due : 0;
        sum += over > 0 && ranks_before(s, mine, other) ? over : 0;
    }
    return sum;
}

/* True if `e` may preempt any running job without a GPU. */
static bool may_preempt_gpuless(const struct sched *s, const struct entry *e)
{
    bool any = false;
    for (size_t i = 0; i < s->qos_count; i++)
        any = any || (e->group->qos->preempts >> i & 1 && s->qos_list[i]->gpuless_jobs);
    return any;
}

/* ---- candidates ---- */

/* Victim order: lower tier, less to lose, more attained service, later start. */
static int by_victim_order(const void *x, const void *y)
{
    const struct entry *a = *(struct entry *const *)x, *b = *(struct entry *const *)y;
    if (a->group->tier != b->group->tier)
        return a->group->tier < b->group->tier ? -1 : 1;
    if (a->loss != b->loss)
        return a->loss < b->loss ? -1 : 1;
    if (a->level != b->level)
        return a->level > b->level ? -1 : 1;
    if (!uses_las(a) && a->run->since_us != b->run->since_us)
        return a->run->since_us > b->run->since_us ? -1 : 1;
    if (a->order != b->order)
        return a->order > b->order ? -1 : 1;
    return a->id > b->id ? -1 : a->id < b->id;
}

/* A victims_caps and the arrays behind it. */
struct caps {
    size_t *group;
    uint64_t *loses, *cap;
    bool *under;
    struct victims_caps all;
};

static void list_candidates(struct sched *s, const struct entry *e, double need_ppm,
                            struct choice *c)
{
    c->count = 0;
    for (struct entry *v = s->runs; v; v = v->right)
        if (may_preempt(s, e, need_ppm, v)) {
            ARRAY_ROOM(c->list, c->alloc, c->count + 1);
            c->list[c->count++] = v;
        }
    if (c->count > 1)
        qsort(c->list, c->count, sizeof *c->list, by_victim_order);
}

void preempt_mark_leaving(struct entry *v, bool leaving)
{
    struct fairshare_leaf *l = v->group->leaf;
    v->run->leaving = leaving;
    if (leaving)
        l->leaving_ppm += v->run->held_ppm;
    else
        l->leaving_ppm -= v->run->held_ppm;
}

bool preempt_awaits_victims(const struct sched *s, const struct entry *e)
{
    for (const struct entry *v = s->runs; v; v = v->right)
        if (v->run->leaves_for == e->id)
            return true;
    return false;
}

void sched_mark_leaving(struct sched *s, uint64_t id)
{
    struct entry *e = entries_get(&s->entries, id);
    if (!e || e->state != ENTRY_RUNNING || e->run->leaving)
        return;
    preempt_mark_leaving(e, true);
    on_job_leaving(s);
}

/* ---- fit tests ---- */

/* True if a limit blocks `e` at `place` once the leaving jobs are gone. */
static bool is_over(struct sched *s, const struct entry *e, const struct placement *place)
{
    if (!e->group->counter_count)
        return false;
    for (const struct entry *v = s->runs; v; v = v->right)
        if (v->run->leaving)
            limit_counters_release(v);
    struct limit_excess x = e == s->claim ? limit_counters_check_job(s, e, place)
                                          : limit_counters_check_placement(e->group, place);
    for (const struct entry *v = s->runs; v; v = v->right)
        if (v->run->leaving)
            limit_counters_charge(s, v);
    return x.counter;
}

void preempt_inventory_after(const struct sched *s, const struct inventory *inv, struct now now,
                             struct inventory *ret)
{
    simulate_copy_inventory(inv, ret);
    unmanaged_processes_uncover(inv, ret);
    for (const struct entry *v = s->runs; v; v = v->right)
        if (v->run->leaving)
            simulate_job_end(ret, v->id, now.boot_us);
}

bool preempt_place(struct sched *s, const struct inventory *inv, const struct entry *e,
                   struct now now, struct placement *ret)
{
    struct placement place = {};
    struct plan plan;
    AUTO(inventory) struct inventory copy = {};
    struct place_rules rules = replica_rules(s, inv, e->group->query, false, now);
    rules.reserved = reserved_capacity_of_windows(s, inv, e, now);
    preempt_inventory_after(s, inv, now, &copy);
    if (place_request(&copy, &e->group->query->request, &rules, &place, &plan, NULL) != PLACE_NOW)
        return false;
    plan_done(&plan);
    struct node_need need = node_need_for_placement(s, e->group->query, &place);
    if (!node_fits_without_leaving(s, &need) || is_over(s, e, &place)) {
        placement_done(&place);
        return false;
    }
    *ret = place;
    return true;
}

bool preempt_fits(struct sched *s, const struct inventory *inv, const struct entry *e,
                  struct now now)
{
    struct placement place;
    if (!preempt_place(s, inv, e, now, &place))
        return false;
    placement_done(&place);
    return true;
}

/* The rules on long jobs allow a preemptor more, so a job may need its claim but no victim. */
static bool needs_no_victim(struct sched *s, const struct inventory *inv, const struct entry *e,
                            struct now now)
{
    if (preempt_fits(s, inv, e, now))
        return true;
    s->claim = entries_get(&s->entries, e->id);
    bool fits_with_claim = preempt_fits(s, inv, e, now);
    s->claim = NULL;
    return fits_with_claim;
}

/* ---- exact search ---- */

/* Returns the most that the leaf may lose while its relative holding stays at least `after`. */
static uint64_t cap_of(const struct fairshare_leaf *l, double after)
{
    double keeps = keeps_ppm(l);
    double cap = l->due > 0 ? floor(keeps - after * l->due) : keeps - 1;
    if (cap + 1 <= keeps && relative_holding(l, keeps - cap - 1) >= after)
        cap++; /* corrects rounding */
    else if (cap >= 0 && relative_holding(l, keeps - cap) < after)
        cap--;
    return cap > 0 ? (uint64_t)cap : 0;
}

/* Fair-share preemption must not reverse the order of the two leaves' holdings. */
static void list_caps(const struct sched *s, const struct entry *e, double need_ppm,
                      const struct choice *c, struct caps *ret)
{
    const struct fairshare_leaf *mine = e->group->leaf;
    double after = relative_holding(mine, keeps_ppm(mine) + need_ppm);
    bool any = false;
    ret->group = mem_new((c->count + 1) * sizeof *ret->group);
    ret->loses = mem_new((c->count + 1) * sizeof *ret->loses);
    ret->under = mem_new((c->count + 1) * sizeof *ret->under);
    ret->cap = mem_new((s->leaf_count + 1) * sizeof *ret->cap);
    for (size_t i = 0; i < c->count; i++) {
        const struct entry *v = c->list[i];
        ret->group[i] = v->group->leaf->index;
        ret->loses[i] = v->run->held_ppm;
        ret->under[i] = v->group->leaf != mine && !qos_allows(e, v);
        any = any || ret->under[i];
    }
    for (size_t i = 0; any && i < s->leaf_count; i++)
        ret->cap[i] = cap_of(s->leaves[i], after);
    ret->all = (struct victims_caps){ ret->group, ret->loses, ret->under, ret->cap,
                                      any ? s->leaf_count : 0 };
}

static void caps_done(struct caps *caps)
{
    free(caps->group);
    free(caps->loses);
    free(caps->under);
    free(caps->cap);
}

void preempt_mark_all(const struct choice *c, bool leaving)
{
    for (size_t i = 0; i < c->count; i++)
        preempt_mark_leaving(c->list[i], leaving);
}

/* Tests whether it fits if all candidates are stopped. Most searches end here. */
static bool all_are_enough(struct sched *s, const struct inventory *inv, const struct entry *e,
                           const struct choice *c, struct now now)
{
    preempt_mark_all(c, true);
    bool enough = c->count > 0 && preempt_fits(s, inv, e, now);
    preempt_mark_all(c, false);
    return enough;
}

/* ---- greedy fallback ---- */

/* Spares every victim that is not needed, starting with the least preferred. */
static void spare(struct sched *s, const struct inventory *inv, const struct entry *e,
                  struct choice *c, struct now now)
{
    size_t n = 0;
    for (size_t i = c->count; i-- > 0;) {
        preempt_mark_leaving(c->list[i], false);
        if (!preempt_fits(s, inv, e, now))
            preempt_mark_leaving(c->list[i], true);
    }
    for (size_t i = 0; i < c->count; i++)
        if (c->list[i]->run->leaving)
            c->list[n++] = c->list[i];
    c->count = n;
    preempt_mark_all(c, false);
}

static bool choose_in_order(struct sched *s, const struct inventory *inv, const struct entry *e,
                            double need_ppm, struct now now, struct choice *c)
{
    size_t n = 0;
    for (size_t i = 0; i < c->count; i++) {
        struct entry *v = c->list[i];
        if (!may_preempt(s, e, need_ppm, v)) /* its leaf has lost enough already */
            continue;
        preempt_mark_leaving(v, true);
        c->list[n++] = v;
        if (preempt_fits(s, inv, e, now)) {
            c->count = n;
            spare(s, inv, e, c, now);
            return true;
        }
    }
    while (n-- > 0)
        preempt_mark_leaving(c->list[n], false);
    return false;
}

static double need_ppm(const struct entry *e)
{
    return (double)e->group->query->need.dominant_ppm;
}

bool preempt_take_fewest(struct sched *s, const struct inventory *inv, const struct entry *e,
                         struct now now, struct choice *c)
{
    struct caps caps;
    list_caps(s, e, need_ppm(e), c, &caps);
    enum victims_result answer = preempt_fewest(s, inv, e, &caps.all, now, c);
    caps_done(&caps);
    if (answer == VICTIMS_TOO_COSTLY && choose_in_order(s, inv, e, need_ppm(e), now, c))
        answer = VICTIMS_FOUND;
    if (answer == VICTIMS_FOUND)
        preempt_mark_all(c, true);
    return answer == VICTIMS_FOUND;
}

static bool take_least_loss(struct sched *s, const struct inventory *inv, const struct entry *e,
                            struct now now, struct choice *c)
{
    auto_free struct entry **all = mem_dup(c->list, c->count * sizeof *c->list);
    const struct choice candidates = { .list = all, .count = c->count };
    if (!preempt_take_fewest(s, inv, e, now, c))
        return false;
    if (preempt_exchange_victims(s, inv, e, &candidates, now, c)) {
        spare(s, inv, e, c, now);
        preempt_mark_all(c, true);
    }
    return true;
}

/* On success, `c` holds the victims. */
static bool choose(struct sched *s, const struct inventory *inv, const struct entry *e,
                   double need_ppm, struct now now, struct choice *c)
{
    list_candidates(s, e, need_ppm, c);
    return all_are_enough(s, inv, e, c, now) &&
           !needs_no_victim(s, inv, e, now) && /* otherwise it only needs to wait */
           take_least_loss(s, inv, e, now, c);
}

/* ---- entry point ---- */

/* A possible preemptor and its priority. */
struct waiting {
    struct entry *entry;
    struct job_priority turn;
};

static int by_priority(const void *x, const void *y)
{
    const struct waiting *a = x, *b = y;
    int first = job_group_compare(a->entry->group, b->entry->group);
    if (first)
        return first;
    bool by_limit = entry_compare_shortest(a->entry, b->entry) != 0;
    if (a->entry->group->leaf == b->entry->group->leaf &&
        (by_limit || a->entry->level != b->entry->level))
        return entry_before(a->entry, b->entry) ? -1 : 1;
    if (a->turn.points < b->turn.points || a->turn.points > b->turn.points)
        return a->turn.points > b->turn.points ? -1 : 1;
    return entry_before(a->entry, b->entry) ? -1 : 1;
}

/* A job that exceeds a limit may still preempt the jobs that fill it. */
static bool must_leave_room(struct sched *s, const struct inventory *inv, const struct entry *e,
                            struct now now)
{
    return !limit_counters_check(e->group).counter &&
           e->limit_us > first_job_allows_us(s, inv, e, NULL, now.boot_us, NULL);
}

/* Lists, in priority order, the first job of each group for which enough could be preempted. */
static size_t list_waiting(struct sched *s, const struct inventory *inv, struct now now,
                           struct waiting **ret)
{
    size_t n = 0, alloc = 0;
    update_holdings(s);
    for (size_t i = 0; i < s->leaf_count; i++)
        for (struct job_group *sh = s->leaves[i]->groups; sh; sh = sh->next) {
            struct entry *e = sh->first;
            if (!e || fit_query_result(s, sh->query) == FIT_NEVER || sh->limited == s->cycle)
                continue;
            fit_query_refresh(s, inv, sh->query); /* may be stale in this cycle */
            if (e->doubtful)
                continue;
            if (most_ppm(s, e, need_ppm(e)) <= 0 && !may_preempt_gpuless(s, e))
                continue;
            if (must_leave_room(s, inv, e, now))
                continue;
            ARRAY_ROOM(*ret, alloc, n + 1);
            (*ret)[n++] = (struct waiting){ .entry = e, .turn = priority_of(s, e, now.boot_us) };
        }
    if (n > 1)
        qsort(*ret, n, sizeof **ret, by_priority);
    return n;
}

static bool preemption_enabled(const struct sched *s)
{
    bool qos_list = false;
    for (size_t i = 0; i < s->qos_count; i++)
        qos_list = qos_list || s->qos_list[i]->preempts;
    return qos_list || s->policy.preempt_las || s->policy.preempt_shares;
}

bool preempt_would_start(struct sched *s, const struct inventory *inv, const struct entry *e,
                         struct now now)
{
    struct choice c = {};
    if (e->doubtful)
        return false;
    if (s->claim == e || !preemption_enabled(s))
        return s->claim == e;
    if (must_leave_room(s, inv, e, now))
        return false;
    update_holdings(s);
    list_candidates(s, e, need_ppm(e), &c);
    /* What is being freed for another preemptor is not available. */
    bool starts =
        all_are_enough(s, inv, e, &c, now) && (s->claim || !needs_no_victim(s, inv, e, now));
    free(c.list);
    return starts;
}

bool preempt_is_allowed(struct sched *s, const struct entry *e, const struct entry *v)
{
    update_holdings(s);
    return rules_allow(s, e, need_ppm(e), v);
}

bool preempt_suffices_by(struct sched *s, const struct inventory *inv, const struct entry *e,
                         int64_t by_us, struct now now)
{
    struct choice c = {};
    for (struct entry *v = s->runs; v; v = v->right)
        if (preempt_is_allowed(s, e, v) && backoff_protected_until_us(s, v, e) <= by_us) {
            ARRAY_ROOM(c.list, c.alloc, c.count + 1);
            c.list[c.count++] = v;
        }
    bool suffice = c.count ? all_are_enough(s, inv, e, &c, now) : preempt_fits(s, inv, e, now);
    free(c.list);
    return suffice;
}

/* It cannot wait for the next cycle, in which a requeued victim may be the first long job. */
void preempt_claim(struct sched *s, const struct inventory *inv, struct entry *e, struct now now)
{
    struct placement place;
    if (preempt_place(s, inv, e, now, &place)) {
        if (reservation_claim_preempted(s, e, &place, now))
            on_cycle_restart(s);
        placement_done(&place);
    }
    s->claim = e;
}

int sched_preempt(struct sched *s, const struct inventory *inv, struct now now,
                  struct sched_preemption *ret)
{
    struct choice c = {};
    auto_free struct waiting *waiting = NULL;
    int found = 0;
    if (!s->pending || s->claim || sched_move_claim(s) || !preemption_enabled(s))
        return 0;
    priority_refresh(s, inv, now);
    size_t n = list_waiting(s, inv, now, &waiting);
    for (size_t i = 0; i < n && !found; i++) {
        struct entry *e = waiting[i].entry;
        if (preempt_awaits_victims(s, e) || !choose(s, inv, e, need_ppm(e), now, &c))
            continue;
        *ret = (struct sched_preemption){ .job_id = e->id };
        ARRAY_ROOM(ret->victims, ret->alloc, c.count);
        for (size_t k = 0; k < c.count; k++)
            ret->victims[ret->count++] = c.list[k]->id;
        on_job_leaving(s);
        preempt_claim(s, inv, e, now);
        found = 1;
    }
    free(c.list);
    return found;
}

void sched_withdraw_preemption(struct sched *s, const struct sched_preemption *p)
{
    for (size_t i = 0; i < p->count; i++) {
        struct entry *v = entries_get(&s->entries, p->victims[i]);
        preempt_mark_leaving(v, false);
        v->run->leaves_for = 0;
    }
    reservation_drop_of(s, s->claim);
    s->claim = NULL;
    on_job_leaving(s);
}
