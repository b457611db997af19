/* The loop's checks of dependencies and times, which release or cancel pending jobs. */
#include "daemon/jobs/internal.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/log.h"
#include "daemon/jobs/dependencies.h"
#include "daemon/jobs/retries.h"
#include "daemon/store/job_dependencies.h"

#define CHECKS_PER_ITERATION 256 /* each queries the database; serve clients in between */

/* Called whenever a dependency is evaluated. One that is still to be evaluated is stale anyway. */
static void mark_awaited(struct daemon *d, uint64_t id)
{
    if (jobs_find(d, id) || eligibility_of(d, id))
        map_put(&d->jobs->awaited, id, d); /* only its presence matters */
}

static size_t task_count(const struct eligibility *w)
{
    return w->array.count ? w->array.count : 1;
}

/* Returns the user's latest earlier job with the same name that has not ended, or 0. */
static uint64_t find_singleton_blocker(const struct daemon *d, const struct eligibility *w)
{
    const struct job *first = NULL;
    const struct job *j;
    uint64_t found = 0;
    for (size_t i = 0; i < task_count(w) && !first; i++)
        first = eligibility_task_at(d, w, i);
    for (size_t i = 0; first && (j = map_next(&d->jobs->all, &i));)
        if (j->id < w->id && j->id > found && j->uid == first->uid && !job_state_ended(j->state) &&
            text_same(j->name, first->name))
            found = j->id;
    return found;
}

static enum depend_status evaluate_item(struct daemon *d, struct eligibility *w,
                                        struct depend *item)
{
    struct depend_counts facts = {};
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
        struct job *j = eligibility_task_at(d, w, i);
        if (j)
            eligibility_apply(j);
    }
}

static void drop_as(struct job *j, const struct reason_clause *cancellation,
                    const struct reason_clause *cause)
{
    struct reason why = {};
    reason_add(&why, cancellation);
    reason_add(&why, cause);
    j->verdict = JOB_CANCELLED;
    (void)job_transition(j, JOB_EV_DROP, &why); /* a failed write reloads the state */
}

static void drop(struct job *j, const struct reason_clause *cause)
{
    drop_as(j, &(struct reason_clause){ .code = REASON_CANCELLED }, cause);
}

static bool is_last_of_sweep(const struct job *j)
{
    AUTO(job_runs) struct job_runs runs = {};
    size_t left = 0;
    for (size_t i = j->waits->array.count; i-- > 0;) {
        const struct job *task = eligibility_task_at(j->daemon, j->waits, i);
        if (task && task != j)
            return false;
    }
    (void)store_latest_of_array(j->daemon->store, j->array_id, &runs, NULL); /* then it has none */
    for (size_t i = 0; i < runs.count; i++)
        left += runs.items[i].withdrawal != WITHDRAWAL_DROPPED;
    return left <= 1;
}

static int name_dropper(const struct job_row *counterpart, void *clause)
{
    struct reason_clause *c = clause;
    text_fit(c->user, sizeof c->user, counterpart->user);
    text_fit(c->name, sizeof c->name, withdrawal_name(WITHDRAWAL_DROPPED));
    return 0;
}

/* A task leaves its sweep with its counterpart. The last one stays, or an empty sweep would succeed. */
static struct reason_clause cancellation_for(const struct job *j, const struct depend *item)
{
    AUTO(job_runs) struct job_runs runs = {};
    struct reason_clause c = { .code = REASON_CANCELLED };
    if (!item || !j->array_id || item->index != j->array_index)
        return c;
    struct store *store = j->daemon->store;
    (void)store_latest_of_failed(store, item, &runs, NULL); /* After a failure, it stays too. */
    if (runs.count && runs.items[0].withdrawal == WITHDRAWAL_DROPPED && !is_last_of_sweep(j))
        (void)store_each_job(store, &(struct job_query){ .id = runs.items[0].id, .limit = 1 },
                             name_dropper, &c, NULL);
    return c;
}

/* `counterpart` is NULL unless the dependency is that of this task alone. */
static void drop_unsatisfiable(struct job *j, const struct depend *counterpart, const char *why)
{
    struct reason_clause never = { .code = REASON_NEVER };
    struct reason_clause cancellation = cancellation_for(j, counterpart);
    text_fit(never.text, sizeof never.text, why);
    drop_as(j, &cancellation, &never);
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
        struct job *j = eligibility_task_at(d, w, i);
        if (j && eligibility_has_dependency(j))
            drop_unsatisfiable(j, NULL, why);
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
            drop_unsatisfiable(j, &v.item, why);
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
    dependency_counts_forget(d, w->id);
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
        eligibility_fill_slots(d, w, auto_sizing_advance_last(d, w));
    }
    d->batch_pending = jobs->stale_count > 0;
}

static void check_times(struct job *j, int64_t now_wall_us)
{
    if (j->state != JOB_PENDING)
        return;
    if (j->retry_wall_us && j->retry_wall_us <= now_wall_us)
        retries_end_delay(j);
    if (now_wall_us <= eligibility_last_start(j)) {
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
        int64_t moment = eligibility_next_time_event(j, now_wall_us);
        if (moment < d->jobs->next_wall_us)
            d->jobs->next_wall_us = moment;
    }
}
