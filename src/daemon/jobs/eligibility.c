/* Job eligibility: holds, begin times, deadlines, dependencies and array throttling. */
#include "daemon/jobs/internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/events/changes.h"
#include "base/log.h"
#include "daemon/jobs/dependencies.h"
#include "daemon/jobs/unknown_result.h"
#include "daemon/jobs/start_retries.h"
#include "daemon/store/job_dependencies.h"

#define TERMS_REPORTED_MAX 4
#define CHECKS_PER_ITERATION 256 /* each queries the database; serve clients in between */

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

/* Latest start that still meets the job's deadline; INT64_MAX if it has none. */
static int64_t last_start(const struct job *j)
{
    return j->deadline_wall_us ? j->deadline_wall_us - job_nominal_us(&j->facts) : INT64_MAX;
}

bool eligibility_misses_deadline(const struct job *j, const struct sched_explanation *x,
                                 struct now now, struct reason *ret)
{
    int64_t start = reason_timestamp(x->expected_boot_us, now);
    if (!start || start <= last_start(j))
        return false;
    ret->count = 0;
    reason_add(ret, &(struct reason_clause){ .code = REASON_DEADLINE,
                                             .from_wall_us = start,
                                             .until_wall_us = j->deadline_wall_us,
                                             .length_us = job_nominal_us(&j->facts) });
    return true;
}

/* The job's next begin time or deadline; INT64_MAX if none. */
static int64_t next_time_event(const struct job *j, int64_t now_wall_us)
{
    int64_t last = last_start(j);
    if (j->state != JOB_PENDING)
        return INT64_MAX;
    return j->begin_wall_us > now_wall_us && j->begin_wall_us < last ? j->begin_wall_us : last;
}

static bool lacks_slot(const struct job *j)
{
    return j->waits && j->waits->array.running_max && !j->slot;
}

/* Each task has its own answer for `aftercorr`. */
static bool awaits_common_dependency(const struct job *j)
{
    const struct eligibility *w = j->waits;
    return w && w->depend.count > depend_list_count(&w->depend, DEPEND_AFTERCORR);
}

static bool awaits_own_terms(const struct job *j, struct now now)
{
    return j->begin_wall_us > now.wall_us || awaits_common_dependency(j);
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
    bool blocked = is_deferred(j, now) || lacks_slot(j);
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
    int64_t moment = next_time_event(j, clock_now().wall_us);
    if (moment < d->jobs->next_wall_us)
        d->jobs->next_wall_us = moment;
}

void eligibility_add_job(struct job *j, uint64_t array_id)
{
    struct daemon *d = j->daemon;
    j->waits = map_get(&d->jobs->waits, array_id ? array_id : j->id);
    eligibility_schedule_times(j);
    corresponding_add_job(j);
    if (j->waits) {
        j->waits->jobs++;
        j->waits->reordered |= j->next_wall_us != 0;
        if (j->state != JOB_PENDING && j->waits->array.running_max) {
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

static uint32_t position(const struct job *j)
{
    return (uint32_t)(j->id - j->waits->id);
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
    if (!j->hold)
        unknown_result_released(j);
    if (job_is_set_aside(j) && j->state == JOB_PENDING) /* an ending job still counts as running */
        drop_slot(j);
    hook_request_slot(j);
    if (lacks_slot(j) && position(j) < j->waits->next)
        j->waits->next = position(j);
    if (j->waits) {
        j->waits->reordered |= j->next_wall_us != 0;
        eligibility_invalidate(j->daemon, j->waits);
    }
    eligibility_apply(j);
}

/* ---- dependent jobs ---- */

static struct job *task_at(const struct daemon *d, const struct eligibility *w, size_t at)
{
    struct job *j = jobs_find(d, w->id + at);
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
    struct array_progress p = { .live = false };
    for (size_t i = j->waits ? j->waits->array.count : 0; i > 0 && !p.unplaced; i--) {
        const struct job *task = task_at(j->daemon, j->waits, i - 1);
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

/* Called whenever a dependency is evaluated. One that is still to be evaluated is stale anyway. */
static void mark_awaited(struct daemon *d, uint64_t id)
{
    if (jobs_find(d, id) || eligibility_of(d, id))
        map_put(&d->jobs->awaited, id, d); /* only its presence matters */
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

/* ---- evaluation per submission ---- */

static size_t task_count(const struct eligibility *w)
{
    return w->array.count ? w->array.count : 1;
}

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
        struct job *j = task_at(d, w, i);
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
    for (size_t i = lacks_slot(j) && !job_is_set_aside(j) ? w->array.count : 0; i-- > 0;) {
        struct job *other = task_at(j->daemon, w, i);
        if (!other || !other->slot || other->state != JOB_PENDING || !was_put_ahead(j, other))
            continue;
        give_slot(j); /* first, so that it can inherit the other's reservation */
        drop_slot(other);
        w->next = position(other) < w->next ? position(other) : w->next;
        eligibility_apply(other);
        return;
    }
}

/* `early` may be NULL. Only tasks that were put first precede it. */
static void fill_slots(struct daemon *d, struct eligibility *w, struct job *early)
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
        struct job *j = task_at(d, w, w->next);
        if (wants_slot(j))
            give_slot(j);
    }
}

/* Returns the user's latest earlier job with the same name that has not ended, or 0. */
static uint64_t find_singleton_blocker(const struct daemon *d, const struct eligibility *w)
{
    const struct job *first = NULL;
    const struct job *j;
    uint64_t found = 0;
    for (size_t i = 0; i < task_count(w) && !first; i++)
        first = task_at(d, w, i);
    for (size_t i = 0; first && (j = map_next(&d->jobs->all, &i));)
        if (j->id < w->id && j->id > found && j->uid == first->uid && !job_state_ended(j->state) &&
            text_same(j->name, first->name))
            found = j->id;
    return found;
}

static enum depend_status evaluate_item(struct daemon *d, struct eligibility *w,
                                        struct depend *item)
{
    struct depend_counts facts = { .count = 0 };
    struct err e = ERR_INIT;
    if (item->kind == DEPEND_SINGLETON) {
        w->blocker = find_singleton_blocker(d, w);
        mark_awaited(d, w->blocker);
        return w->blocker ? DEPEND_WAITS : DEPEND_MET;
    }
    mark_awaited(d, item->id);
    if (item->kind == DEPEND_AFTERCORR)
        return corresponding_status(w);
    if (dependency_count(d, item, &facts, &e) < 0) {
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", w->id, e.text);
        return DEPEND_WAITS;
    }
    item->rerun_id = facts.reruns ? facts.last_live : 0;
    mark_awaited(d, item->rerun_id);
    enum depend_status answer = depend_evaluate_with_delay(item, &facts, clock_now().wall_us);
    if (answer == DEPEND_WAITS && item->due_wall_us && item->due_wall_us < d->jobs->next_wall_us)
        d->jobs->next_wall_us = item->due_wall_us;
    return answer;
}

/* Returns the unmet dependencies. *ret_never (owned) says why they cannot be met, or is NULL. */
static struct depend_list evaluate_all(struct daemon *d, struct eligibility *w, char **ret_never)
{
    struct depend_list left = { .any = w->depend.any };
    bool met = false;
    auto_free char *why = NULL;
    *ret_never = NULL;
    for (size_t i = 0; i < w->depend.count; i++) {
        struct depend *item = &w->depend.items[i];
        enum depend_status answer = evaluate_item(d, w, item);
        met = met || answer == DEPEND_MET;
        if (answer == DEPEND_NEVER && !why)
            why = dependency_never_text(item);
        if (answer == DEPEND_WAITS || (answer == DEPEND_NEVER && !left.any)) {
            ARRAY_ROOM(left.items, left.alloc, left.count + 1);
            left.items[left.count++] = *item;
        }
    }
    if (left.any && met)
        depend_list_done(&left);
    else if (why && (!left.any || !left.count))
        *ret_never = take_ptr(why);
    return left;
}

static void apply_all(struct daemon *d, const struct eligibility *w)
{
    for (size_t i = 0; i < task_count(w); i++) {
        struct job *j = task_at(d, w, i);
        if (j)
            eligibility_apply(j);
    }
}

static void drop(struct job *j, const struct reason_clause *cause)
{
    struct reason why = { .count = 0 };
    reason_add(&why, &(struct reason_clause){ .code = REASON_CANCELLED });
    reason_add(&why, cause);
    j->verdict = JOB_CANCELLED;
    (void)job_transition(j, JOB_EV_DROP, &why); /* a failed write reloads the state */
}

static void drop_unsatisfiable(struct job *j, const char *why)
{
    struct reason_clause never = { .code = REASON_NEVER };
    text_fit(never.text, sizeof never.text, why);
    drop(j, &never);
}

static void on_unsatisfiable(struct daemon *d, struct eligibility *w, char *take_why)
{
    auto_free char *why = take_why;
    if (w->keep_invalid) {
        free(w->never);
        w->never = take_ptr(why);
        return;
    }
    for (size_t i = 0; i < task_count(w); i++) {
        struct job *j = task_at(d, w, i);
        if (j && j->state == JOB_PENDING)
            drop_unsatisfiable(j, why);
    }
}

/* Releases or cancels the tasks whose counterparts have ended. */
static void check_corresponding(struct daemon *d, struct eligibility *w)
{
    struct dependency_judge judge = { .daemon = d, .list = &w->depend, .only_corresponding = true };
    struct dependency_verdict v;
    struct job *j;
    for (size_t i = 0; (j = corresponding_next(w, &judge, &i, &v));) {
        if (v.status == DEPEND_WAITS) {
            mark_awaited(d, v.awaited);
        } else if (v.status == DEPEND_MET) {
            j->awaits_peer = false;
            eligibility_on_hold_change(j);
        } else if (!w->keep_invalid) {
            auto_free char *why = dependency_never_text(&v.item);
            drop_unsatisfiable(j, why);
        }
    }
}

static void check_dependencies(struct daemon *d, struct eligibility *w)
{
    struct err e = ERR_INIT;
    char *never = NULL;
    check_corresponding(d, w);
    struct depend_list left = evaluate_all(d, w, &never);
    if (never) {
        depend_list_done(&left);
        on_unsatisfiable(d, w, never);
        return;
    }
    bool changed = left.count != w->depend.count;
    depend_list_done(&w->depend);
    w->depend = left;
    if (!changed)
        return;
    AUTO(text) struct text words = TEXT_INIT;
    depend_list_add_text(&words, &w->depend);
    if (store_set_unmet_dependency(d->store, w->id, words.buf, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", w->id, e.text);
    if (w->depend.count == depend_list_count(&w->depend, DEPEND_AFTERCORR))
        apply_all(d, w);
}

void eligibility_tick(struct daemon *d)
{
    struct jobs *jobs = d->jobs;
    if (!jobs->stale_count || d->batch_pending || !commit_begin_write(d))
        return;
    for (size_t i = 0; i < CHECKS_PER_ITERATION && jobs->stale_count; i++) {
        struct eligibility *w = map_get(&jobs->waits, jobs->stale[--jobs->stale_count]);
        if (!w)
            continue; /* its jobs have ended */
        w->stale = false;
        if (w->depend.count && !w->never)
            check_dependencies(d, w);
        fill_slots(d, w, auto_sizing_advance_last(d, w));
    }
    d->batch_pending = jobs->stale_count > 0;
}

/* ---- time ---- */

static void check_times(struct job *j, int64_t now_wall_us)
{
    if (j->state != JOB_PENDING)
        return;
    if (now_wall_us <= last_start(j)) {
        eligibility_apply(j);
        return;
    }
    drop(j, &(struct reason_clause){ .code = REASON_DEADLINE_LOST,
                                     .until_wall_us = j->deadline_wall_us });
}

/* Rechecks dependencies whose delay has expired. Returns the next expiry. */
static int64_t check_delays(struct daemon *d, int64_t now_wall_us)
{
    struct eligibility *w;
    int64_t next = INT64_MAX;
    for (size_t i = 0; (w = map_next(&d->jobs->waits, &i));)
        for (size_t k = 0; k < w->depend.count; k++) {
            int64_t due = w->depend.items[k].due_wall_us;
            if (due && due <= now_wall_us)
                eligibility_invalidate(d, w);
            else if (due && due < next)
                next = due;
        }
    return next;
}

/* Cancellations must be written, so the check is repeated if the database is not writable. */
void eligibility_check_times(struct daemon *d)
{
    struct job *j;
    int64_t now_wall_us = clock_now().wall_us;
    if (now_wall_us < d->jobs->next_wall_us || !commit_begin_write(d))
        return;
    d->jobs->next_wall_us = check_delays(d, now_wall_us);
    for (size_t i = 0; (j = map_next(&d->jobs->all, &i));) {
        check_times(j, now_wall_us);
        int64_t moment = next_time_event(j, now_wall_us);
        if (moment < d->jobs->next_wall_us)
            d->jobs->next_wall_us = moment;
    }
}

int64_t eligibility_time_limit(const struct job *j, int64_t limit_us, int64_t now_wall_us)
{
    int64_t left = j->deadline_wall_us - now_wall_us;
    if (!j->deadline_wall_us || (limit_us && limit_us <= left))
        return limit_us;
    return left > CLOCK_SECOND ? left : CLOCK_SECOND;
}

/* ---- pending reasons ---- */

/* The job that `item` waits for in place of the one that it names, or NULL. */
static const struct job *substitute_of(const struct job *j, const struct depend *item)
{
    bool sole = depend_list_count(&j->waits->depend, DEPEND_AFTERCORR) == 1;
    bool by_task = item->kind == DEPEND_AFTERCORR && sole;
    uint64_t id = by_task ? corresponding_awaited(j) : item->rerun_id;
    return id ? jobs_find(j->daemon, id) : NULL;
}

static struct reason_clause term_of(const struct job *j, const struct depend *item)
{
    static const enum reason_code codes[] = { REASON_TO_START,  REASON_TO_COMPLETE,
                                              REASON_TO_FAIL,   REASON_TO_END,
                                              REASON_SINGLETON, REASON_TO_COMPLETE };
    const struct job *substitute = substitute_of(j, item);
    struct reason_clause c = { .code = item->dropped ? REASON_DROPPED : codes[item->kind],
                               .job = item->kind == DEPEND_SINGLETON ? j->waits->blocker : item->id,
                               .length_us = item->delay_minutes * CLOCK_MINUTE,
                               .from_wall_us = item->due_wall_us };
    if (substitute) {
        c.job = substitute->id;
        text_fit(c.text, sizeof c.text, job_label(&substitute->facts).text);
    } else if (item->kind != DEPEND_SINGLETON && item->index >= 0) {
        (void)snprintf(c.text, sizeof c.text, "%" PRIu64 "_%" PRId64, c.job, item->index);
    } else {
        (void)snprintf(c.text, sizeof c.text, "%" PRIu64, c.job); /* always fits */
    }
    return c;
}

/* Why the job's dependency can never be met, or NULL. */
static const char *why_never(const struct job *j)
{
    if (j->waits->never)
        return j->waits->never;
    if (corresponding_is_never(j))
        return "aftercorr can never be met: the corresponding task did not complete";
    return NULL;
}

static void add_depend(struct reason *r, const struct job *j)
{
    const struct eligibility *w = j->waits;
    const char *never = why_never(j);
    struct reason_clause all = { .code =
                                     w->depend.any ? REASON_DEPENDENCY_ANY : REASON_DEPENDENCY };
    text_fit(all.text, sizeof all.text, never ? never : "");
    reason_add(r, &all);
    if (never)
        return;
    for (size_t i = 0; i < w->depend.count && i < TERMS_REPORTED_MAX; i++) {
        struct reason_clause c = term_of(j, &w->depend.items[i]);
        if (i + 1 == TERMS_REPORTED_MAX)
            c.count = w->depend.count - TERMS_REPORTED_MAX;
        reason_add(r, &c);
    }
}

static void add_verbatim(struct reason *r, const char *text)
{
    struct reason_clause c = { .code = REASON_VERBATIM };
    text_fit(c.text, sizeof c.text, text);
    reason_add(r, &c);
}

static void add_hold(struct reason *r, const struct job *j)
{
    if (j->hold == JOB_HOLD_OPERATOR)
        reason_add(r, &(struct reason_clause){ .code = REASON_HELD_OPERATOR });
    else if (!unknown_result_reason(j, r))
        reason_add(r, &(struct reason_clause){ .code = REASON_HELD_OWNER, .job = j->id });
}

static void add_throttle_or_begin(struct reason *r, const struct job *j)
{
    struct reason_clause c = { .code = REASON_BEGINS, .from_wall_us = j->begin_wall_us };
    if (j->waits && lacks_slot(j) && j->begin_wall_us <= clock_now().wall_us)
        c = (struct reason_clause){ .code = REASON_ARRAY, .max = j->waits->array.running_max };
    reason_add(r, &c);
}

bool eligibility_reason(const struct job *j, struct reason *ret)
{
    if (j->state != JOB_PENDING || (!j->blocked && !j->daemon->paused))
        return false;
    ret->count = 0;
    if (j->retry_delayed && !j->hold) {
        struct reason_clause c = start_retries_clause(j);
        reason_add(ret, &c);
    } else if (!j->blocked) {
        add_verbatim(ret, j->daemon->paused);
    } else if (j->hold) {
        add_hold(ret, j);
    } else if (hook_lacks_slot(j)) {
        add_verbatim(ret, "waiting for earlier notification commands");
    } else if (j->awaits_peer || awaits_common_dependency(j)) {
        add_depend(ret, j);
    } else {
        add_throttle_or_begin(ret, j);
    }
    return true;
}
