#include "core/sched/sched.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "core/job/charge.h"
#include "core/sched/long_jobs.h"
#include "core/sched/state.h"

struct sched *sched_new(const struct sched_policy *policy)
{
    struct sched *s = mem_new(sizeof *s);
    s->policy = *policy;
    s->crossing_us = INT64_MAX;
    fence_init(&s->fence, SCOPE_SERVER, NULL);
    keep_init(s);
    long_jobs_init(s);
    (void)class_get(s, QOS_DEFAULT); /* the first */
    return s;
}

static void run_free(struct run *r)
{
    place_done(&r->place);
    free(r);
}

void sched_free(struct sched *s)
{
    if (!s)
        return;
    for (struct entry *e = s->runs; e; e = e->right)
        run_free(e->run);
    for (size_t i = 0; i < s->leaf_count; i++)
        leaf_free(s->leaves[i]);
    for (size_t i = 0; i < s->account_count; i++)
        account_free(s->accounts[i]);
    for (size_t i = 0; i < s->class_count; i++)
        class_free(s->classes[i]);
    fence_done(&s->fence);
    fence_done(&s->keep);
    fence_done(&s->long_jobs);
    fence_done(&s->multiday_jobs);
    for (struct question *q = s->questions, *next; q; q = next) {
        next = q->next;
        pile_done(&q->waiting);
        free(q);
    }
    entries_done(&s->entries);
    pile_done(&s->held);
    map_done(&s->accounts_by_name);
    map_done(&s->questions_by_hash);
    map_done(&s->refused);
    map_done(&s->speakers);
    free(s->accounts);
    free(s->leaves);
    free(s->classes);
    free(s->tree);
    free(s->line);
    foresee_forget(s);
    bookings_done(&s->bookings);
    free(s->reservation.cards);
    free(s->reservation.ordinals);
    free(s->bans);
    free(s->planned);
    node_done(&s->node);
    free(s);
}

void sched_set_policy(struct sched *s, const struct sched_policy *policy, struct now now)
{
    for (size_t i = 0; i < s->leaf_count; i++)
        leaf_settle(s, s->leaves[i], now.boot_us); /* the past, by the old half-life */
    struct sched_policy old = s->policy;
    s->policy = *policy;
    s->policy.keep_ppm = old.keep_ppm; /* shapes know whether it concerns them */
    s->policy.keep_for_us = old.keep_for_us;
    s->policy.long_jobs = old.long_jobs;
    s->policy.node = old.node; /* questions know what is counted of them */
}

/* ---- held ones --------------------------------------------------------------- */

static void held_put(struct sched *s, struct entry *e, int64_t until_us)
{
    e->state = ENTRY_HELD;
    e->held_until_us = until_us;
    e->slot = 0;
    pile_put(&s->held, until_us, e, &e->slot);
}

static void held_take(struct sched *s, struct entry *e)
{
    pile_take(&s->held, &e->slot);
}

/* Out of wherever it is pending. */
static void take_pending(struct sched *s, struct entry *e)
{
    if (s->reservation.entry == e) {
        reserve_clear(s);
        s->bookings.dropped = true; /* who has a booking may start on what is left of its cards */
    }
    booking_drop_of(s, e);
    lend_changed(s);
    booking_forget(s, e);
    if (s->claim == e)
        s->claim = NULL;
    if (e->state == ENTRY_HELD)
        held_take(s, e);
    else
        shape_take(e);
}

/* ---- jobs ------------------------------------------------------------------ */

static void put_in_line(struct sched *s, struct entry *e)
{
    shape_overtake(s, e);
    shape_put(e);
    line_changed(s);
}

/* ---- running ones ---------------------------------------------------------- */

static void run_put(struct sched *s, struct entry *e, struct run *r)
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

static double attained(const struct entry *e, int64_t now_us)
{
    if (e->state != ENTRY_RUNNING || now_us <= e->run->since_us)
        return e->attained_card_us;
    return e->attained_card_us +
           (double)e->run->held_ppm / PPM * (double)(now_us - e->run->since_us);
}

double sched_attained(const struct sched *s, uint64_t id, int64_t now_us)
{
    const struct entry *e = entries_get(&s->entries, id);
    return e ? attained(e, now_us) : 0;
}

static uint16_t level_of(const struct sched *s, const struct entry *e)
{
    uint16_t level = 0;
    if (e->shape->leaf->account->inside == BRANCH_LAS)
        while (level < s->policy.las_count &&
               e->attained_card_us >= (double)s->policy.las_us[level])
            level++;
    return level;
}

void sched_add(struct sched *s, const struct sched_job *job)
{
    assert(job->id && !entries_get(&s->entries, job->id));
    struct account *a = account_get(s, job->account);
    struct leaf *l = leaf_get(s, a, job->uid, job->user);
    struct entry *e = entries_add(&s->entries, job->id);
    e->order = job->order ? job->order : job->id;
    e->limit_us = job->limit_us > 0 ? job->limit_us : INT64_MAX;
    e->submit_us = job->submit_us;
    e->attained_card_us = job->attained_card_us;
    e->shape = shape_get(s, l, job);
    e->shape->jobs++;
    e->level = level_of(s, e);
    meters_submitted(e->shape, job->submit_us);
    meters_wait(e->shape, 1);
    l->pending++;
    s->pending++;
    put_in_line(s, e);
}

static void forget(struct sched *s, struct entry *e)
{
    shape_drop(s, e->shape);
    entries_drop(&s->entries, e);
}

static void stop_running(struct sched *s, struct entry *e, int64_t at_us)
{
    struct leaf *l = e->shape->leaf;
    int64_t since_us = e->run->since_us;
    leaf_settle(s, l, at_us);
    leaf_give_back(s, l, e->run->share_ppm, at_us > since_us ? at_us : since_us);
    booking_fresh(s, &e->run->place, entry_ends_us(e));
    e->attained_card_us = attained(e, at_us);
    preempt_ended(s, e);
    meters_give(e->shape, &e->run->place);
    node_ended(s, e);
    l->running_ppm -= e->run->share_ppm;
    l->running--;
    s->running--;
    run_take(s, e);
    line_changed(s);
}

static void leave_pending(struct sched *s, struct entry *e)
{
    take_pending(s, e);
    meters_wait(e->shape, -1);
    e->shape->leaf->pending--;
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

void sched_release(struct sched *s, uint64_t id)
{
    struct entry *e = entries_get(&s->entries, id);
    if (!e || e->state != ENTRY_HELD)
        return;
    held_take(s, e);
    put_in_line(s, e);
}

void sched_start(struct sched *s, uint64_t id, const struct place *place, uint64_t share_ppm,
                 int64_t since_us)
{
    struct entry *e = entries_get(&s->entries, id);
    assert(e && e->state != ENTRY_RUNNING);
    struct leaf *l = e->shape->leaf;
    struct run *r = mem_new(sizeof *r);
    booking_started(s, e, place);
    leave_pending(s, e);
    leaf_settle(s, l, since_us);
    if (place)
        place_copy(place, &r->place);
    r->held_ppm = place ? charge_dominant_ppm(place) : share_ppm;
    r->share_ppm = (uint64_t)((double)share_ppm * e->shape->class->charge + 0.5);
    r->since_us = since_us;
    run_put(s, e, r);
    node_started(s, e);
    meters_take(e->shape, &r->place);
    l->running_ppm += r->share_ppm;
    l->held_ppm += r->held_ppm;
    preempt_started(s, e);
    l->running++;
    s->running++;
    line_changed(s);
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
    meters_wait(e->shape, 1);
    e->shape->leaf->pending++;
    s->pending++;
    put_in_line(s, e);
}

void sched_set_limit(struct sched *s, uint64_t id, int64_t limit_us)
{
    struct entry *e = entries_get(&s->entries, id);
    if (!e || e->state != ENTRY_RUNNING)
        return;
    e->limit_us = limit_us > 0 ? limit_us : INT64_MAX;
    s->node.stale = true;
    line_changed(s);
}

size_t sched_pending(const struct sched *s)
{
    return s->pending;
}

size_t sched_running(const struct sched *s)
{
    return s->running;
}

/* ---- handing in ------------------------------------------------------------ */

static int refuse(const struct excess *x, int64_t frees_us, struct now now, struct reason *ret_why)
{
    struct clause c = excess_clause(x);
    c.code = REASON_OVER_LIMIT;
    c.from_wall_us = reason_moment(frees_us, now);
    if (ret_why) {
        ret_why->count = 0;
        reason_add(ret_why, &c);
    }
    return -EDQUOT;
}

int sched_admit(struct sched *s, const struct inventory *inv, const struct sched_job *job,
                struct now now, struct reason *ret_why)
{
    struct question q = { .request = job->request };
    struct shape sh = { .question = &q };
    struct account *a = map_get_name(&s->accounts_by_name, job->account);
    struct class *c = class_find(s, job->qos && *job->qos ? job->qos : QOS_DEFAULT);
    auto_free struct meter **meters = meters_find(s, a, c, job, &sh.meter_count);
    int64_t frees_us = INT64_MAX;
    sh.meters = meters;
    node_look(s, inv);
    int r = sched_node_check(s, job, ret_why);
    if (r < 0)
        return r;
    question_look(s, inv, &q);
    keep_look(s, inv, true);
    struct excess x =
        meters_refuse(&sh, job->limit_us, job->tasks ? job->tasks : 1, now.boot_us, &frees_us);
    if (!x.meter)
        x = meters_never(&sh);
    return x.meter ? refuse(&x, frees_us, now, ret_why) : 0;
}

size_t sched_bytes(const struct sched *s)
{
    size_t bytes = sizeof *s + entries_bytes(&s->entries) + s->running * sizeof(struct run);
    for (size_t i = 0; i < s->account_count; i++)
        bytes += sizeof(struct account) + strlen(s->accounts[i]->name) + 1;
    for (size_t i = 0; i < s->leaf_count; i++) {
        bytes += sizeof(struct leaf);
        for (const struct shape *sh = s->leaves[i]->shapes; sh; sh = sh->next)
            bytes += sizeof *sh + sh->meter_count * sizeof(struct meter *);
    }
    for (const struct question *q = s->questions; q; q = q->next)
        bytes += sizeof *q + q->waiting.alloc * sizeof *q->waiting.items;
    bytes += s->questions_by_hash.alloc * sizeof *s->questions_by_hash.entries;
    bytes += s->tree_alloc * sizeof *s->tree + s->line_alloc * sizeof *s->line;
    bytes += s->held.alloc * sizeof *s->held.items + s->node.end_alloc * sizeof *s->node.ends;
    return bytes + s->accounts_by_name.alloc * sizeof *s->accounts_by_name.entries;
}
