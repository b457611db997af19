/* Applies changes to a submitted job, in the database and in memory. */
#include "daemon/jobs/internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/macros.h"
#include "core/job/job_field_table.h"
#include "core/job/job_time.h"
#include "core/sched/extension/default_time.h"
#include "core/sched/extension/time_extension.h"
#include "core/sched/moves/moves.h"
#include "core/sched/order/next_job.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/dependency_counts.h"
#include "daemon/jobs/notes/notes.h"
#include "daemon/jobs/off_gpu.h"
#include "daemon/jobs/readmission.h"
#include "daemon/jobs/saved_reservations.h"
#include "daemon/users/users.h"

#include "daemon/store/job_update.h"
#include "daemon/store/estimate_accuracy.h"
#include "daemon/store/job_dependencies.h"
#include "daemon/store/retries.h"

void job_dequeue(struct job *j)
{
    saved_reservations_on_dequeue(j);
    sched_remove(j->daemon->sched, j->id);
}

void job_enqueue(struct job *j)
{
    jobs_queue(j);
    eligibility_schedule_times(j);
    eligibility_apply(j);
    saved_reservations_on_enqueue(j);
    j->daemon->schedule = true;
}

/* The job's attributes after the change. The name is borrowed from `s`. */
static struct job_attrs changed(const struct job *j, const struct job_spec *s, bool names_limit)
{
    struct job_attrs f = j->facts;
    job_fields_copy_changeable(&f, &s->facts);
    f.account = intern(j->daemon, s->account);
    f.qos = intern(j->daemon, s->qos);
    f.account_choice = s->account_choice;
    f.qos_choice = s->qos_choice;
    f.access_refused = f.limit_granted = false;
    f.request = s->request;
    f.srun_tasks = s->srun_tasks; /* it follows the request */
    job_time_on_changed(&f, &s->facts, names_limit);
    bool stays_auto = j->request.auto_mem && s->request.auto_mem;
    if (j->auto_rerun && !stays_auto && !request_same(&j->request, &s->request)) {
        f.auto_rerun = false; /* the new request replaces the rerun's whole GPU */
        f.gpu_estimate.peak_mib = 0;
    }
    return f;
}

int job_change(struct job *j, const struct job_spec *s, bool names_limit, struct err *e)
{
    struct daemon *d = j->daemon;
    struct job_attrs f = changed(j, s, names_limit);
    int r = store_set_attrs(d->store, &f, job_notify_flags(s), j->why, e);
    if (r == 0 && j->expected_wall_us) /* the estimate no longer applies */
        r = store_set_start_estimate(d->store, j->id, 0, e);
    if (r == 0 && f.retries != j->retries)
        r = store_retry_every_end(d->store, j->id, e);
    if (r < 0)
        return r;
    if (job_lacks_time(&j->facts) && f.limit_us != j->limit_us)
        job_remove_note(j, NOTE_LOWERED_LIMIT);
    auto_free char *name = text_dup(s->name);
    job_counts_remove(j);
    job_name_free(j);
    j->facts = f;
    job_name_store(j, name);
    j->notify_flags = (uint8_t)job_notify_flags(s);
    j->expected_wall_us = 0;
    job_counts_add(j);
    if (j->moving) /* its new slice was chosen for the job as it was */
        sched_leave_move_claim(d->sched, j->id);
    if (j->refusal) /* lifting that also returns its array slot */
        readmission_request(j);
    api_job_changed(d->api, j->id);
    return 0;
}

int job_set_next(struct job *j, int64_t next_wall_us, bool of_all, struct err *e)
{
    struct daemon *d = j->daemon;
    struct job_attrs f = j->facts;
    f.next_wall_us = next_wall_us;
    f.next_of_all = of_all;
    int r = store_set_why(d->store, &f, j->why, e);
    if (r == 0 && j->expected_wall_us) /* the estimate no longer applies */
        r = store_set_start_estimate(d->store, j->id, 0, e);
    if (r < 0)
        return r;
    j->facts = f;
    j->expected_wall_us = 0;
    struct sched_job scheduled = job_as_scheduled(j);
    sched_set_next(d->sched, &scheduled);
    if (j->waits)
        j->waits->reordered = true;
    d->schedule = true;
    api_job_changed(d->api, j->id);
    return 0;
}

bool job_clock_runs(const struct job *j)
{
    return j->state == JOB_RUNNING && j->attempt->started_boot_us && !job_may_be_off_gpu(j);
}

int64_t job_spent_us(const struct job *j)
{
    return j->earlier_run_us + (j->state == JOB_RUNNING && j->attempt->started_boot_us
                                    ? job_attempt_run_us(j, clock_now())
                                    : 0);
}

struct job_time_default job_default_time(struct daemon *d, const struct job_attrs *f)
{
    const struct divvyd_config *c = &d->config;
    bool is_benchmark = f->request.benchmark || f->tenant;
    return (struct job_time_default){ .soft = !is_benchmark,
                                      .default_us = c->default_time_us,
                                      .longest_us =
                                          sched_max_time_us(d->sched, f, c->max_time_us) };
}

/* `f` has the job's attributes with another time limit. */
static int apply_limit(struct job *j, const struct job_attrs *f, struct err *e)
{
    struct daemon *d = j->daemon;
    int r = store_set_attrs(d->store, f, j->notify_flags, j->why, e);
    if (r < 0)
        return r;
    j->facts = *f;
    struct sched_job scheduled = job_as_scheduled(j);
    if (job_is_away(j))
        off_gpu_reschedule(j);
    else
        sched_change_time_limit(d->sched, &scheduled);
    gpus_changed(d);
    j->attempt->limit = true;
    job_defer_action(j);
    d->schedule = true;
    api_job_changed(d->api, j->id);
    return 0;
}

int job_set_limit(struct job *j, int64_t limit_us, struct err *e)
{
    struct job_attrs f = j->facts;
    job_time_on_limit_set(&f, limit_us, job_spent_us(j));
    return apply_limit(j, &f, e);
}

int job_set_stated_limit(struct job *j, int64_t limit_us, int64_t bound_us, struct err *e)
{
    struct job_attrs f = j->facts;
    job_time_on_limit_stated(&f, limit_us, job_spent_us(j));
    job_time_on_bound(&f, bound_us);
    return apply_limit(j, &f, e);
}

int job_grow_limit(struct job *j, int64_t limit_us, struct err *e)
{
    struct job_attrs f = j->facts;
    job_time_on_time_lost(&f, limit_us);
    return apply_limit(j, &f, e);
}

/* ---- dependencies and array limits ---- */

/* Running tasks keep their slots. Pending tasks get new ones, in index order. */
static void set_running_max(struct daemon *d, struct eligibility *w, uint32_t most)
{
    w->array.running_max = most;
    w->slots = w->next = 0;
    w->reordered = true;
    for (size_t i = 0; i < w->array.count; i++) {
        struct job *j = jobs_find(d, eligibility_task_id(w, i));
        if (!j || job_state_ended(j->state))
            continue;
        j->slot = most && (j->state != JOB_PENDING || j->moving);
        w->slots += j->slot;
    }
}

int eligibility_extend(struct daemon *d, const struct job_spec *s, struct job_row *row,
                       struct err *e)
{
    struct dependency_row waits = { .id = row->array_id, .array = s->array, .depend = "" };
    struct job_array tasks = {};
    struct job *last = NULL;
    int r = eligibility_of(d, waits.id) ? 0 : eligibility_add(d, &waits, e);
    if (r >= 0)
        r = job_array_parse(s->array, &tasks, e);
    if (r < 0)
        return r;
    struct eligibility *w = map_get(&d->jobs->waits, waits.id);
    job_array_done(&w->array);
    w->array = tasks;
    corresponding_reset(d, w);
    for (size_t i = tasks.parts[tasks.part_count - 1].position; i < tasks.count; i++) {
        row->id = eligibility_task_id(w, i);
        row->array_index = tasks.indices[i];
        last = jobs_add(d, row);
    }
    /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): a part has at least one task */
    r = eligibility_change(last, s, e);
    for (size_t i = 0; r == 0 && i < tasks.count; i++) {
        struct job *j = eligibility_task_at(d, w, i);
        if (j)
            eligibility_apply(j);
    }
    d->schedule = true;
    return r;
}

int eligibility_change(struct job *j, const struct job_spec *s, struct err *e)
{
    struct daemon *d = j->daemon;
    struct eligibility *w = j->waits;
    AUTO(depend_list) struct depend_list l = {};
    AUTO(job_array) struct job_array tasks = {};
    int r = s->dependency ? depend_parse(s->dependency, &l, e) : 0;
    if (r == 0 && s->array)
        r = job_array_parse(s->array, &tasks, e);
    if (r < 0 || (!w && !s->dependency))
        return r;
    r = store_set_dependencies(d->store, w ? w->id : j->id, s, e);
    if (r < 0)
        return r;
    if (!w) {
        struct dependency_row row = { .id = j->id, .array = "", .depend = "" };
        r = eligibility_add(d, &row, e);
        if (r < 0)
            return r;
        w = j->waits = map_get(&d->jobs->waits, j->id);
        w->jobs++;
    }
    if (tasks.running_max != w->array.running_max)
        set_running_max(d, w, tasks.running_max);
    depend_list_done(&w->depend);
    w->depend = l;
    l = (struct depend_list){};
    free(w->never);
    w->never = NULL;
    w->keep_invalid = s->keep_invalid;
    dependency_counts_forget(d, w->id);
    corresponding_reset(d, w);
    eligibility_invalidate(d, w);
    return 0;
}

struct visited {
    struct eligibility **list;
    size_t count, alloc;
};

/* Does `l` name job `id`? Adds the other jobs that it names to `t`, each once. */
static bool follow(struct daemon *d, const struct depend_list *l, uint64_t id, struct visited *t)
{
    for (size_t i = 0; i < l->count; i++) {
        const struct job *j = jobs_find(d, l->items[i].id);
        if (l->items[i].kind == DEPEND_SINGLETON || !j)
            continue;
        if (j->id == id || j->array_id == id)
            return true;
        if (!j->waits || j->waits->seen)
            continue;
        j->waits->seen = true;
        ARRAY_ROOM(t->list, t->alloc, t->count + 1);
        t->list[t->count++] = j->waits;
    }
    return false;
}

int eligibility_check_cycle(struct daemon *d, uint64_t id, const struct job_spec *s, struct err *e)
{
    AUTO(depend_list) struct depend_list l = {};
    struct visited t = {};
    int r = s->dependency ? depend_parse(s->dependency, &l, e) : 0;
    if (r < 0)
        return r;
    bool circle = follow(d, &l, id, &t);
    for (size_t i = 0; i < t.count && !circle; i++)
        circle = follow(d, &t.list[i]->depend, id, &t);
    for (size_t i = 0; i < t.count; i++)
        t.list[i]->seen = false;
    free(t.list);
    return circle ? err_set(e, -EINVAL, "job %" PRIu64 " would wait for itself", id) : 0;
}
