/* Job eligibility: holds, begin times, deadlines, dependencies and array throttling. */
#include "daemon/jobs/internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "core/job/job_time.h"
#include "daemon/events/changes.h"
#include "base/log.h"
#include "daemon/jobs/dependencies.h"
#include "daemon/store/job_dependencies.h"

static void waits_free(struct eligibility *w)
{
    depend_list_done(&w->depend);
    job_array_done(&w->array);
    free(w->never);
    free(w->peers);
    free(w);
}

void eligibility_done(struct daemon *d)
{
    struct eligibility *w;
    for (size_t i = 0; (w = map_next(&d->jobs->waits, &i));)
        waits_free(w);
    map_done(&d->jobs->waits);
    map_done(&d->jobs->awaited);
    dependency_counts_forget_all(d);
    free(take_ptr(d->jobs->stale));
    d->jobs->stale_count = d->jobs->stale_alloc = 0;
    d->jobs->next_wall_us = INT64_MAX;
}

void eligibility_invalidate(struct daemon *d, struct eligibility *w)
{
    if (w->stale)
        return;
    w->stale = true;
    ARRAY_ROOM(d->jobs->stale, d->jobs->stale_alloc, d->jobs->stale_count + 1);
    d->jobs->stale[d->jobs->stale_count++] = w->id;
}

int eligibility_add(struct daemon *d, const struct dependency_row *row, struct err *e)
{
    struct eligibility *w = mem_new(sizeof *w);
    int r = 0;
    w->id = row->id;
    w->keep_invalid = row->keep_invalid;
    if (row->array[0])
        r = job_array_parse(row->array, &w->array, e);
    if (r == 0 && row->depend[0])
        r = depend_parse(row->depend, &w->depend, e);
    if (r < 0) {
        waits_free(w);
        return err_wrap(e, -EILSEQ, "invalid dependency or array of job %" PRIu64, row->id);
    }
    map_put(&d->jobs->waits, w->id, w);
    eligibility_invalidate(d, w);
    return 0;
}

struct loader {
    struct daemon *daemon;
    struct err *e;
};

static int load_one(const struct dependency_row *row, void *arg)
{
    const struct loader *l = arg;
    return eligibility_add(l->daemon, row, l->e);
}

int eligibility_load(struct daemon *d, struct err *e)
{
    return store_each_dependency(d->store, load_one, &(struct loader){ d, e }, e);
}

/* ---- one job ---- */

int64_t eligibility_last_start(const struct job *j)
{
    if (!j->deadline_wall_us)
        return INT64_MAX;
    return j->deadline_wall_us - (j->moving && !j->attempt ? 0 : job_nominal_us(&j->facts));
}

bool eligibility_misses_deadline(const struct job *j, const struct sched_explanation *x,
                                 struct now now, struct reason *ret)
{
    int64_t start = reason_timestamp(x->expected_boot_us, now);
    if (!start || start <= eligibility_last_start(j))
        return false;
    ret->count = 0;
    reason_add(ret, &(struct reason_clause){ .code = REASON_DEADLINE,
                                             .from_wall_us = start,
                                             .until_wall_us = j->deadline_wall_us,
                                             .length_us = job_nominal_us(&j->facts) });
    return true;
}

int64_t eligibility_next_time_event(const struct job *j, int64_t now_wall_us)
{
    int64_t last = eligibility_last_start(j);
    if (j->state != JOB_PENDING)
        return INT64_MAX;
    if (j->retry_wall_us && j->retry_wall_us < last)
        last = j->retry_wall_us;
    return j->begin_wall_us > now_wall_us && j->begin_wall_us < last ? j->begin_wall_us : last;
}

bool eligibility_lacks_slot(const struct job *j)
{
    return j->waits && j->waits->array.running_max && !j->slot;
}

bool eligibility_has_dependency(const struct job *j)
{
    bool is_started_task = j->array_id && j->has_run;
    return j->state == JOB_PENDING && j->waits && !is_started_task;
}

bool eligibility_awaits_common_dependency(const struct job *j)
{
    const struct eligibility *w = j->waits;
    return eligibility_has_dependency(j) &&
           w->depend.count > depend_list_count(&w->depend, DEPEND_AFTERCORR);
}

static bool awaits_own_terms(const struct job *j, struct now now)
{
    return j->begin_wall_us > now.wall_us || eligibility_awaits_common_dependency(j);
}

/* All conditions except the array's throttle. */
static bool is_deferred(const struct job *j, struct now now)
{
    if (job_is_set_aside(j) || awaits_own_terms(j, now))
        return true;
    return j->tenant || hook_lacks_slot(j);
}

static void record_eligible(struct job *j, struct now now)
{
    struct err e = ERR_INIT;
    j->eligible_wall_us = now.wall_us;
    if (commit_begin_write(j->daemon) && store_set_why(j->daemon->store, &j->facts, j->why, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
}

void eligibility_apply(struct job *j)
{
    struct daemon *d = j->daemon;
    if (j->state != JOB_PENDING)
        return;
    struct now now = clock_now();
    bool blocked = is_deferred(j, now) || eligibility_lacks_slot(j);
    if (blocked && !j->blocked)
        j->eligible_wall_us = 0;
    else if (!blocked && j->blocked && !j->eligible_wall_us)
        record_eligible(j, now);
    if (blocked)
        sched_hold(d->sched, j->id, INT64_MAX);
    else if (j->blocked)
        sched_release(d->sched, j->id);
    if (blocked != j->blocked) /* the queue gained a job, or a reservation was released */
        d->schedule = true;
    events_mark_changed(d, TOPIC_JOBS);
    j->blocked = blocked;
}

void eligibility_schedule_times(const struct job *j)
{
    struct daemon *d = j->daemon;
    int64_t moment = eligibility_next_time_event(j, clock_now().wall_us);
    if (moment < d->jobs->next_wall_us)
        d->jobs->next_wall_us = moment;
}

void eligibility_add_job(struct job *j, uint64_t array_id)
{
    struct daemon *d = j->daemon;
    j->waits = map_get(&d->jobs->waits, array_id ? array_id : j->id);
    if (!array_id || array_id == j->id) /* an array is stored as a whole */
        dependency_counts_forget(d, j->id);
    eligibility_schedule_times(j);
    corresponding_add_job(j);
    if (j->waits) {
        j->waits->jobs++;
        j->waits->reordered |= j->next_wall_us != 0;
        if ((j->state != JOB_PENDING || j->moving) && j->waits->array.running_max) {
            j->slot = true;
            j->waits->slots++;
        }
    }
    int64_t stored_us = j->eligible_wall_us;
    eligibility_apply(j);
    /* Array slots are handed out anew after a restart, and a begin time may have passed. */
    if (!is_deferred(j, clock_now()))
        j->eligible_wall_us = stored_us;
    if (!j->blocked && j->begin_wall_us > job_eligible_wall_us(&j->facts))
        j->eligible_wall_us = j->begin_wall_us;
}

void eligibility_remove_job(struct job *j)
{
    struct eligibility *w = j->waits;
    struct jobs *jobs = j->daemon->jobs;
    j->waits = NULL;
    if (!w || w->id != j->id)                    /* an array keeps the ID of its first task */
        (void)map_remove(&jobs->awaited, j->id); /* it may be absent */
    if (w && --w->jobs == 0) {
        (void)map_remove(&jobs->awaited, w->id); /* likewise */
        (void)map_remove(&jobs->waits, w->id);   /* known to exist */
        waits_free(w);
    }
}

uint32_t eligibility_position(const struct job *j)
{
    return j->array_id ? (uint32_t)job_array_position(&j->waits->array, j->array_index) : 0;
}

static void drop_slot(struct job *j)
{
    struct job *next = j->hook_slot ? hook_pass_slot(j) : NULL;
    j->hook_slot = false;
    if (next)
        eligibility_apply(next);
    if (!j->slot)
        return;
    j->slot = false;
    j->waits->slots--;
    eligibility_invalidate(j->daemon, j->waits);
}

void eligibility_on_hold_change(struct job *j)
{
    if (job_is_set_aside(j) && j->state == JOB_PENDING) /* an ending job still counts as running */
        drop_slot(j);
    hook_request_slot(j);
    if (eligibility_lacks_slot(j) && eligibility_position(j) < j->waits->next)
        j->waits->next = eligibility_position(j);
    if (j->waits) {
        j->waits->reordered |= j->next_wall_us != 0;
        eligibility_invalidate(j->daemon, j->waits);
    }
    eligibility_apply(j);
}

/* ---- dependent jobs ---- */

struct job *eligibility_task_at(const struct daemon *d, const struct eligibility *w, size_t at)
{
    struct job *j = jobs_find(d, eligibility_task_id(w, at));
    return j && !job_state_ended(j->state) ? j : NULL;
}

/* The state of an array's tasks. Evaluating a dependency on the array reads every task's row. */
struct array_progress {
    bool live;     /* a task has not ended */
    bool unplaced; /* a task has never had an attempt */
};

/* Tasks start in order, so the last one usually decides. */
static struct array_progress progress_of(const struct job *j)
{
    struct array_progress p = {};
    for (size_t i = j->waits ? j->waits->array.count : 0; i > 0 && !p.unplaced; i--) {
        const struct job *task = eligibility_task_at(j->daemon, j->waits, i - 1);
        p.live = p.live || task;
        p.unplaced = task && !task->attempts;
    }
    return p;
}

static bool may_stand_in(const struct job *j, const struct depend *item)
{
    if (item->rerun_id == j->id)
        return true;
    return item->kind == DEPEND_AFTERCORR && j->copy_of;
}

/* Can the start or end of `j` change the result of `item`? */
static bool affects(const struct job *j, struct array_progress array, const struct depend *item,
                    const struct eligibility *w)
{
    if (item->kind != DEPEND_AFTER && !job_state_ended(j->state))
        return false;
    if (item->kind == DEPEND_SINGLETON)
        return w->blocker == j->id;
    if (may_stand_in(j, item))
        return true;
    if (item->id != j->array_id)
        return item->id == j->id;
    if (item->index >= 0)
        return item->index == j->array_index;
    if (item->kind == DEPEND_AFTER)
        return !array.unplaced;
    if (item->kind == DEPEND_AFTERCORR)
        return true;
    return !array.live || (item->kind == DEPEND_AFTEROK && j->state != JOB_COMPLETED);
}

static void invalidate_dependents(const struct job *j)
{
    struct daemon *d = j->daemon;
    struct array_progress array = progress_of(j);
    struct eligibility *w;
    for (size_t i = 0; (w = map_next(&d->jobs->waits, &i));)
        for (size_t k = 0; k < w->depend.count && !w->stale; k++)
            if (affects(j, array, &w->depend.items[k], w))
                eligibility_invalidate(d, w);
}

void eligibility_on_state_change(struct job *j)
{
    const struct map *awaited = &j->daemon->jobs->awaited;
    if (map_get(awaited, j->id) || map_get(awaited, j->array_id))
        invalidate_dependents(j);
    if (!job_state_ended(j->state))
        return;
    drop_slot(j);
    if (j->request.auto_mem && j->waits) /* another task may have to be measured */
        eligibility_invalidate(j->daemon, j->waits);
}

void dependencies_on_rerun(struct daemon *d)
{
    struct eligibility *w;
    for (size_t i = 0; (w = map_next(&d->jobs->waits, &i));) {
        if (!w->keep_invalid)
            continue;
        free(take_ptr(w->never));
        free(take_ptr(w->peers));
        eligibility_invalidate(d, w);
    }
}

/* ---- the slots of a throttled array ---- */

static void give_slot(struct job *j)
{
    j->slot = true;
    j->waits->slots++;
    eligibility_apply(j);
}

static bool was_put_ahead(const struct job *a, const struct job *b)
{
    return a->next_of_all != b->next_of_all ? a->next_of_all : a->next_wall_us > b->next_wall_us;
}

/* `j` is NULL for a task that has ended. */
static bool wants_slot(const struct job *j)
{
    return j && !j->slot && !job_is_set_aside(j);
}

/* Returns the first task that waits for a slot, or NULL if that follows from the indices alone. */
static struct job *find_reordered(const struct daemon *d, const struct eligibility *w)
{
    struct job *first = NULL;
    bool differ = false;
    for (size_t i = 0; i < w->array.count; i++) {
        struct job *j = eligibility_task_at(d, w, i);
        if (!wants_slot(j))
            continue;
        differ = differ || (first && j->next_wall_us != first->next_wall_us);
        if (!first || was_put_ahead(j, first))
            first = j;
    }
    return differ ? first : NULL;
}

void eligibility_take_slot(struct job *j)
{
    struct eligibility *w = j->waits;
    for (size_t i = eligibility_lacks_slot(j) && !job_is_set_aside(j) ? w->array.count : 0;
         i-- > 0;) {
        struct job *other = eligibility_task_at(j->daemon, w, i);
        if (!other || !other->slot || other->state != JOB_PENDING || !was_put_ahead(j, other))
            continue;
        give_slot(j); /* first, so that it can inherit the other's reservation */
        drop_slot(other);
        w->next = eligibility_position(other) < w->next ? eligibility_position(other) : w->next;
        eligibility_apply(other);
        return;
    }
}

void eligibility_fill_slots(struct daemon *d, struct eligibility *w, struct job *early)
{
    while (w->reordered && w->slots < w->array.running_max) {
        struct job *j = find_reordered(d, w);
        w->reordered = j != NULL;
        if (j)
            give_slot(j);
    }
    if (wants_slot(early) && w->slots < w->array.running_max)
        give_slot(early);
    for (; w->next < w->array.count && w->slots < w->array.running_max; w->next++) {
        struct job *j = eligibility_task_at(d, w, w->next);
        if (wants_slot(j))
            give_slot(j);
    }
}

/* ---- time ---- */

int64_t eligibility_time_limit(const struct job *j, int64_t limit_us, int64_t now_wall_us)
{
    int64_t left = j->deadline_wall_us - now_wall_us;
    if (!j->deadline_wall_us || (limit_us && limit_us <= left))
        return limit_us;
    return left > CLOCK_SECOND ? left : CLOCK_SECOND;
}
