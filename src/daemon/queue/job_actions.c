/* The verbs that act on jobs, arrays and batch files, from cancel to signal. */
#include "daemon/daemon.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>

#include "base/location/id_prefix.h"
#include "base/log.h"
#include "daemon/jobs/changed_by.h"
#include "daemon/jobs/holds.h"
#include "daemon/jobs/jobs.h"
#include "daemon/jobs/paused.h"
#include "daemon/jobs/readmission.h"
#include "daemon/jobs/retries.h"
#include "daemon/jobs/stop.h"
#include "daemon/jobs/start_retries.h"
#include "daemon/users/users.h"
#include "daemon/queue/batch_requests.h"
#include "daemon/queue/queue.h"
#include "daemon/store/job_dependencies.h"
#include "core/job/job_array.h"
#include "core/proto/job_signal.h"
#include "daemon/api/route.h"

/* One request, which may affect many jobs. */
struct action {
    struct daemon *daemon;
    const struct api_caller *who;
    enum job_action what;
    const struct job_signal *signal; /* with JOB_ACTION_SIGNAL */
    const struct job *affected;      /* one of the jobs, unless they were cancelled */
    bool waiting_only;               /* with JOB_ACTION_CANCEL: a job that has started is refused */
    bool by_filter;        /* the jobs were selected by a filter or as a sweep, not named */
    bool singly;           /* the item names tasks or a line, and not a whole array */
    bool whole_array;      /* it is the ID of an array, without indices */
    bool skips_unsuitable; /* a job in the wrong state is no failure */
    size_t done, failed;
    size_t started;   /* how many of those that were held have no further run before them */
    size_t paused;    /* the jobs that a release has left paused */
    struct err first; /* first failure */
    bool mixed;       /* a later failure has another code */
};

/* It replaces an automatic hold, which a rerun or --after-restore would release. */
static int hold(struct job *j, const struct api_caller *who, struct err *e)
{
    enum job_hold asked = who->uid == j->uid ? JOB_HOLD_USER : JOB_HOLD_OPERATOR;
    if (j->hold == asked || j->hold == JOB_HOLD_OPERATOR)
        return 0;
    return job_set_hold(j, asked, NULL, e);
}

static bool is_in_queue(const struct job *j)
{
    return j->state == JOB_PENDING || j->state == JOB_PREPARING;
}

/* Does a command about waiting jobs reach it? One that has started, it must name. */
static bool counts_as_waiting(const struct action *a, const struct job *j)
{
    bool is_named = !a->by_filter && !a->skips_unsuitable && !a->whole_array;
    return is_named ? is_in_queue(j) : job_awaits_first_run(&j->facts);
}

static bool awaits_new_try(const struct job *j)
{
    bool failed_to_start = j->state == JOB_PENDING && j->start_failed_wall_us;
    bool awaits_probe = j->retry_delayed && !j->hold; /* ending a hold repairs no directory */
    return failed_to_start || awaits_probe;
}

static bool can_be_released(const struct job *j)
{
    return j->hold || j->retry_wall_us || awaits_new_try(j);
}

static int release(struct job *j, const struct api_caller *who, struct err *e)
{
    bool tries_again = awaits_new_try(j);
    if (!can_be_released(j) && j->paused_by_owner)
        return err_set(e, -EALREADY,
                       "job %s is paused, and not held; divvy resume %s%s continues it",
                       job_label(&j->facts).text, id_prefix(""), job_label(&j->facts).text);
    if (!can_be_released(j))
        return err_set(e, -EALREADY, "job %s is not held", job_label(&j->facts).text);
    if (j->hold == JOB_HOLD_OPERATOR && !who->is_operator)
        return err_set(e, -EPERM, "job %s is held by an operator; only operators can release it",
                       job_label(&j->facts).text);
    readmission_request(j);
    int r = job_set_hold(j, JOB_HOLD_NONE, NULL, e);
    if (r == 0 && tries_again)
        start_retries_release(j);
    if (r == 0 && j->retry_wall_us)
        retries_end_delay(j);
    return r;
}

static int pause_or_hold(const struct action *a, struct job *j, struct err *e)
{
    return job_awaits_first_run(&j->facts) ? hold(j, a->who, e) : job_pause(j, false, e);
}

static int resume(const struct action *a, struct job *j, struct err *e)
{
    bool was_paused = j->paused_by_owner;
    int r = was_paused ? job_resume(j, e) : 0;
    if (r == 0 && can_be_released(j))
        return release(j, a->who, e);
    if (r == 0 && !was_paused)
        return err_set(e, -EALREADY, "job %s is not held or paused", job_label(&j->facts).text);
    return r;
}

static bool reaches_whole_job(const struct job_signal *s)
{
    bool has_target = s->to != SIGNAL_TARGET_DEFAULT && s->to != SIGNAL_TARGET_ALL;
    return !has_target && s->step == JOB_SIGNAL_NO_STEP;
}

static bool ends_pause(const struct job *j, const struct job_signal *s)
{
    return s->signal == SIGCONT && reaches_whole_job(s) && j->paused_by_owner;
}

/* SIGSTOP pauses a job on its GPU. Other signals are delivered at once, and are not stored. */
static int send_signal(struct job *j, const struct job_signal *s, struct err *e)
{
    auto_close int dir = -1;
    if (ends_pause(j, s))
        return job_resume(j, e);
    if (j->state != JOB_RUNNING)
        return err_set(e, -EBUSY, "job %s is %s; only running jobs can be sent a signal",
                       job_label(&j->facts).text, job_state_name(j->state));
    if (s->signal == SIGSTOP && reaches_whole_job(s))
        return j->paused_by_owner ? 0 : job_pause(j, true, e);
    int r = jobdir_open(j->daemon->paths.jobs, j->id, j->attempt->number, &dir, e);
    return r < 0 ? r : jobdir_write_signal(dir, s, e);
}

static int cancel(const struct action *a, struct job *j, struct err *e)
{
    const char *who = user_name(a->daemon, a->who->uid);
    bool withdraws = a->singly && !a->by_filter && a->who->uid == j->uid;
    if (a->waiting_only && !counts_as_waiting(a, j))
        return err_set(e, -EBUSY, "job %s has started, so it was not cancelled",
                       job_label(&j->facts).text);
    if (withdraws && (j->array_id || j->batch_id))
        return job_withdraw(j, WITHDRAWAL_SINGLY, e) ? 0 : e->code;
    return job_cancel(j, STOP_CANCEL, who, e) ? 0 : e->code;
}

static int act_on(struct action *a, struct job *j, struct err *e)
{
    bool allowed = a->what == JOB_ACTION_CANCEL || a->what == JOB_ACTION_SIGNAL;
    if (!allowed && replica_refuse_request(j, "held, paused or requeued", e) < 0)
        return e->code;
    switch (a->what) {
    case JOB_ACTION_CANCEL:
        return cancel(a, j, e);
    case JOB_ACTION_HOLD:
        a->started += (!is_in_queue(j) || j->moving) && !job_expects_rerun(j);
        return hold(j, a->who, e);
    case JOB_ACTION_RELEASE:
        return release(j, a->who, e);
    case JOB_ACTION_PAUSE:
        return pause_or_hold(a, j, e);
    case JOB_ACTION_RESUME:
        return resume(a, j, e);
    case JOB_ACTION_SIGNAL:
        return send_signal(j, a->signal, e);
    case JOB_ACTION_REQUEUE_HOLD: {
        int r = !is_in_queue(j) ? job_requeue(j, user_name(a->daemon, a->who->uid), e) : 0;
        return r < 0 ? r : hold(j, a->who, e);
    }
    case JOB_ACTION_REQUEUE:
        break;
    }
    return job_requeue(j, user_name(a->daemon, a->who->uid), e);
}

/* The record of a cancellation already names its author, and a signal changes nothing in the job. */
static int record_author(struct action *a, struct job *j, struct err *e)
{
    if (a->what == JOB_ACTION_CANCEL)
        return 0;
    a->affected = j;
    return a->what == JOB_ACTION_SIGNAL ? 0 : job_set_changed_by(j, a->who->uid, e);
}

static void log_author(const struct action *a)
{
    static const char *const verbs[] = {
        [JOB_ACTION_HOLD] = "held",        [JOB_ACTION_RELEASE] = "released",
        [JOB_ACTION_REQUEUE] = "requeued", [JOB_ACTION_REQUEUE_HOLD] = "requeued and held",
        [JOB_ACTION_SIGNAL] = "signalled", [JOB_ACTION_PAUSE] = "paused",
        [JOB_ACTION_RESUME] = "resumed",
    };
    if (a->affected && a->done)
        job_log_author(a->affected, a->done, a->who->uid, verbs[a->what]);
}

/* Only the first failure is reported, so the others need no query for the job's label. */
static int refuse_ended(const struct action *a, uint64_t id, struct err *e)
{
    if (a->failed)
        return -EALREADY;
    return err_set(e, -EALREADY, "job %s has ended already", jobs_label(a->daemon, id).text);
}

static bool suits(const struct action *a, const struct job *j)
{
    struct stop requeue = stop_by_rule(STOP_REQUEUE);
    if (!j || job_state_ended(j->state))
        return false;
    switch (a->what) {
    case JOB_ACTION_HOLD:
        return job_awaits_first_run(&j->facts);
    case JOB_ACTION_RELEASE:
        return can_be_released(j);
    case JOB_ACTION_RESUME:
        return can_be_released(j) || j->paused_by_owner;
    case JOB_ACTION_SIGNAL:
        return j->state == JOB_RUNNING || ends_pause(j, a->signal);
    case JOB_ACTION_REQUEUE:
    case JOB_ACTION_REQUEUE_HOLD:
        return j->state == JOB_RUNNING && job_would_rerun(j, &requeue);
    case JOB_ACTION_CANCEL:
    case JOB_ACTION_PAUSE:
        break;
    }
    return true;
}

static void act(struct action *a, uint64_t id)
{
    struct err e = ERR_INIT;
    struct job *j = jobs_find(a->daemon, id);
    a->paused += a->what == JOB_ACTION_RELEASE && j && j->paused_by_owner;
    if (a->skips_unsuitable && !suits(a, j))
        return;
    int r = j && !job_state_ended(j->state) ? act_on(a, j, &e) : refuse_ended(a, id, &e);
    if (r >= 0 && j)
        r = record_author(a, j, &e);
    if (r < 0 && !a->failed++)
        a->first = e;
    a->mixed |= r < 0 && r != a->first.code;
    a->done += r >= 0;
}

/* A signal goes only to the running tasks of an array, and a hold only to the waiting ones. */
static bool is_meant_by_array(const struct action *a, const struct job *j)
{
    if (a->what == JOB_ACTION_SIGNAL || a->what == JOB_ACTION_HOLD)
        return suits(a, j);
    return j && !job_state_ended(j->state);
}

static void act_on_array(struct action *a, const struct eligibility *w)
{
    uint64_t id = w->id;
    size_t count = w->array.count;
    a->whole_array = true;
    for (size_t i = 0; i < count; i++) {
        const struct job *j = jobs_find(a->daemon, eligibility_task_id(w, i));
        if (is_meant_by_array(a, j))
            act(a, j->id);
    }
    if (a->done || a->failed || a->skips_unsuitable)
        return;
    if (a->what == JOB_ACTION_SIGNAL)
        a->failed = err_set(&a->first, -EBUSY, "no task of array %" PRIu64 " is running", id) < 0;
    if (a->what == JOB_ACTION_HOLD)
        a->failed = err_set(&a->first, -EBUSY,
                            "all tasks of array %" PRIu64 " have started; to hold the next run of "
                            "one, name it: divvy hold %s%" PRIu64 "_INDEX",
                            id, id_prefix(""), id) < 0;
}

static int act_on_tasks(struct action *a, uint64_t id, const char *indices, struct err *e)
{
    AUTO(job_array) struct job_array all = {};
    AUTO(job_array) struct job_array some = {};
    auto_free char *words = NULL;
    int r = store_array_indices(a->daemon->store, id, &words, e);
    if (r == 0)
        r = job_array_parse(words, &all, e);
    if (r == 0)
        r = job_array_parse(indices, &some, e);
    for (size_t i = 0; r == 0 && i < some.count; i++)
        if (job_array_position(&all, some.indices[i]) < 0)
            r = err_set(e, -ENOENT, "array %" PRIu64 " has no task %u; it has %s", id,
                        some.indices[i], words);
    a->singly = some.count < all.count || some.count == 1;
    for (size_t i = 0; r == 0 && i < some.count; i++)
        act(a, job_array_task_id(&all, id, (size_t)job_array_position(&all, some.indices[i])));
    return r;
}

/* Returns an error only if the action failed for every job. `a` holds the counts. */
static int act_on_item(struct action *a, uint64_t id, const char *indices)
{
    const struct eligibility *w = eligibility_of(a->daemon, id);
    int r = 0;
    a->singly = !w || !w->array.count;
    if (indices)
        r = act_on_tasks(a, id, indices, &a->first);
    else if (!a->singly)
        act_on_array(a, w);
    else
        act(a, id);
    log_author(a);
    return r < 0 || (a->failed && !a->done) ? a->first.code : 0;
}

static char *note_of_started(const struct action *a)
{
    const struct job *j = a->affected;
    if (a->done > 1)
        return text_fmt(
            "%zu of %zu tasks had started; they are held only if they return to the queue",
            a->started, a->done);
    struct text t = TEXT_INIT;
    text_addf(&t, "job %s has started, so it is held only if it returns to the queue",
              job_label(&j->facts).text);
    struct stop requeue = stop_by_rule(STOP_REQUEUE);
    if (j->state != JOB_ENDING && job_would_rerun(j, &requeue))
        text_addf(&t, "; divvy requeue %s%s stops it and puts it back", id_prefix(""),
                  job_label(&j->facts).text);
    return text_take(&t);
}

static char *note_of_paused(size_t count)
{
    if (count == 1)
        return text_dup("1 job stays paused; divvy resume continues it");
    return text_fmt("%zu jobs stay paused; divvy resume continues them", count);
}

/* Describes a partial failure or a hold that comes late, or returns NULL. The caller frees it. */
static char *note_of(const struct action *a)
{
    static const char *const verbs[] = {
        [JOB_ACTION_CANCEL] = "cancelled",  [JOB_ACTION_HOLD] = "held",
        [JOB_ACTION_RELEASE] = "released",  [JOB_ACTION_REQUEUE] = "requeued",
        [JOB_ACTION_REQUEUE_HOLD] = "held", [JOB_ACTION_SIGNAL] = "sent the signal to",
        [JOB_ACTION_PAUSE] = "paused",      [JOB_ACTION_RESUME] = "resumed",
    };
    if (a->paused)
        return note_of_paused(a->paused);
    if (!a->failed)
        return a->started ? note_of_started(a) : NULL;
    auto_free char *count =
        text_fmt("%s %zu of %zu tasks", verbs[a->what], a->done, a->done + a->failed);
    if (!a->mixed && a->what == JOB_ACTION_RELEASE && a->first.code == -EALREADY)
        return text_fmt("%s; no others were held", count);
    return text_fmt("%s; %s%s", count, a->failed > 1 ? "the first error: " : "", a->first.text);
}

/* `model` is an action that has not begun. It counts the jobs that stay paused. */
static int act_on_line(uint64_t id, void *model, struct err *e)
{
    struct action *all = model, a = *all;
    a.by_filter = true;
    a.skips_unsuitable |= a.what == JOB_ACTION_HOLD;
    int r = act_on_item(&a, id, NULL);
    all->paused = a.paused;
    if (r == 0)
        return (int)a.done;
    *e = a.first;
    return e->code;
}

/* Reads the rest of the body, and acts on the jobs that it selects. It does not wait for an exit. */
static int respond(const struct route_call *c, struct action *a, struct fields *f, struct err *e)
{
    AUTO(batch_result) struct batch_result result = {};
    const char *indices = fields_text(f, "indices", FIELD_OPTIONAL, JOB_ARRAY_TEXT_MAX);
    bool batch = fields_bool(f, "batch", false);
    a->skips_unsuitable = fields_bool(f, "skip_unsuitable", false);
    int r = fields_close(f, FIELDS_STRICT);
    if (r == 0 && batch && indices)
        r = err_set(e, -EINVAL, "batch cannot be combined with indices");
    if (r == 0 && batch)
        r = batch_for_each_line(a->daemon, c, c->id, act_on_line, a, &result, e);
    if (r < 0)
        return r;
    if (!batch && act_on_item(a, c->id, indices) < 0)
        return commit_defer_error(a->daemon, c->req, &a->first);
    if (!batch && (a->done || !a->skips_unsuitable))
        return commit_defer_ok(a->daemon, c->req, note_of(a));
    if (!batch)
        result.jobs = json_array();
    auto_free char *note = note_of(a);
    return commit_defer_json(a->daemon, c->req, batch_result_to_json(&result, note));
}

static int control(struct daemon *d, const struct route_call *c, enum job_action what,
                   struct err *e)
{
    struct action a = { .daemon = d, .who = c->who, .what = what, .first = ERR_INIT };
    struct fields f;
    fields_open(&f, c->body, "the body", e);
    if (what == JOB_ACTION_REQUEUE && fields_bool(&f, "hold", false))
        a.what = JOB_ACTION_REQUEUE_HOLD;
    a.waiting_only = what == JOB_ACTION_CANCEL && fields_bool(&f, "waiting_only", false);
    return respond(c, &a, &f, e);
}

static int cancel_job(struct daemon *d, struct route_call *c, struct err *e)
{
    return control(d, c, JOB_ACTION_CANCEL, e);
}

static int hold_job(struct daemon *d, struct route_call *c, struct err *e)
{
    return control(d, c, JOB_ACTION_HOLD, e);
}

static int release_job(struct daemon *d, struct route_call *c, struct err *e)
{
    return control(d, c, JOB_ACTION_RELEASE, e);
}

static int pause_job(struct daemon *d, struct route_call *c, struct err *e)
{
    return control(d, c, JOB_ACTION_PAUSE, e);
}

static int resume_job(struct daemon *d, struct route_call *c, struct err *e)
{
    return control(d, c, JOB_ACTION_RESUME, e);
}

static int requeue_job(struct daemon *d, struct route_call *c, struct err *e)
{
    return control(d, c, JOB_ACTION_REQUEUE, e);
}

static int signal_job(struct daemon *d, struct route_call *c, struct err *e)
{
    struct job_signal signal;
    struct action a = {
        .daemon = d, .who = c->who, .what = JOB_ACTION_SIGNAL, .signal = &signal, .first = ERR_INIT
    };
    struct fields f;
    fields_open(&f, c->body, "the body", e);
    job_signal_get(&f, &signal);
    return respond(c, &a, &f, e);
}

static void add_failure(json_t *failed, uint64_t id, const struct err *e)
{
    json_t *j = json_object();
    json_put_u64(j, "id", id);
    json_put_i64(j, "code", e->code);
    json_put_text(j, "message", e->text);
    json_add(failed, j);
}

/* Moves the jobs that the caller may not control to `failed`. Returns the number that remain. */
static size_t keep_permitted(const struct route_call *c, struct api_tasks *items, size_t count,
                             json_t *failed)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        struct err why = ERR_INIT;
        if (route_check_owner(c, items[i].id, &why) < 0)
            add_failure(failed, items[i].id, &why);
        else
            items[kept++] = items[i];
    }
    return kept;
}

/* Returns the number of jobs. */
static size_t cancel_batch(const struct route_call *c, struct action *a, uint64_t member,
                           json_t *done, json_t *failed)
{
    AUTO(batch_result) struct batch_result result = {};
    a->skips_unsuitable = true; /* Cancelling a line may end its dependents. */
    if (batch_for_each_line(a->daemon, c, member, act_on_line, a, &result, &result.refused) == 0)
        (void)json_array_extend(done, result.jobs); /* both are arrays */
    if (result.refused.code)
        add_failure(failed, member, &result.refused);
    return result.count;
}

/* Removes it, since api_read_tasks refuses other keys. */
static bool take_flag(json_t *body, const char *key)
{
    bool is_set = json_is_true(json_object_get(body, key));
    (void)json_object_del(body, key); /* it may be absent */
    return is_set;
}

/* Cancels them in order and in one transaction, so that none starts in between. */
static int cancel_jobs(struct daemon *d, struct route_call *c, struct err *e)
{
    auto_free struct api_tasks *items = NULL;
    size_t count = 0;
    bool by_filter = take_flag(c->body, "by_filter");
    bool waiting_only = take_flag(c->body, "waiting_only");
    int r = api_read_tasks(c->body, &items, &count, e);
    if (r < 0)
        return r;
    json_t *failed = json_array();
    count = keep_permitted(c, items, count, failed);
    json_t *done = json_array();
    json_t *notes = json_array();
    size_t jobs = 0;
    for (size_t i = 0; i < count; i++) {
        struct action a = { .daemon = d,
                            .who = c->who,
                            .what = JOB_ACTION_CANCEL,
                            .by_filter = by_filter,
                            .waiting_only = waiting_only,
                            .first = ERR_INIT };
        if (items[i].batch) {
            jobs += cancel_batch(c, &a, items[i].id, done, failed);
            continue;
        }
        if (act_on_item(&a, items[i].id, items[i].indices) < 0) {
            add_failure(failed, items[i].id, &a.first);
            continue;
        }
        jobs += a.done;
        json_add(done, json_integer((json_int_t)items[i].id));
        auto_free char *note = note_of(&a);
        if (note)
            json_add(notes, json_string(note));
    }
    json_t *j = json_object();
    json_put(j, "done", done);
    json_put_u64(j, "count", jobs);
    json_put(j, "notes", notes);
    json_put(j, "failed", failed);
    return commit_defer_json(d, c->req, j);
}

const struct api_route job_action_routes[] = {
    { "POST", "/v1/cancel", ROUTE_ANYBODY, cancel_jobs, API_BODY_JSON },
    { "POST", "/v1/jobs/{}/cancel", ROUTE_OWNER, cancel_job, API_BODY_OPTIONAL },
    { "POST", "/v1/jobs/{}/hold", ROUTE_OWNER, hold_job, API_BODY_OPTIONAL },
    { "POST", "/v1/jobs/{}/release", ROUTE_OWNER, release_job, API_BODY_OPTIONAL },
    { "POST", "/v1/jobs/{}/pause", ROUTE_OWNER, pause_job, API_BODY_OPTIONAL },
    { "POST", "/v1/jobs/{}/resume", ROUTE_OWNER, resume_job, API_BODY_OPTIONAL },
    { "POST", "/v1/jobs/{}/requeue", ROUTE_OWNER, requeue_job, API_BODY_OPTIONAL },
    { "POST", "/v1/jobs/{}/signal", ROUTE_OWNER, signal_job, API_BODY_JSON },
    { NULL },
};
