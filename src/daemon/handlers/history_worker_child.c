/* The history worker process; see history_worker.h. */
#include "daemon/handlers/history_worker.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "daemon/jobs/notes/task_record.h"
#include "daemon/store/history/job_notes.h"
#include "daemon/store/recovery/damage.h"
#include "host/driver/ipc/message.h"
#include "base/macros.h"
#include "base/parse/json_writer.h"
#include "daemon/store/usage_ledger.h"
#include "daemon/store/history/unmanaged_sessions.h"
#include "daemon/store/history/period_summary.h"
#include "daemon/store/ended_jobs.h"
#include "daemon/store/job_dependencies.h"
#include "daemon/store/preemptions.h"
#include "daemon/store/task_specs.h"
#include "core/job/job_json.h"
#include "core/job/job_params.h"
#include "core/efficiency/job_summary.h"
#include "core/messages/reason.h"

/* Size limits for a page with details: a command can be 128 KiB, and the loop parses each spec. */
#define ROWS_BYTES (8u << 20)
#define SPECS_BYTES (1u << 20)
#define BRIEF_BYTES (256u << 10) /* the API cuts the page to its own limit */

/* The reply being built. */
struct reply {
    struct store *store;
    json_t *ids, *rows, *specs;
    size_t limit;
    bool more;
    struct job_filter shows; /* only its fields for the visibility of details are used */
    size_t bytes;            /* of rows that are brief, or have details or parameters */
    struct params_cache params;
    struct job_spec own_spec; /* of the last task, if it has one */
    struct job_spec spec;
    uint64_t spec_of; /* the job or array that `spec` belongs to; 0: none */
};

/* A row that has only a reason text gets no structured reason. */
static const struct reason *read_why(const struct job_row *row, struct reason *ret)
{
    ret->count = 0;
    if (row->why && reason_from_json(row->why, ret, NULL) < 0)
        ret->count = 0; /* written by a newer version */
    else if (!row->why && !row->reason[0])
        reason_add_exit(ret, &row->last.exit, row->limit_us);
    return ret->count ? ret : NULL;
}

/* The job has ended between two runs, so its sums already have its last attempt. */
static void show_last_run(struct job_view *v)
{
    int64_t span_us = v->start_wall_us ? MAX_OF(v->exit.ended_wall_us - v->start_wall_us, 0) : 0;
    int64_t last_us = MIN_OF(span_us, v->past_run_us);
    v->left_wall_us = v->start_wall_us + last_us;
    v->past_run_us -= last_us;
    v->earlier_run_us = MAX_OF(v->earlier_run_us - last_us, 0);
}

void job_view_from_row(const struct job_row *row, struct reason *why, struct job_view *ret)
{
    *ret = (struct job_view){ .facts = row->facts,
                              .reason = row->reason[0] ? row->reason : NULL,
                              .why = read_why(row, why),
                              .place = row->last.place,
                              .attempt = row->last.attempt,
                              .tasks = request_tasks(&row->request),
                              .start_wall_us = row->last.started_wall_us,
                              .end_wall_us = row->ended_wall_us,
                              .exit = row->last.exit,
                              .enforced = -1 };
    ret->mem_bytes = ret->cpu_milli = 0; /* job_view_add_spec fills in the requested amounts */
    if ((row->has_run || row->retried) && row->last.outcome == JOB_PENDING)
        show_last_run(ret);
}

void job_view_add_spec(const struct job_spec *s, struct job_view *v)
{
    v->command = s->command;
    v->array = s->array;
    v->params = s->params;
    v->dependency = s->dependency;
    v->recall_signal = s->recall_signal;
    v->no_requeue = s->no_requeue;
    if (s->mem_bytes)
        v->mem_bytes = s->mem_bytes;
    if (s->cpu_milli)
        v->cpu_milli = s->cpu_milli;
}

void params_cache_done(struct params_cache *cache)
{
    json_decref(cache->spec);
    json_decref(cache->own);
    json_decref(cache->notes);
    param_table_done(&cache->table);
}

static json_t *own_spec_json(struct store *s, const struct job_view *v)
{
    return v->array_id && v->attempt ? store_task_spec_json(s, v->id) : NULL;
}

void job_view_add_params(struct store *s, const struct job_filter *f, struct params_cache *cache,
                         struct job_view *v)
{
    uint64_t id = v->array_id ? v->array_id : v->id;
    if (!f->sees_all && f->viewer != v->uid)
        return;
    v->shows_params = true;
    /* Each line of a batch file has its own spec, which is too slow to read for a long list. */
    if (!v->has_params && (!v->batch_id || cache->batch_rows++ >= JOB_BATCH_MAX))
        return;
    if (cache->id != id) {
        json_decref(take_ptr(cache->spec));
        if (v->has_params)
            (void)store_submitted_spec_json(s, id, &cache->spec, NULL); /* it may be pruned */
        else
            cache->spec = store_submitted_argv_json(s, id);
        cache->id = id;
        if (param_table_parse(json_get_text(cache->spec, "params"), &cache->table, NULL) < 0)
            param_table_done(&cache->table);
    }
    json_decref(cache->own);
    cache->own = own_spec_json(s, v);
    const json_t *spec = cache->own ? cache->own : cache->spec;
    v->params = json_get_text(spec, "params");
    v->param_table = v->params ? &cache->table : NULL;
    if (job_params_has_unused(v->params) && v->attempt) { /* It may have run an earlier command. */
        json_decref(cache->notes);
        v->notes = cache->notes = store_job_notes(s, v->id, v->attempt);
    }
    v->arguments =
        v->params ? NULL : task_arguments(v->name, spec, cache->arguments, sizeof cache->arguments);
}

static bool may_be_large(const struct reply *r, const json_t *job)
{
    if (r->shows.details || r->shows.brief)
        return true;
    return json_object_get(job, "params") || json_object_get(job, "arguments") ||
           json_object_get(job, "result") || json_object_get(job, "cwd");
}

/* Queries fetch one extra row, to detect that there is another page. */
static int add(struct reply *r, uint64_t number, json_t *job)
{
    if (json_array_size(r->rows) == r->limit ||
        r->bytes > (r->shows.brief ? BRIEF_BYTES : ROWS_BYTES)) {
        r->more = true;
        return 1;
    }
    auto_free char *text = json_write_compact(job);
    if (text) {
        r->bytes += may_be_large(r, job) ? strlen(text) : 0;
        json_add(r->ids, json_integer((json_int_t)number));
        json_add(r->rows, json_string(text));
    }
    return 0;
}

/* ---- jobs ---- */

/* The tasks of an array are consecutive and share a spec, so the last spec is cached. */
static enum job_visibility add_details(struct reply *r, struct job_view *v)
{
    uint64_t first = v->array_id ? v->array_id : v->id;
    auto_json json_t *json = NULL;
    if (!r->shows.details)
        return JOB_VIEW_PUBLIC;
    if (r->spec_of != first) {
        job_spec_done(&r->spec);
        r->spec_of = 0;
        if (store_submitted_spec_json(r->store, first, &json, NULL) < 0 ||
            job_spec_from_json_lenient(json, &r->spec, NULL) < 0)
            return JOB_VIEW_PUBLIC; /* report the job without details */
        r->spec_of = first;
    }
    auto_json json_t *own = own_spec_json(r->store, v);
    job_spec_done(&r->own_spec);
    bool has_own = own && job_spec_from_json_lenient(own, &r->own_spec, NULL) == 0;
    job_view_add_spec(has_own ? &r->own_spec : &r->spec, v);
    v->array = r->spec.array;
    v->dependency = r->spec.dependency;
    return job_filter_visibility(&r->shows, v->uid);
}

static int add_job(const struct job_row *row, void *arg)
{
    struct reply *r = arg;
    struct job_view v;
    struct preempted_row gone = {};
    struct reason why;
    job_view_from_row(row, &why, &v);
    if (store_read_preempted(r->store, row->id, 0, &gone, NULL) == 0 && gone.times)
        v.preempted = (struct job_preempted){
            .times = gone.times, .wall_us = gone.wall_us, .by = gone.by, .user = gone.user
        };
    v.rerun = store_rerun_of(r->store, &row->facts);
    job_view_add_params(r->store, &r->shows, &r->params, &v);
    enum job_visibility whom = add_details(r, &v);
    bool is_private = whom == JOB_VIEW_PRIVATE;
    auto_json json_t *notes = is_private ? store_job_notes(r->store, v.id, v.attempt) : NULL;
    if (is_private)
        v.notes = notes;
    auto_json json_t *job = job_view_to_json(&v, whom);
    task_record_put_runs(job, r->store, &v);
    if (is_private) {
        task_record_put_git(job, r->store, &v);
        task_record_put_result(job, r->store, &v, r->shows.viewer);
    }
    return add(r, row->id, job);
}

json_t *history_request_jobs(const struct job_list_query *query, json_t *take_specs)
{
    const struct job_filter *f = &query->filter;
    json_t *j = json_object();
    json_put_text(j, "what", "jobs");
    json_put_u64(j, "after", f->after);
    json_put_u64(j, "limit", f->limit ? f->limit : JOB_LIST_MAX);
    json_put_u64(j, "states", f->states & JOB_STATES_ENDED);
    if (f->has_uid)
        json_put_u64(j, "uid", f->uid);
    json_put_text(j, "user", f->user[0] ? f->user : NULL);
    json_put_text(j, "account", f->account[0] ? f->account : NULL);
    json_put_u64(j, "batch_id", f->batch_id);
    json_put_i64(j, "from", query->from_wall_us);
    json_put_bool(j, "newest_only", query->newest_only);
    json_put_bool(j, "details", f->details);
    json_put_bool(j, "sees_all", f->sees_all);
    json_put_u64(j, "viewer", f->viewer);
    if (take_specs)
        json_put(j, "specs", take_specs);
    return j;
}

/* Specs that do not fit are requested again with the next page. The first always fits. */
static void add_specs(struct reply *r, json_t *ids)
{
    size_t bytes = 0;
    for (size_t i = 0; i < json_array_size(ids) && bytes <= SPECS_BYTES; i++) {
        json_int_t id = json_integer_value(json_array_get(ids, i));
        json_t *spec = NULL;
        auto_free char *key = text_fmt("%" JSON_INTEGER_FORMAT, id);
        if (store_submitted_spec_json(r->store, (uint64_t)id, &spec, NULL) < 0)
            spec = json_null();
        bytes += json_dumpb(spec, NULL, 0, JSON_COMPACT | JSON_ENCODE_ANY);
        json_put(r->specs, key, spec);
    }
}

static int serve_jobs(struct reply *r, struct fields *f, json_t *to, struct err *e)
{
    uint64_t floor = 0;
    uint64_t uid = fields_u64(f, "uid", FIELD_OPTIONAL, 0, UINT32_MAX, UINT64_MAX);
    struct ended_jobs_query q = { .after_id =
                                      fields_u64(f, "after", FIELD_REQUIRED, 0, INT64_MAX, 0),
                                  .states = fields_u32(f, "states"),
                                  .by_uid = uid != UINT64_MAX,
                                  .uid = (uid_t)uid,
                                  .user = fields_text(f, "user", FIELD_OPTIONAL, 32),
                                  .account =
                                      fields_text(f, "account", FIELD_OPTIONAL, JOB_ACCOUNT_MAX),
                                  .limit = (uint32_t)r->limit + 1 };
    r->shows.details = fields_bool(f, "details", false);
    q.batch_id = fields_u64(f, "batch_id", FIELD_OPTIONAL, 0, INT64_MAX, 0);
    q.from_wall_us = fields_i64(f, "from", FIELD_OPTIONAL, INT64_MIN, INT64_MAX, 0);
    bool newest_only = fields_bool(f, "newest_only", false);
    json_t *specs = fields_array(f, "specs", FIELD_OPTIONAL, JOB_LIST_MAX);
    int code = fields_close(f, FIELDS_STRICT);
    if (code == 0)
        add_specs(r, specs);
    if (code < 0 || !q.states)
        return code; /* only live jobs were requested */
    if (newest_only)
        code = store_ended_jobs_floor(r->store, &q, JOB_LIST_MAX, &floor, e);
    if (floor > q.after_id)
        q.after_id = floor;
    if (code == 0)
        code = store_each_ended_job(r->store, &q, add_job, r, e);
    json_put_bool(to, "older", floor != 0);
    return code < 0 ? code : 0;
}

/* ---- history ---- */

struct history_reply {
    struct reply *reply;
    uint64_t seq;      /* of the current row */
    bool is_selection; /* of one job or sweep, whose rows describe expired jobs */
    bool of_sweeps;    /* each row stands for its sweep */
};

static void view_of_history(const struct history_row *row, const char *words,
                            const struct reason *why, struct job_view *ret)
{
    bool again = row->outcome == JOB_PENDING;
    *ret = (struct job_view){ .facts = row->facts,
                              .reason = words[0] ? words
                                        : again  ? "it went back to the queue"
                                                 : NULL,
                              .why = why->count ? why : NULL,
                              .preempted = { .times = row->preempted_by != 0,
                                             .wall_us = row->ended_wall_us,
                                             .by = row->preempted_by },
                              .place = row->place,
                              .attempt = row->attempt,
                              .tasks = request_tasks(&row->request),
                              .start_wall_us = row->started_wall_us,
                              .end_wall_us = row->ended_wall_us,
                              .enforced = -1 };
    ret->state = row->outcome;
}

/* The strings are borrowed from `j`. The caller frees the array `argv`. */
static struct job_command command_from_json(const json_t *j)
{
    const json_t *words = json_object_get(j, "argv");
    char **argv = mem_new((json_array_size(words) + 1) * sizeof *argv);
    for (size_t i = 0; i < json_array_size(words); i++)
        argv[i] = (char *)json_string_value(json_array_get(words, i));
    return (struct job_command){ .argv = argv,
                                 .cwd = json_get_text(j, "cwd"),
                                 .output = json_get_text(j, "output"),
                                 .error = json_get_text(j, "error"),
                                 .freeze = json_get_text(j, "freeze") };
}

static json_t *run_to_json(const struct history_row *row, struct job_view v,
                           const struct job_filter *shows)
{
    if (shows->brief)
        return job_view_to_brief_json(&v);
    bool is_private = shows->sees_all || shows->viewer == row->uid;
    auto_json json_t *command = is_private ? json_loads(row->command, 0, NULL) : NULL;
    if (!command)
        return job_view_to_json(&v, JOB_VIEW_PUBLIC);
    v.command = command_from_json(command);
    v.params = NULL; /* The command has the values, and task_record_put lists them. */
    v.notes = NULL;
    auto_free char **argv = v.argv;
    json_t *job = job_view_to_json(&v, JOB_VIEW_PRIVATE);
    json_t *git = json_loads(row->git, 0, NULL);
    if (!argv[0]) /* It was changed before the history kept commands. */
        json_put(job, "argv", json_null());
    if (git)
        json_put(job, "git", git);
    return job;
}

/* The view of a job has no sentence for a reason that only repeats its exit. */
static bool repeats_exit(const struct job_view *v)
{
    struct reason of_exit = {};
    reason_add_exit(&of_exit, &v->exit, v->limit_us);
    if (!of_exit.count || !v->why || v->why->count != 1)
        return false;
    return v->why->clauses[0].code == of_exit.clauses[0].code;
}

static void add_end(const struct history_row *row, struct job_view *v)
{
    auto_json json_t *exit = json_loads(row->exit, 0, NULL);
    v->state = row->final_state;
    if (exit && row->final_state == row->outcome)
        (void)exit_from_json(exit, &v->exit, NULL); /* it stays unknown */
    v->exit.gpu_mem_peak_bytes = row->gpu_mem_peak_bytes;
    if (repeats_exit(v))
        v->reason = NULL;
}

static void put_relatives(json_t *job, const struct history_row *row)
{
    json_put_u64(job, "sweep_id", row->sweep_id);
    if (json_object_get(row->task, "dropped"))
        json_put_bool(job, "dropped", true);
    if (!row->rerun_of)
        return;
    json_t *original = json_object();
    json_put_u64(original, "id", row->rerun_of);
    json_put_nonzero(original, "array_id", (int64_t)row->rerun_of_array);
    json_put(job, "rerun_of", original);
}

static void put_sweep(json_t *job, const struct history_row *row)
{
    uint64_t id = row->sweep_id ? row->sweep_id : job_sweep_id(&row->facts);
    if (id == row->id && !row->array_id && !row->batch_id)
        return;
    json_t *sweep = json_object();
    json_put_u64(sweep, "id", id);
    json_put(job, "sweep", sweep);
}

/* A brief row has no nulls. */
static void put_measurements(json_t *job, const struct history_row *row, bool brief)
{
    if (row->gpu_mem_peak_bytes || !brief)
        json_put_nonzero(job, "gpu_mem_peak_bytes", (int64_t)row->gpu_mem_peak_bytes);
    if (row->gpu_load_known || !brief)
        json_put_u64(job, "gpu_load_percent",
                     row->gpu_load_known ? row->gpu_load_percent : UINT64_MAX);
}

static int add_attempt(const struct history_row *row, void *arg)
{
    struct history_reply *h = arg;
    struct job_view v;
    AUTO(text) struct text words = TEXT_INIT;
    struct reason why;
    if (reason_from_json(row->why, &why, NULL) < 0)
        why.count = 0; /* written by a newer version */
    if (!why.count && row->preempted_by)
        reason_add(&why,
                   &(struct reason_clause){ .code = REASON_PREEMPTED, .job = row->preempted_by });
    format_reason(&words, &why, clock_now());
    view_of_history(row, words.buf, &why, &v);
    job_view_add_params(h->reply->store, &h->reply->shows, &h->reply->params, &v);
    bool brief = h->reply->shows.brief;
    if (h->is_selection)
        add_end(row, &v);
    auto_json json_t *job = run_to_json(row, v, &h->reply->shows);
    if (h->is_selection) {
        put_relatives(job, row);
        task_record_put_appended(job, row->task, row->uid, h->reply->shows.viewer);
    }
    if (h->of_sweeps)
        put_sweep(job, row);
    if (!brief)
        json_put_text(job, "qos", row->qos[0] ? row->qos : NULL);
    put_measurements(job, row, brief);
    task_record_put(job, row->task, row->uid, &h->reply->shows);
    json_put(job, "usage", usage_totals_to_json(&row->held));
    return add(h->reply, h->seq, job);
}

json_t *history_request_attempts(const struct history_list_query *query)
{
    const struct history_filter *f = &query->filter;
    json_t *j = json_object();
    json_put_u64(j, "job_id", query->job_id);
    json_put_u64(j, "sweep_of", query->sweep_of);
    json_put_bool(j, "sweeps", query->sweeps);
    json_put_nonempty(j, "match", query->match);
    json_put_text(j, "what", "history");
    json_put_u64(j, "after", f->after);
    json_put_u64(j, "limit", f->limit ? f->limit : JOB_LIST_MAX);
    json_put(j, "from", json_integer(f->from_wall_us));
    json_put(j, "to", json_integer(f->to_wall_us));
    json_put(j, "started_before", json_integer(f->started_before_us));
    json_put_bool(j, "newest_first", f->newest_first);
    json_put_bool(j, "brief", f->brief);
    json_put_bool(j, "sees_all", f->sees_all);
    json_put_u64(j, "viewer", f->viewer);
    json_put_text(j, "user", f->user[0] ? f->user : NULL);
    json_put_text(j, "account", f->account[0] ? f->account : NULL);
    return j;
}

static struct history_query read_history_query(struct reply *r, struct fields *f)
{
    struct history_query q = {
        .after = fields_u64(f, "after", FIELD_REQUIRED, 0, INT64_MAX, 0),
        .from_wall_us = fields_i64(f, "from", FIELD_REQUIRED, INT64_MIN, INT64_MAX, 0),
        .to_wall_us = fields_i64(f, "to", FIELD_REQUIRED, INT64_MIN, INT64_MAX, 0),
        .started_before_us = fields_i64(f, "started_before", FIELD_OPTIONAL, 0, INT64_MAX, 0),
        .user = fields_text(f, "user", FIELD_OPTIONAL, 32),
        .account = fields_text(f, "account", FIELD_OPTIONAL, JOB_ACCOUNT_MAX),
        .limit = (uint32_t)r->limit + 1,
        .job_id = fields_u64(f, "job_id", FIELD_OPTIONAL, 0, INT64_MAX, 0),
        .sweep_of = fields_u64(f, "sweep_of", FIELD_OPTIONAL, 0, INT64_MAX, 0),
        .newest_first = fields_bool(f, "newest_first", false),
        .match = fields_text(f, "match", FIELD_OPTIONAL, JOB_NAME_MAX),
        .sweeps = fields_bool(f, "sweeps", false),
    };
    r->shows.brief = fields_bool(f, "brief", false);
    return q;
}

static int serve_history(struct reply *r, struct fields *f, struct err *e)
{
    struct history_query q = read_history_query(r, f);
    struct history_reply h = { r, .is_selection = q.job_id || q.sweep_of, .of_sweeps = q.sweeps };
    int code = fields_close(f, FIELDS_STRICT);
    if (code == 0)
        code = store_each_history(r->store, &q, add_attempt, &h, &h.seq, e);
    return code < 0 ? code : 0;
}

/* ---- unmanaged sessions ---- */

json_t *history_request_unmanaged(const struct history_filter *f)
{
    json_t *j = history_request_attempts(&(struct history_list_query){ .filter = *f });
    json_put_text(j, "what", "unmanaged");
    return j;
}

struct session_page {
    json_t *sessions;
    size_t limit;
    uint64_t last_seq;
    bool more;
};

static void add_session(uint64_t seq, const struct unmanaged_session *session, void *arg)
{
    struct session_page *p = arg;
    p->more = json_array_size(p->sessions) == p->limit;
    if (p->more)
        return;
    json_add(p->sessions, unmanaged_session_to_json(session));
    p->last_seq = seq;
}

static int serve_unmanaged(struct reply *r, struct fields *f, json_t *to, struct err *e)
{
    struct session_page p = { .sessions = json_array(), .limit = r->limit };
    struct history_query q = read_history_query(r, f);
    json_t *page = json_object();
    int code = fields_close(f, FIELDS_STRICT);
    if (code == 0)
        code = store_each_unmanaged_session(r->store, &q, add_session, &p, e);
    json_put(page, "sessions", p.sessions);
    json_put_u64(page, "next", p.more ? p.last_seq : UINT64_MAX);
    json_put(to, "page", page);
    return code;
}

/* ---- the summary of a period ---- */

json_t *history_request_summary(const struct ledger *l, const struct inventory *inv,
                                int64_t now_wall_us)
{
    AUTO(efficiency) struct efficiency period = {};
    json_t *j = json_object(), *gpus = json_array();
    efficiency_init(&period, l->from_day, l->to_day, now_wall_us);
    json_put_text(j, "what", "summary");
    json_put_i64(j, "from_day", period.from_day);
    json_put_i64(j, "to_day", period.to_day);
    json_put(j, "from", json_integer(period.from_us));
    json_put(j, "to", json_integer(period.to_us));
    json_put_text(j, "user", l->user[0] ? l->user : NULL);
    json_put_text(j, "account", l->account[0] ? l->account : NULL);
    for (size_t i = 0; inv && i < inv->gpu_count; i++) {
        json_t *gpu = json_array();
        json_add(gpu, json_integer(inv->gpus[i].gpu.ordinal));
        json_add(gpu, json_integer((json_int_t)inv->gpus[i].gpu.mem_total_bytes));
        json_add(gpus, gpu);
    }
    json_put(j, "gpus", gpus);
    return j;
}

static int serve_summary(struct reply *r, struct fields *f, json_t *to, struct err *e)
{
    AUTO(efficiency)
    struct efficiency period = {
        .from_day = (int32_t)fields_i64(f, "from_day", FIELD_REQUIRED, 0, INT32_MAX, 0),
        .to_day = (int32_t)fields_i64(f, "to_day", FIELD_REQUIRED, 0, INT32_MAX, 0),
        .from_us = fields_i64(f, "from", FIELD_REQUIRED, INT64_MIN, INT64_MAX, 0),
        .to_us = fields_i64(f, "to", FIELD_REQUIRED, INT64_MIN, INT64_MAX, 0),
    };
    const char *user = fields_text(f, "user", FIELD_OPTIONAL, 32);
    const char *account = fields_text(f, "account", FIELD_OPTIONAL, JOB_ACCOUNT_MAX);
    json_t *gpus = fields_array(f, "gpus", FIELD_REQUIRED, SIZE_MAX);
    for (size_t i = 0; i < json_array_size(gpus); i++) {
        json_t *gpu = json_array_get(gpus, i);
        efficiency_add_gpu(&period, (uint32_t)json_integer_value(json_array_get(gpu, 0)),
                           (uint64_t)json_integer_value(json_array_get(gpu, 1)));
    }
    int code = fields_close(f, FIELDS_STRICT);
    if (code == 0)
        code = store_summarize_period(r->store, user, account, &period, e);
    if (code < 0)
        return code;
    efficiency_finish(&period);
    json_put(to, "page", job_summary_to_json(&period));
    return 0;
}

/* ---- dispatch ---- */

static int serve(struct reply *r, json_t *query, json_t *to, struct err *e)
{
    struct fields f;
    fields_open(&f, query, "a request", e);
    const char *what = fields_text(&f, "what", FIELD_REQUIRED, 16);
    r->limit = fields_u64(&f, "limit", FIELD_OPTIONAL, 1, JOB_LIST_MAX, 1);
    r->shows.sees_all = fields_bool(&f, "sees_all", false);
    r->shows.viewer = (uid_t)fields_u64(&f, "viewer", FIELD_OPTIONAL, 0, UINT32_MAX, 0);
    if (text_same(what, "jobs"))
        return serve_jobs(r, &f, to, e);
    if (text_same(what, "history"))
        return serve_history(r, &f, e);
    if (text_same(what, "unmanaged"))
        return serve_unmanaged(r, &f, to, e);
    if (text_same(what, "summary"))
        return serve_summary(r, &f, to, e);
    int code = fields_close(&f, FIELDS_STRICT);
    (void)!nice(10); /* the check is slow, and should yield the CPU and the disk */
    return code < 0 ? code : store_check(r->store, e);
}

json_t *history_request_integrity(void)
{
    json_t *j = json_object();
    json_put_text(j, "what", "check");
    return j;
}

static json_t *reply_to(struct store *s, json_t *query)
{
    struct err e = ERR_INIT;
    json_t *to = json_object();
    struct reply r = {
        .store = s, .ids = json_array(), .rows = json_array(), .specs = json_object()
    };
    int code = serve(&r, query, to, &e);
    if (code == -EILSEQ)
        code = store_explain_damage(r.store, code, &e);
    job_spec_done(&r.spec);
    job_spec_done(&r.own_spec);
    params_cache_done(&r.params);
    json_put(to, "code", json_integer(code));
    json_put_text(to, "why", code < 0 ? e.text : NULL);
    json_put(to, "ids", r.ids);
    json_put(to, "rows", r.rows);
    json_put(to, "specs", r.specs);
    json_put_bool(to, "more", r.more);
    return to;
}

int history_worker_child_main(const char *dir, int sock)
{
    struct err e = ERR_INIT;
    AUTO_PTR(store_close) struct store *s = NULL;
    if (store_open_reader(dir, &s, &e) < 0) {
        json_t *to = json_object();
        json_put(to, "code", json_integer(e.code));
        json_put_text(to, "why", e.text);
        return message_send(sock, to, 0, NULL) < 0 ? EXIT_FAILURE : EXIT_SUCCESS;
    }
    for (;;) {
        auto_json json_t *query = NULL;
        if (message_receive(sock, 0, &query, &e) <= 0)
            return EXIT_SUCCESS; /* the parent is gone */
        if (message_send(sock, reply_to(s, query), 0, &e) < 0)
            return EXIT_SUCCESS;
    }
}
