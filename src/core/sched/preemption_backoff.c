#include "core/sched/preemption_backoff.h"

#include <stdlib.h>

#include "base/macros.h"
#include "base/parse/json_table.h"
#include "core/plan/predict_inventory.h"
#include "core/sched/internal.h"

struct record {
    uint64_t job_id;
    int64_t preempted_us;   /* the last time */
    uint32_t last_tier;     /* of that preemptor */
    bool repeated;          /* it followed another preemption closely; the rest applies only then */
    uint32_t tier;          /* it is protected from this tier and lower ones */
    int64_t quiet_until_us; /* the end of its wait, unless another such job starts or ends */
    int64_t restarted_us;   /* 0: not yet */
};

void preemption_records_done(struct preemption_records *records)
{
    struct record *r;
    for (size_t i = 0; (r = map_next(&records->by_job, &i));)
        free(r);
    map_done(&records->by_job);
}

static struct record *record_of(const struct sched *s, uint64_t id)
{
    return map_get(&s->preemptions.by_job, id);
}

static bool awaits_restart(const struct record *r)
{
    return r && r->repeated && !r->restarted_us;
}

static int64_t protection_end_us(const struct record *r)
{
    return r && r->restarted_us ? r->restarted_us + PREEMPTION_PROTECTED_US : 0;
}

void sched_record_preemption(struct sched *s, const struct sched_preemption *p, int64_t now_us)
{
    const struct entry *preemptor = entries_get(&s->entries, p->job_id);
    uint32_t tier = preemptor->group->tier;
    for (size_t i = 0; i < p->count; i++) {
        struct record *r = record_of(s, p->victims[i]);
        bool waits = preempt_is_rival(s, preemptor, entries_get(&s->entries, p->victims[i]));
        const struct record next = {
            .job_id = p->victims[i],
            .preempted_us = now_us,
            .last_tier = tier,
            .repeated = r && now_us - r->preempted_us <= PREEMPTION_REPEAT_US,
            .tier = r ? MIN_OF(tier, r->last_tier) : tier,
            .quiet_until_us = waits ? now_us + PREEMPTION_QUIET_US : now_us,
        };
        if (!r)
            r = mem_new(sizeof *r);
        *r = next;
        map_put(&s->preemptions.by_job, r->job_id, r);
    }
    s->preemptions.serial++;
}

static bool is_obsolete(const struct sched *s, const struct record *r, int64_t now_us)
{
    if (!entries_get(&s->entries, r->job_id))
        return true;
    bool is_recent = now_us - r->preempted_us <= PREEMPTION_REPEAT_US;
    return !is_recent && !awaits_restart(r) && protection_end_us(r) <= now_us;
}

void backoff_advance(struct sched *s, int64_t now_us)
{
    auto_free uint64_t *obsolete = NULL;
    size_t count = 0, alloc = 0;
    const struct record *r;
    s->preemptions.now_us = now_us;
    for (size_t i = 0; (r = map_next(&s->preemptions.by_job, &i));)
        if (is_obsolete(s, r, now_us)) {
            ARRAY_ROOM(obsolete, alloc, count + 1);
            obsolete[count++] = r->job_id;
        }
    for (size_t i = 0; i < count; i++)
        free(map_remove(&s->preemptions.by_job, obsolete[i]));
    s->preemptions.serial += count;
}

/* ---- the wait ---- */

static int64_t longest_wait_us(const struct record *r)
{
    return r->preempted_us + PREEMPTION_WAIT_MAX_US;
}

int64_t backoff_until_us(const struct sched *s, const struct entry *e)
{
    const struct record *r = record_of(s, e->id);
    if (!awaits_restart(r) || e->has_deadline)
        return 0;
    int64_t until_us = MIN_OF(r->quiet_until_us, longest_wait_us(r));
    return until_us > s->preemptions.now_us ? until_us : 0;
}

static void set_wait(struct sched *s, struct record *r, const struct entry *e, int64_t until_us)
{
    r->quiet_until_us = until_us;
    s->preemptions.serial++;
    bool begins_wait = e->state == ENTRY_PENDING && e != s->claim && backoff_until_us(s, e);
    if (!begins_wait && !e->backs_off)
        return;
    sched_hold(s, e->id, INT64_MAX);
    sched_release(s, e->id); /* into the wait that is left */
}

static bool needs_gpu(const struct entry *e)
{
    return e->group->query->request.kind != REQUEST_NOTHING;
}

static bool competes_with(const struct entry *other, const struct entry *e)
{
    return other != e && !other->notifies && (needs_gpu(other) || !needs_gpu(e));
}

static void extend_waits(struct sched *s, const struct entry *other, int64_t at_us)
{
    int64_t until_us = at_us + PREEMPTION_QUIET_US;
    struct record *r;
    for (size_t i = 0; (r = map_next(&s->preemptions.by_job, &i));) {
        if (!awaits_restart(r) || until_us <= r->quiet_until_us || at_us >= longest_wait_us(r))
            continue;
        const struct entry *e = entries_get(&s->entries, r->job_id);
        if (e && competes_with(other, e) && preempt_is_rival(s, other, e))
            set_wait(s, r, e, until_us);
    }
}

void backoff_on_start(struct sched *s, const struct entry *e)
{
    struct record *r = record_of(s, e->id);
    /* After a restart of divvyd, this may still be the attempt that is being stopped. */
    if (awaits_restart(r) && e->run->since_us >= r->preempted_us) {
        r->restarted_us = e->run->since_us;
        s->preemptions.serial++;
    }
    extend_waits(s, e, e->run->since_us);
}

void backoff_on_end(struct sched *s, const struct entry *e, int64_t at_us)
{
    extend_waits(s, e, at_us);
}

static bool would_outlast(const struct sched *s, const struct entry *starting,
                          const struct entry *e)
{
    if (!e || !e->backs_off || starting->limit_us <= e->held_until_us - s->preemptions.now_us)
        return false;
    return competes_with(starting, e) && !preempt_is_rival(s, starting, e);
}

static void occupy(struct inventory *inv, const struct sched_decision *d)
{
    const struct holder holder = { .kind = HOLDER_JOB, .job_id = d->job_id };
    (void)simulate_job_start(inv, &d->place, &d->plan, &holder); /* counts changed slices */
}

/* Sets GPUs aside for the job, if there are any. */
static bool finds_gpus(struct inventory *inv, const struct entry *e)
{
    struct sched_decision d = { .job_id = e->id };
    const struct request *r = &e->group->query->request;
    if (!needs_gpu(e) ||
        place_request(inv, r, &(struct place_rules){}, &d.place, &d.plan, NULL) != PLACE_NOW)
        return false;
    occupy(inv, &d);
    sched_decision_done(&d);
    return true;
}

bool backoff_end_before(struct sched *s, const struct inventory *inv,
                        const struct sched_decision *d)
{
    const struct entry *starting = entries_get(&s->entries, d->job_id);
    AUTO(inventory) struct inventory after = {};
    struct record *r;
    bool any = false;
    if (starting == s->claim || starting->parked)
        return false;
    for (size_t i = 0; (r = map_next(&s->preemptions.by_job, &i));) {
        const struct entry *e = awaits_restart(r) ? entries_get(&s->entries, r->job_id) : NULL;
        if (!would_outlast(s, starting, e))
            continue;
        if (!after.gpu_count) {
            simulate_copy_inventory(inv, &after);
            occupy(&after, d);
        }
        if (finds_gpus(&after, e))
            continue;
        set_wait(s, r, e, s->preemptions.now_us);
        any = true;
    }
    return any;
}

void backoff_explain(const struct sched *s, const struct entry *e, struct now now,
                     struct sched_explanation *x)
{
    x->why = WHY_HELD;
    x->held_until_us = e->held_until_us;
    REASON_ADD(&x->reason, REASON_PREEMPTED_TWICE,
               .from_wall_us = reason_timestamp(e->held_until_us, now),
               .until_wall_us = reason_timestamp(longest_wait_us(record_of(s, e->id)), now));
}

/* ---- the protection ---- */

int64_t backoff_protected_until_us(const struct sched *s, const struct entry *v,
                                   const struct entry *e)
{
    const struct record *r = record_of(s, v->id);
    if (protection_end_us(r) <= s->preemptions.now_us)
        return 0;
    return e->group->tier > r->tier || e->group->query->replica ? 0 : protection_end_us(r);
}

int64_t backoff_wake_us(const struct sched *s)
{
    int64_t wake_us = INT64_MAX;
    const struct record *r;
    for (size_t i = 0; s->pending && (r = map_next(&s->preemptions.by_job, &i));)
        if (protection_end_us(r) > s->preemptions.now_us)
            wake_us = MIN_OF(wake_us, protection_end_us(r));
    return wake_us;
}

/* The protected candidate that loses its protection next after `after_us`, or NULL. */
static const struct entry *next_unprotected(struct sched *s, const struct entry *e,
                                            int64_t after_us, int64_t *ret_until_us)
{
    const struct entry *next = NULL;
    for (const struct entry *v = s->runs; v; v = v->right) {
        int64_t until_us = backoff_protected_until_us(s, v, e);
        if (until_us <= after_us || (next && until_us >= *ret_until_us))
            continue;
        if (preempt_is_allowed(s, e, v)) {
            next = v;
            *ret_until_us = until_us;
        }
    }
    return next;
}

void backoff_explain_protection(struct sched *s, const struct inventory *inv, const struct entry *e,
                                struct now now, struct reason *r)
{
    int64_t until_us = 0;
    if (!s->preemptions.by_job.count || e->doubtful)
        return;
    const struct entry *v = next_unprotected(s, e, 0, &until_us);
    if (!v || preempt_suffices_by(s, inv, e, 0, now))
        return;
    while (v && !preempt_suffices_by(s, inv, e, until_us, now))
        v = next_unprotected(s, e, until_us, &until_us);
    if (v)
        REASON_ADD(r, REASON_PROTECTED, .job = v->id,
                   .until_wall_us = reason_timestamp(until_us, now));
}

/* ---- the stored form ---- */

#define RECORD(member) JSON_AT(struct record, member)

static const struct json_row record_rows[] = {
    { "job", RECORD(job_id), JSON_REQUIRED, .max = FIELD_WALL_MAX_US },
    { "preempted_us", RECORD(preempted_us), JSON_TIME },
    { "last_tier", RECORD(last_tier) },
    { "repeated", RECORD(repeated) },
    { "tier", RECORD(tier) },
    { "quiet_until_us", RECORD(quiet_until_us), JSON_TIME },
    { "restarted_us", RECORD(restarted_us), JSON_TIME },
    { NULL },
};

uint64_t sched_preemptions_serial(const struct sched *s)
{
    return s->preemptions.serial;
}

json_t *sched_save_preemptions(const struct sched *s)
{
    json_t *list = json_array();
    const struct record *r;
    for (size_t i = 0; (r = map_next(&s->preemptions.by_job, &i));)
        json_array_append_new(list, json_table_write(record_rows, r));
    return list;
}

void sched_restore_preemptions(struct sched *s, json_t *list, int64_t now_us)
{
    s->preemptions.now_us = now_us;
    for (size_t i = 0; i < json_array_size(list); i++) {
        struct record r = {};
        json_t *item = json_array_get(list, i);
        if (json_table_read(record_rows, item, "preemption", FIELDS_LENIENT, &r, NULL) < 0)
            continue;
        if (!record_of(s, r.job_id))
            map_put(&s->preemptions.by_job, r.job_id, mem_dup(&r, sizeof r));
    }
}
