/* The start of jobs in a booking. */
#include "daemon/bookings/internal.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/macros.h"
#include "core/job/job_time.h"
#include "core/sched/overtime/overtime.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/paused.h"
#include "daemon/reconfig/blockers.h"
#include "daemon/store/job_update.h"

#define REFUSALS_MAX 64 /* different jobs that are tried in vain in one cycle */

struct candidates {
    uint64_t *ids;
    size_t count;
    const struct job *refused[REFUSALS_MAX];
    size_t refused_count;
};

static void candidates_done(struct candidates *c)
{
    free(c->ids);
}

static bool awaits_place(const struct job *j)
{
    if (job_is_released(j))
        return j->state == JOB_RUNNING && !j->paused_by_owner;
    return j->state == JOB_PENDING && !j->blocked;
}

uint64_t *booked_jobs_list_pending(struct daemon *d, const struct booking *b, struct now now,
                                   size_t *ret_count)
{
    const struct job *j;
    uint64_t *ids = NULL;
    size_t count = 0, alloc = 0;
    for (size_t i = 0; (j = jobs_next(d, &i));)
        if (awaits_place(j) && booking_admits(b, &j->facts)) {
            ARRAY_ROOM(ids, alloc, count + 1);
            ids[count++] = j->id;
        }
    if (count > 1)
        sched_sort_by_priority(d->sched, gpus_cached_inventory(d), ids, count, now);
    *ret_count = count;
    return ids;
}

int64_t booked_job_longest_us(const struct job_attrs *job)
{
    if (!job_lacks_time(job))
        return 0;
    return job->limit_us ? job->limit_us : INT64_MAX;
}

static bool has_same_time(const struct job *a, const struct job *b)
{
    return a->limit_us == b->limit_us && a->nominal_us == b->nominal_us &&
           job_lacks_time(&a->facts) == job_lacks_time(&b->facts);
}

/* Names are interned. */
static bool has_same_limits(const struct job *a, const struct job *b)
{
    return a->uid == b->uid && a->account == b->account && a->qos == b->qos;
}

static bool has_same_resources(const struct job *a, const struct job *b)
{
    if (job_is_away(a) || job_is_away(b)) /* it needs its own GPU */
        return false;
    return a->mem_bytes == b->mem_bytes && a->cpu_milli == b->cpu_milli &&
           request_same(&a->request, &b->request);
}

static bool is_like_a_refused_job(const struct candidates *c, const struct job *j)
{
    for (size_t i = 0; i < c->refused_count; i++) {
        const struct job *r = c->refused[i];
        if (has_same_limits(r, j) && has_same_time(r, j) && has_same_resources(r, j))
            return true;
    }
    return false;
}

/* The job is queued again, because the limits on long jobs depend on its time limit. */
static bool set_limit(struct job *j, int64_t limit_us)
{
    struct daemon *d = j->daemon;
    struct err e = ERR_INIT;
    AUTO(text) struct text t = TEXT_INIT;
    if (!commit_begin_write(d))
        return false;
    text_add_limit(&t, limit_us);
    job_log(j, LOG_NOTE, "its time limit is cut to %s, so that it can start in its booking", t.buf);
    if (job_is_away(j))
        return job_set_limit(j, limit_us, NULL) == 0;
    job_dequeue(j);
    job_time_on_limit_set(&j->facts, limit_us, 0);
    job_enqueue(j);
    int r = store_set_attrs(d->store, &j->facts, j->notify_flags, j->why, &e);
    if (r < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
    return r == 0;
}

static bool place(struct daemon *d, const struct booking *b, const struct job_attrs *job,
                  struct now now, struct booked_start *ret)
{
    return !booking_is_suspended(d, b) &&
           sched_place_in_booking(d->sched, gpus_current_inventory(d), b, job->id,
                                  booked_job_longest_us(job), now, ret);
}

/* Returns false if the job needs this limit in its booking, and it cannot be stored. */
static bool adapt_limit(struct job *j, int64_t limit_us)
{
    if (limit_us && job_is_away(j)) /* it was placed for the rest of its time, and for its return */
        limit_us = MIN_OF(limit_us + job_spent_us(j), j->limit_us ? j->limit_us : INT64_MAX);
    if (limit_us == j->limit_us || job_lacks_time(&j->facts))
        return true;
    return set_limit(j, limit_us);
}

static bool try_job(struct booking *b, struct job *j, booked_start_fn *start, struct now now)
{
    struct daemon *d = j->daemon;
    struct booked_start s;
    if (!place(d, b, &j->facts, now, &s))
        return false;
    bool blocked = blockers_check_plan(d, &s.decision.plan);
    bool started = !blocked && adapt_limit(j, s.limit_us) && start(d, &s.decision, b->id);
    if (blocked) /* the next cycle plans around it */
        gpus_changed(d);
    if (started && booking_mark_used(b, &s.decision.place))
        bookings_changed(d);
    sched_decision_done(&s.decision);
    return started;
}

static size_t fill(struct daemon *d, struct booking *b, size_t most, booked_start_fn *start,
                   struct now now)
{
    AUTO(candidates) struct candidates c = {};
    size_t started = 0;
    (void)gpus_current_inventory(d);
    c.ids = booked_jobs_list_pending(d, b, now, &c.count);
    for (size_t i = 0; i < c.count && started < most && c.refused_count < REFUSALS_MAX; i++) {
        struct job *j = jobs_find(d, c.ids[i]);
        if (j->retry_delayed || is_like_a_refused_job(&c, j)) /* a probe may have just begun */
            continue;
        if (try_job(b, j, start, now))
            started++;
        else
            c.refused[c.refused_count++] = j;
    }
    return started;
}

size_t bookings_start_jobs(struct daemon *d, size_t most, booked_start_fn *start, struct now now)
{
    size_t started = 0;
    for (size_t i = 0; i < d->bookings->count && started < most; i++) {
        struct booking *b = &d->bookings->list[i];
        if (booking_is_active(b, now.wall_us) && !b->preparing && booked_has_space(d, b))
            started += fill(d, b, most - started, start, now);
    }
    return started;
}

static bool find_victims(struct daemon *d, const struct booking *b, booked_claimant_fn *may_claim,
                         struct now now, struct sched_preemption *ret)
{
    AUTO(candidates) struct candidates c = {};
    const struct inventory *inv = gpus_current_inventory(d);
    c.ids = booked_jobs_list_pending(d, b, now, &c.count);
    for (size_t i = 0; i < c.count && c.refused_count < REFUSALS_MAX; i++) {
        const struct job *j = jobs_find(d, c.ids[i]);
        if (is_like_a_refused_job(&c, j) || !may_claim(j, b->id))
            continue;
        if (sched_overtime_for_booking(d->sched, inv, b, j->id, booked_job_longest_us(&j->facts),
                                       now, ret))
            return ret->count; /* with none, the next job's turn comes when this one has started */
        c.refused[c.refused_count++] = j;
    }
    return false;
}

uint32_t bookings_find_victims(struct daemon *d, booked_claimant_fn *may_claim, struct now now,
                               struct sched_preemption *ret)
{
    for (size_t i = 0; i < d->bookings->count; i++) {
        const struct booking *b = &d->bookings->list[i];
        if (!booking_is_active(b, now.wall_us) || booking_is_suspended(d, b))
            continue;
        if (find_victims(d, b, may_claim, now, ret))
            return b->id;
    }
    return 0;
}

bool bookings_place_job(struct daemon *d, const struct job_attrs *job, struct now now,
                        struct booked_start *ret)
{
    for (size_t i = 0; i < d->bookings->count; i++)
        if (booking_admits(&d->bookings->list[i], job) &&
            place(d, &d->bookings->list[i], job, now, ret)) {
            ret->limit_us = job_lacks_time(job) ? job->limit_us : ret->limit_us;
            return true;
        }
    return false;
}

void bookings_adopt_jobs(struct daemon *d)
{
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        const struct job *j = jobs_active(d, i);
        if (!j->booking || j->state != JOB_RUNNING)
            continue;
        struct booking *b = bookings_find(d, j->booking);
        if (!b)
            log_line(LOG_WARN,
                     "job %" PRIu64 " runs in booking %u, which the restored database does not "
                     "have; the job continues until its time limit",
                     j->id, j->booking);
        else if (booking_is_active(b, clock_now().wall_us) &&
                 booking_mark_used(b, &j->attempt->place))
            bookings_changed(d);
    }
}
