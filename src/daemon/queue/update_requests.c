/* Requests to change a pending job or a running job's time limit or size, or to resubmit a job. */
#include "daemon/daemon.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/location/id_prefix.h"
#include "base/environment.h"
#include "base/macros.h"
#include "core/job/job_params.h"
#include "core/job/output/shared_outputs.h"
#include "core/job/job_time.h"
#include "daemon/bookings/bookings.h"
#include "daemon/jobs/changed_by.h"
#include "daemon/jobs/default_limit.h"
#include "daemon/jobs/jobs.h"
#include "daemon/jobs/readmission.h"
#include "daemon/jobs/share_bound.h"
#include "daemon/queue/batch_requests.h"
#include "daemon/queue/corrections.h"
#include "daemon/queue/mig_advice.h"
#include "daemon/queue/next_job.h"
#include "daemon/queue/queue.h"
#include "daemon/queue/reruns.h"
#include "daemon/queue/time_extension.h"
#include "daemon/sharing/borrowing.h"
#include "core/proto/job_change.h"
#include "daemon/store/job_update.h"
#include "daemon/api/route.h"
#include "daemon/queue/revisions.h"
#include "daemon/store/task_specs.h"

static void replace(const char **word, char *take_by)
{
    free((char *)*word);
    *word = take_by;
}

/* ---- pending jobs ---- */

/* The jobs of one change: those that wait for their first run, or one pending job that was named. */
struct waiting {
    struct job **jobs;
    size_t count, alloc;
};

static void waiting_done(struct waiting *l)
{
    free(l->jobs);
}

static void add_waiting(struct waiting *l, struct job *j)
{
    ARRAY_ROOM(l->jobs, l->alloc, l->count + 1);
    l->jobs[l->count++] = j;
}

static void find_waiting(struct daemon *d, uint64_t id, struct waiting *ret)
{
    const struct eligibility *w = eligibility_of(d, id);
    size_t count = w && w->array.count ? w->array.count : 1;
    for (size_t i = 0; i < count; i++) {
        struct job *j = jobs_find(d, w ? eligibility_task_id(w, i) : id);
        if (j && j->state == JOB_PENDING && job_awaits_first_run(&j->facts))
            add_waiting(ret, j);
    }
}

static bool is_started_task(const struct job *j)
{
    return j->array_id && j->has_run;
}

/* Reads the spec to change, keeping only the dependencies that are still unmet. */
static int read_spec(const struct job *j, struct job_spec *ret, struct err *e)
{
    struct store *store = j->daemon->store;
    bool has_own = is_started_task(j);
    AUTO(text) struct text left = TEXT_INIT;
    int r = has_own ? store_run_spec(store, j->id, ret, e) : store_job_spec(store, j->id, ret, e);
    if (r < 0)
        return r;
    if (has_own)
        replace(&ret->array, text_fmt("%u", j->array_index));
    else if (j->waits && j->waits->depend.count)
        depend_list_add_text(&left, &j->waits->depend);
    replace(&ret->dependency, left.len ? text_take(&left) : NULL);
    return 0;
}

/* The stored spec has the account and QOS that the job got, which may since have changed. */
static void ask_as_before(struct job_spec *s, const struct job *j)
{
    replace(&s->account, text_dup(j->account));
    replace(&s->qos, text_dup(j->qos[0] ? j->qos : NULL));
    s->account_choice = j->account_choice;
    s->qos_choice = j->qos_choice;
    job_spec_forget_defaults(s);
}

/* Applies the owner's permissions, whoever makes the request. */
static int check(struct daemon *d, const struct job *j, const struct api_caller *who,
                 struct job_spec *s, struct err *e)
{
    struct api_caller owner = {};
    int r = readmission_owner(j, &owner, e);
    auto_free gid_t *groups = owner.groups;
    owner.is_operator |= who->is_operator && who->uid == j->uid;
    if (r == 0)
        r = eligibility_check_cycle(d, j->array_id ? j->array_id : j->id, s, e);
    return r < 0 ? r : submit_check(d, &owner, s, e);
}

/* Call it before the spec of an array is replaced. A task whose start was withdrawn waits again. */
static int keep_specs_of_started(struct daemon *d, const struct eligibility *w, struct err *e)
{
    int r = 0;
    for (size_t i = 0; r == 0 && i < w->array.count; i++) {
        const struct job *j = jobs_find(d, eligibility_task_id(w, i));
        if (!j || job_state_ended(j->state))
            continue;
        if (!job_awaits_first_run(&j->facts))
            r = store_keep_task_spec(d->store, j->id, e);
        else if (j->attempts || j->start_failed_wall_us)
            r = store_drop_task_spec(d->store, j->id, e);
    }
    return r;
}

static int write_shared_spec(struct job *first, const struct job_spec *s, const json_t *change,
                             struct err *e)
{
    struct daemon *d = first->daemon;
    uint64_t id = first->array_id ? first->array_id : first->id;
    int r = first->array_id ? keep_specs_of_started(d, first->waits, e) : 0;
    if (r == 0 && corrections_requested(change))
        r = store_set_environment(d->store, id, s->env, e);
    if (r == 0 && first->array_id && job_change_has(change, "argv"))
        r = corrections_note_earlier_command(d, id, e);
    if (r == 0)
        r = store_set_spec(d->store, id, s, e);
    return r < 0 ? r : eligibility_change(first, s, e);
}

static int write_own_spec(const struct job *task, const struct job_spec *s, json_t *change,
                          struct err *e)
{
    if (job_change_has(change, "array") || job_change_has(change, "dependency"))
        return err_set(e, -EINVAL,
                       "--array and --dependency apply only to the whole array %" PRIu64,
                       task->array_id);
    return store_set_task_spec(task->daemon->store, task->id, s, change, e);
}

static int write_all(const struct waiting *l, const struct job_spec *s, json_t *change,
                     struct err *e)
{
    struct job *first = l->jobs[0];
    int r = is_started_task(first) ? write_own_spec(first, s, change, e)
                                   : write_shared_spec(first, s, change, e);
    for (size_t i = 0; r == 0 && i < l->count; i++)
        r = job_change(l->jobs[i], s, job_change_has(change, "limit_us"), e);
    return r;
}

static void add_note(char **note, const char *more)
{
    auto_free char *before = take_ptr(*note);
    *note = before && more ? text_fmt("%s. %s", before, more) : text_dup(more ? more : before);
}

/* These options decide what follows a run, and its next run was decided when the last one ended. */
static char *note_of_next_run(const struct job *j, const struct job_spec *s, const json_t *change)
{
    bool drops_retry = job_change_has(change, "retries") && s->retries < MAX_OF(j->retried, 1u);
    bool forbids_requeue = job_change_has(change, "no_requeue") && s->no_requeue;
    if (!j->has_run || (!drops_retry && !forbids_requeue))
        return NULL;
    return text_fmt("job %s is already queued for another run; to prevent that: divvy cancel %s%s",
                    job_label(&j->facts).text, id_prefix(""), job_label(&j->facts).text);
}

static int change_waiting(struct daemon *d, const struct api_caller *who, const struct waiting *l,
                          json_t *change, char **ret_note, struct err *e)
{
    AUTO(job_spec) struct job_spec old = {};
    AUTO(job_spec) struct job_spec changed = {};
    const struct job *pending = l->jobs[0];
    uint64_t id = pending->array_id && !pending->has_run ? pending->array_id : pending->id;
    if (pending->request.benchmark || pending->tenant)
        return err_set(e, -EINVAL, "job %" PRIu64 " belongs to a benchmark and cannot be changed",
                       id);
    int r = read_spec(pending, &old, e);
    if (d->config.sharing.shim == CONFIG_SHIM_REQUIRE)
        old.request.no_shim = false; /* from before that setting; it must not prevent changes */
    if (r < 0)
        return r;
    old.max_failures = pending->max_failures; /* the last task may have missed a change */
    ask_as_before(&old, pending);
    if (pending->soft_time)
        old.limit_us = 0; /* it follows the job's account, QOS and deadline */
    else if (!old.limit_us)
        old.limit_us = pending->limit_us; /* it got one during an earlier attempt */
    r = corrections_apply(&old, change, &changed, e);
    old.limit_us = pending->limit_us;
    if (r == 0 && !commit_begin_write(d))
        r = commit_write_error(d, e);
    if (r < 0)
        return r;
    for (size_t i = 0; i < l->count; i++) /* so that limits count it as a new job */
        job_dequeue(l->jobs[i]);
    r = check(d, pending, who, &changed, e);
    if (r == 0)
        r = write_all(l, &changed, change, e);
    if (r == 0)
        r = next_job_after_change(l->jobs, l->count, who, change, &old, &changed, e);
    if (r >= 0 && job_record_change(l->jobs, l->count, who->uid, change, e) < 0)
        r = e->code;
    for (size_t i = 0; i < l->count; i++)
        job_enqueue(l->jobs[i]);
    if (r < 0)
        return r;
    auto_free char *dropped = job_change_dropped_note(&old.request, &changed.request, change);
    auto_free char *terms =
        request_same(&old.request, &changed.request) ? NULL : recall_terms(d, &changed);
    auto_free char *next_run = note_of_next_run(pending, &changed, change);
    add_note(ret_note, next_run);
    add_note(ret_note, dropped);
    add_note(ret_note, terms);
    AUTO(text) struct text node = TEXT_INIT;
    submit_note_node(d, &changed, id, &node);
    add_note(ret_note, node.len ? node.buf : NULL);
    if (r > 0)
        add_note(ret_note, "an operator had put the job first as it was; now it is only first "
                           "among your own jobs");
    return 0;
}

/* Unlike other changes, this one may name a single task of an array. */
static int put_first(struct daemon *d, const struct api_caller *who, uint64_t id, bool one_task,
                     const json_t *change, struct err *e)
{
    struct job *j = jobs_find(d, id);
    AUTO(waiting) struct waiting l = {};
    if (!job_change_has_only(change, "next") || !json_is_true(json_object_get(change, "next")))
        return err_set(e, -EINVAL, "next must be true, and cannot be combined with other changes");
    if (!one_task)
        find_waiting(d, id, &l);
    if (l.count)
        return next_job_request(l.jobs, l.count, who, e);
    if (j && j->state == JOB_PENDING)
        return next_job_request(&j, 1, who, e);
    return err_set(e, j && !job_state_ended(j->state) ? -EBUSY : -EALREADY,
                   "job %" PRIu64 " has already %s; only a waiting job can be put first", id,
                   j && !job_state_ended(j->state) ? "started" : "ended");
}

/* ---- running jobs ---- */

static int check_limit(const struct job *j, int64_t limit_us, struct err *e)
{
    const struct attempt *a = j->attempt;
    int64_t ran_us = clock_now().boot_us - job_clock_start_us(j);
    if (limit_us && a->started_boot_us && limit_us <= ran_us)
        return err_set(e, -EINVAL, "job %s has run longer than that; to end it: divvy cancel %s%s",
                       job_label(&j->facts).text, id_prefix(""), job_label(&j->facts).text);
    return 0;
}

static bool has_share(const struct job *j)
{
    const struct placement *p = &j->attempt->place;
    return p->count && p->items[0].part.kind == ALLOCATION_SHARE;
}

static int change_running(struct job *j, const struct api_caller *who, json_t *change,
                          char **ret_note, struct err *e)
{
    const json_t *limit = json_object_get(change, "limit_us");
    int64_t limit_us = json_integer_value(limit); /* null is 0: unlimited */
    const char *changeable = has_share(j) ? "--time, --gpu-mem or --gpu-mem-max" : "--time";
    if (!job_change_has_only(change, "limit_us") && j->attached)
        return err_set(e, -EBUSY,
                       "job %s is running; to change anything but %s, end it and start it again",
                       job_label(&j->facts).text, changeable);
    if (!job_change_has_only(change, "limit_us"))
        return err_set(e, -EBUSY,
                       "job %s is running; to change anything but %s, cancel it and "
                       "submit a copy: divvy submit --again %s%s OPTIONS",
                       job_label(&j->facts).text, changeable, id_prefix(""),
                       job_label(&j->facts).text);
    if ((!json_is_integer(limit) && !json_is_null(limit)) || limit_us < 0 ||
        limit_us > TEXT_DURATION_MAX_US)
        return err_set(e, -EINVAL, "limit_us is not a time limit");
    int r = check_limit(j, limit_us, e);
    if (r == 0)
        r = time_extension_check(j, who, limit_us, ret_note, e);
    if (r == 0 && !commit_begin_write(j->daemon))
        r = commit_write_error(j->daemon, e);
    if (r == 0 && job_lacks_time(&j->facts))
        r = default_limit_drop_from_spec(j, NULL, e);
    if (r < 0)
        return r;
    if (who->is_operator)
        j->limit_granted = readmission_is_too_long(j, limit_us);
    r = job_set_stated_limit(j, limit_us, share_bound_on_new_limit(j, limit_us), e);
    return r < 0 ? r : job_record_change(&j, 1, who->uid, change, e);
}

/* ---- dispatch ---- */

static bool has_task_between_runs(struct daemon *d, uint64_t id)
{
    const struct eligibility *w = eligibility_of(d, id);
    for (size_t i = 0; w && i < w->array.count; i++) {
        const struct job *j = jobs_find(d, eligibility_task_id(w, i));
        if (j && j->state == JOB_PENDING)
            return true;
    }
    return false;
}

/* Returns 1 if the response is sent later. */
static int change(struct daemon *d, const struct api_caller *who, uint64_t id, json_t *change,
                  struct deferred_reply *o)
{
    struct err *e = &o->err;
    struct job *j = jobs_find(d, id);
    AUTO(waiting) struct waiting l = {};
    bool one_task = json_is_true(json_object_get(change, "task_only"));
    (void)json_object_del(change, "task_only"); /* it may be absent */
    if (j && replica_refuse_request(j, "changed", e) < 0)
        return e->code;
    if (j && j->notify_flags & JOB_NOTIFY_ONLY) /* it is exempt from its owner's limits */
        return err_set(e, -EINVAL, "job %" PRIu64 " runs another job's hook, and cannot be changed",
                       id);
    if (job_change_has(change, "next"))
        return put_first(d, who, id, one_task, change, e);
    if (j && job_awaits_memory(j) && !job_unplace(j)) /* it is changed like a pending job */
        return commit_write_error(d, e);
    bool is_named = j && (j->array_id != id || one_task);
    if (is_named && j->state == JOB_PENDING && j->array_id && !j->has_run)
        return err_set(e, -EINVAL,
                       "job %s is a task of an array; divvy change %s%" PRIu64
                       " changes all of its waiting tasks",
                       job_label(&j->facts).text, id_prefix(""), j->array_id);
    if (is_named && j->state == JOB_PENDING)
        add_waiting(&l, j);
    else if (!one_task)
        find_waiting(d, id, &l); /* works even if an array's first task has ended */
    if (l.count)
        return change_waiting(d, who, &l, change, &o->note, e);
    if (!one_task && has_task_between_runs(d, id))
        return err_set(e, -EBUSY,
                       "all tasks of array %" PRIu64 " have started; to change one that is between "
                       "two runs, name it: divvy change %s%" PRIu64 "_INDEX OPTIONS",
                       id, id_prefix(""), id);
    if (!j || job_state_ended(j->state))
        return err_set(e, -EALREADY,
                       "job %s has ended; to submit it again: divvy submit --again %s%s",
                       jobs_label(d, id).text, id_prefix(""), jobs_label(d, id).text);
    if (j->state == JOB_ENDING)
        return err_set(e, -EBUSY, "job %s is ending", job_label(&j->facts).text);
    if (!job_change_is_resize(change) || !gpus_shared_by(d, &j->attempt->place))
        return change_running(j, who, change, &o->note, e);
    int r = resize_request(j, o->request, who->uid, change, e);
    return r < 0 ? r : 1;
}

static int check_rights(const struct route_call *c, struct err *e)
{
    struct job_view v = {};
    const char *key = job_change_owners_key(c->body);
    int r = key ? route_find_job(c, c->id, &v, e) : 0;
    if (r < 0 || !key || v.uid == c->who->uid)
        return r;
    return err_set(e, -EPERM,
                   "only the owner of job %s can change its field '%.64s', because the job runs as "
                   "%s; operators can change its resources, limits and scheduling",
                   job_label(&v.facts).text, key, v.user);
}

static void add_warnings(struct daemon *d, uint64_t id, char **note)
{
    const struct job *j = jobs_find(d, id);
    if (!j || j->state != JOB_PENDING)
        return;
    auto_free char *warning = submit_warn_request(d, &j->request);
    auto_free char *side_effect = mig_advice_warn_side_effect(d, j);
    add_note(note, warning);
    add_note(note, side_effect);
    bookings_note_obstacles(d, id, false, note);
}

struct batch_change {
    struct daemon *daemon;
    const struct route_call *call;
    bool has_changed;
    char *note; /* of the first line that was changed */
};

static int change_line(uint64_t id, void *arg, struct err *e)
{
    struct batch_change *b = arg;
    AUTO(waiting) struct waiting l = {};
    auto_free char *note = NULL;
    find_waiting(b->daemon, id, &l);
    if (!l.count)
        return 0;
    int r = change_waiting(b->daemon, b->call->who, &l, b->call->body, &note, e);
    if (r < 0)
        return err_wrap(e, r, "job %" PRIu64, id);
    if (!b->has_changed) {
        add_warnings(b->daemon, id, &note);
        b->note = take_ptr(note);
    }
    b->has_changed = true;
    return (int)l.count;
}

static int change_batch(struct daemon *d, const struct route_call *c, struct err *e)
{
    AUTO(batch_result) struct batch_result result = {};
    struct batch_change b = { .daemon = d, .call = c };
    if (job_change_has(c->body, "next") || job_change_has(c->body, "task_only"))
        return err_set(e, -EINVAL, "batch cannot be combined with next or task_only");
    int r = batch_for_each_line(d, c, c->id, change_line, &b, &result, e);
    auto_free char *note = b.note;
    return r < 0 ? r : commit_defer_json(d, c->req, batch_result_to_json(&result, note));
}

static int change_job(struct daemon *d, struct route_call *c, struct err *e)
{
    bool batch = json_is_true(json_object_get(c->body, "batch"));
    (void)json_object_del(c->body, "batch"); /* it may be absent */
    if (check_rights(c, e) < 0)
        return commit_defer_error(d, c->req, e);
    if (batch)
        return change_batch(d, c, e);
    struct deferred_reply o = { .request = c->req, .kind = DEFERRED_OK, .err = ERR_INIT };
    int r = change(d, c->who, c->id, c->body, &o);
    if (r > 0)
        return 0;
    if (r < 0)
        o.kind = DEFERRED_ERROR;
    else
        add_warnings(d, c->id, &o.note);
    commit_defer_reply(d, &o);
    return 0;
}

/* ---- resubmission ---- */

/* Removes the key, which is not part of the change. */
static bool take_failed(json_t *change)
{
    bool failed = json_is_true(json_object_get(change, "failed"));
    (void)json_object_del(change, "failed"); /* it may be absent */
    return failed;
}

/* Reads the spec, with the rerun's tasks and dependency. Removes "indices" from `change`. */
static int read_for_rerun(struct daemon *d, uint64_t id, json_t *change, bool failed,
                          struct job_spec *ret, struct text *notes, struct err *e)
{
    int r = rerun_read_spec(d, id, ret, e);
    if (r == 0 && failed) {
        r = rerun_select_failed(d, ret, json_get_text(change, "indices"), notes, e);
        (void)json_object_del(change, "indices"); /* it may be absent */
    }
    if (r == 0 && !json_object_get(change, "dependency"))
        r = rerun_keep_dependency(d, ret, notes, e);
    return r;
}

/* With `failed`, returns -EALREADY if nothing needs a rerun. The caller always releases `ret`. */
static int resubmission_spec(struct daemon *d, uint64_t id, json_t *change, bool failed,
                             struct job_spec *ret, struct text *notes, struct err *e)
{
    const char *array = json_string_value(json_object_get(change, "array"));
    bool names_tasks = array && array[0] != '%'; /* job_change_apply handles "%4" */
    if (failed && names_tasks)
        return err_set(e, -EINVAL, "failed selects the tasks; do not name any");
    const json_t *named = json_object_get(change, "dependents_of");
    if (named && !json_is_array(named))
        return err_set(e, -EINVAL, "dependents_of must be a list of job IDs");
    (void)json_object_del(change, "dependents_of"); /* it may be absent */
    int r = read_for_rerun(d, id, change, failed, ret, notes, e);
    if (r < 0)
        return r;
    ret->begin_wall_us = 0;
    if (names_tasks)
        rerun_select_tasks(ret, array, notes);
    else if (!failed)
        r = revisions_select_current(d, ret, e);
    if (r == 0)
        r = corrections_repeat_for_task(d, ret, notes, e);
    if (r < 0)
        return r;
    if (names_tasks || !array)
        (void)json_object_del(change, "array"); /* it may be absent */
    if (!json_object_size(change))
        return 0;
    AUTO(job_spec) struct job_spec old = *ret;
    *ret = (struct job_spec){};
    r = corrections_apply(&old, change, ret, e);
    ret->copy_of = old.copy_of;
    return r;
}

/* The new job runs as the caller, so only the owner may resubmit, not even operators. */
static int check_resubmitter(const struct route_call *c, uint64_t id, struct err *e)
{
    struct job_view v = {};
    int r = route_find_job(c, id, &v, e);
    if (r == 0 && v.uid != c->who->uid)
        r = err_set(e, -EPERM, "job %" PRIu64 " belongs to %s; only its owner can submit it again",
                    v.id, v.user);
    if (r == 0 && job_is_replica(&v.facts))
        r = err_set(e, -EINVAL, "job %" PRIu64 " belongs to service %s, which starts its own jobs",
                    v.id, v.service);
    return r;
}

/* Restores the dependents of the jobs that `change` lists. False if it has no such list. */
static bool restore_listed(struct daemon *d, const struct api_caller *who, const json_t *change,
                           struct text *notes)
{
    const json_t *list = json_object_get(change, "dependents_of");
    size_t count = json_array_size(list);
    auto_free uint64_t *ids = mem_new((count + 1) * sizeof *ids);
    for (size_t i = 0; i < count; i++)
        ids[i] = (uint64_t)json_integer_value(json_array_get(list, i));
    if (count)
        (void)rerun_restore_dependents(d, who, ids, count, change, notes); /* the notes name them */
    return list != NULL;
}

static int resubmit_job(struct daemon *d, struct route_call *c, struct err *e)
{
    AUTO(job_spec) struct job_spec spec = {};
    AUTO(text) struct text notes = TEXT_INIT;
    struct deferred_reply reply = { .request = c->req, .kind = DEFERRED_SUBMITTED };
    int r = check_resubmitter(c, c->id, e);
    if (r == 0)
        r = route_read_body(c, API_BODY_OBJECT, e);
    if (r < 0)
        return r;
    bool failed = take_failed(c->body);
    auto_json json_t *change = json_copy(c->body); /* The next call removes keys. */
    r = resubmission_spec(d, c->id, c->body, failed, &spec, &notes, e);
    bool only_dependents = failed && r == -EALREADY;
    if (r == 0)
        r = submit_accept(d, c, &spec, &notes, &reply.id, e);
    else if (only_dependents)
        r = submit_skip_ids(d, c, e);
    if (r < 0)
        return commit_defer_error(d, c->req, e);
    uint64_t restored = failed ? rerun_restore_dependents(d, c->who, &c->id, 1, change, &notes) : 0;
    if (!restore_listed(d, c->who, change, &notes) && !failed)
        rerun_offer_dependents(d, c->who->uid, reply.id, &notes);
    if (only_dependents)
        reply.id = restored;
    if (!reply.id && notes.len) /* why nothing was restored */
        (void)err_set(e, -EINVAL, "%s", notes.buf);
    if (!reply.id)
        return commit_defer_error(d, c->req, e);
    reply.note = notes.len ? text_take(&notes) : NULL;
    commit_defer_reply(d, &reply);
    return 0;
}

/* With the job's PATH, a client can tell which program a copy would run. */
static int show_search_path(struct daemon *d, struct route_call *c, struct err *e)
{
    AUTO(job_spec) struct job_spec spec = {};
    int r = check_resubmitter(c, c->id, e);
    if (r == 0)
        r = store_job_spec(d->store, c->id, &spec, e);
    if (r < 0)
        return r;
    json_t *j = json_object();
    json_put_text(j, "path", spec.container.image ? NULL : environment_find(spec.env, "PATH"));
    return route_reply(c, j);
}

/* On another server, the IDs of a dependency would mean other jobs. */
static int check_independent(const struct route_call *c, struct err *e)
{
    struct job_view v = {};
    int r = route_find_job(c, c->id, &v, e);
    if (r < 0)
        return r;
    const json_t *changed = json_object_get(c->body, "dependency");
    bool still_depends = v.dependency && !v.start_wall_us;
    if (changed ? json_is_string(changed) : still_depends)
        return err_set(e, -EINVAL,
                       "a copy on another server cannot have a dependency; to run it without one, "
                       "give --dependency none");
    return 0;
}

static int export_copy(struct daemon *d, struct route_call *c, struct err *e)
{
    AUTO(job_spec) struct job_spec spec = {};
    AUTO(text) struct text notes = TEXT_INIT; /* they describe a copy on this server */
    int r = check_resubmitter(c, c->id, e);
    if (r == 0)
        r = route_read_body(c, API_BODY_OBJECT, e);
    if (r == 0)
        r = check_independent(c, e);
    if (r == 0)
        r = resubmission_spec(d, c->id, c->body, take_failed(c->body), &spec, &notes, e);
    if (r < 0)
        return r;
    free((char *)take_ptr(spec.dependency));
    spec.append |= shared_outputs_possible(&spec); /* that server cannot name the file's writer */
    auto_free char *stored = (char *)take_ptr(spec.params);
    spec.params = stored ? job_params_without_marks(stored) : NULL;
    return route_reply(c, job_spec_to_json(&spec, true));
}

/* The copies of one request for a batch. */
struct copies {
    struct job_spec *specs;
    struct text *notes;
    uint64_t *failed; /* the IDs of the items with "failed" */
    json_t *change;   /* one of those items: the first with a snapshot, if any */
    json_t *listing;  /* the last item with "dependents_of", or NULL */
    size_t count, failed_count;
};

static void copies_done(struct copies *l)
{
    for (size_t i = 0; i < l->count; i++) {
        job_spec_done(&l->specs[i]);
        text_done(&l->notes[i]);
    }
    free(l->specs);
    free(l->notes);
    free(l->failed);
    json_decref(l->change);
    json_decref(l->listing);
}

static int add_copy(struct daemon *d, struct route_call *c, json_t *item, struct copies *l,
                    struct err *e)
{
    size_t i = l->count++;
    json_int_t id = json_get_integer(item, "id");
    l->notes[i] = (struct text)TEXT_INIT;
    if (id <= 0 || json_object_del(item, "id") < 0)
        return err_set(e, -EINVAL, "jobs[%zu] has no id", i);
    int r = check_resubmitter(c, (uint64_t)id, e);
    if (r < 0)
        return r;
    bool failed = take_failed(item);
    if (failed && !json_object_get(l->change, "snapshot")) {
        json_decref(l->change);
        l->change = json_copy(item);
    }
    if (json_object_get(item, "dependents_of")) {
        json_decref(l->listing);
        l->listing = json_copy(item);
    }
    if (failed)
        l->failed[l->failed_count++] = (uint64_t)id;
    return resubmission_spec(d, (uint64_t)id, item, failed, &l->specs[i], &l->notes[i], e);
}

/* Restores the dependents of the accepted copies, and completes their notes in `response`. */
static void finish_copies(struct daemon *d, const struct api_caller *who, struct copies *l,
                          json_t *response)
{
    json_t *notes = json_object_get(response, "notes");
    size_t accepted = json_array_size(notes);
    if (accepted && l->failed_count)
        (void)rerun_restore_dependents(d, who, l->failed, l->failed_count, l->change,
                                       &l->notes[accepted - 1]);
    if (accepted)
        (void)restore_listed(d, who, l->listing, &l->notes[accepted - 1]); /* it may have none */
    for (size_t i = 0; i < accepted; i++) {
        const char *own = json_string_value(json_array_get(notes, i));
        if (!l->notes[i].len)
            continue;
        if (own)
            text_add(rerun_note(&l->notes[i]), own);
        (void)json_array_set_new(notes, i, json_string(l->notes[i].buf)); /* the index exists */
    }
}

/* Each item of "jobs" is a change with the "id" of the job to copy. */
static int resubmit_batch(struct daemon *d, struct route_call *c, struct err *e)
{
    struct deferred_reply reply = { .request = c->req, .kind = DEFERRED_BATCH };
    struct fields f;
    fields_open(&f, c->body, "the body", e);
    json_t *jobs = fields_array(&f, "jobs", FIELD_REQUIRED, JOB_BATCH_MAX);
    int r = fields_close(&f, FIELDS_STRICT);
    size_t count = json_array_size(jobs);
    AUTO(copies)
    struct copies l = { .specs = mem_new((count + 1) * sizeof *l.specs),
                        .notes = mem_new((count + 1) * sizeof *l.notes),
                        .failed = mem_new((count + 1) * sizeof *l.failed) };
    for (size_t i = 0; r == 0 && i < count; i++)
        r = add_copy(d, c, json_array_get(jobs, i), &l, e);
    if (r == 0)
        r = submit_accept_batch(d, c, l.specs, count, &reply.json, e);
    if (r < 0)
        return r;
    finish_copies(d, c->who, &l, reply.json);
    commit_defer_reply(d, &reply);
    return 0;
}

const struct api_route job_update_routes[] = {
    { "PATCH", "/v1/jobs/{}", ROUTE_OWNER, change_job, API_BODY_OBJECT },
    { "POST", "/v1/jobs/{}/params", ROUTE_ANYBODY, revisions_respond, API_BODY_JSON },
    { "GET", "/v1/jobs/{}/path", ROUTE_ANYBODY, show_search_path },
    { "POST", "/v1/jobs/{}/again", ROUTE_ANYBODY, resubmit_job, .query = submit_query },
    { "POST", "/v1/jobs/{}/copy", ROUTE_ANYBODY, export_copy },
    { "POST", "/v1/batch/again", ROUTE_ANYBODY, resubmit_batch, API_BODY_OBJECT,
      .query = submit_batch_query },
    { NULL },
};
