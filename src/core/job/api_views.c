#include "core/job/api_views.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/macros.h"
#include "base/strv.h"
#include "base/parse/json_table.h"
#include "base/parse/string_table.h"
#include "core/gpu/gpu_address.h"
#include "core/job/default_output.h"
#include "core/job/job_array.h"
#include "core/job/job_field_table.h"
#include "core/job/job_json.h"
#include "core/job/sweep/param_table.h"
#include "core/job/start/failed_start.h"
#include "core/job/sweep/view_tasks.h"

#define TEXT_FIELD_MAX (2u << 20) /* in a response; the longest field is a script */
#define WHY_ITEMS_MAX 4096

#define VIEW(member) JSON_AT(struct job_view, member)
#define VIEW_IF(member) JSON_IF(struct job_view, member)
#define LONG_TEXT .max = TEXT_FIELD_MAX
#define WALL_TIME JSON_OR_NULL, .min = INT64_MIN

void job_view_add_id(struct text *t, const struct job_view *v)
{
    if (!v->array_id) {
        text_addf(t, "%" PRIu64, v->id);
        return;
    }
    text_addf(t, "%" PRIu64 "_", v->array_id);
    if (!v->indices)
        text_addf(t, "%u", v->array_index);
    else
        text_addf(t, "[%s", v->indices);
    if (v->indices && v->array_max)
        text_addf(t, "%%%u", v->array_max);
    text_add(t, v->indices ? "]" : "");
}

void job_view_add_node_count(struct text *t, const struct job_view *v)
{
    if (v->node_count)
        text_addf(t, " on %u nodes", v->node_count);
}

static json_t *put_addresses(const void *view)
{
    const struct job_view *v = view;
    json_t *list = json_array();
    for (size_t i = 0; i < v->place.count; i++) {
        AUTO(text) struct text t = TEXT_INIT;
        allocation_add_text(&t, &v->place.items[i].part);
        json_t *address = json_string(t.buf); /* NULL if the profile name is not UTF-8 */
        json_add(list, address ? address : json_null());
    }
    return list;
}

/* The reason in structured form, and the request as text. */
static void write_explanation(json_t *j, const void *view)
{
    const struct job_view *v = view;
    AUTO(text) struct text asks = TEXT_INIT;
    struct request total = v->request;
    total.count = MAX_OF(total.count, v->total_count);
    request_add_text(&asks, &total);
    job_view_add_node_count(&asks, v);
    json_put_text(j, "reason_code", v->why ? reason_first_code_name(v->why) : NULL);
    json_put(j, "reason_facts", v->why ? reason_to_json(v->why) : json_null());
    json_put_text(j, "asks", asks.buf);
}

/* In file names, a plain job counts as an array of one. */
static uint64_t job_view_array(const struct job_view *v)
{
    return v->array_id ? v->array_id : v->id;
}

/* The job's output files: one, or one per task. */
static json_t *outputs(const struct job_view *v)
{
    json_t *list = json_array();
    uint32_t count = job_output_by_task(v->output) ? v->tasks : 1;
    for (uint32_t task = 0; v->output && task < count; task++) {
        auto_free char *of_array = job_array_output(v->output, job_view_array(v), v->array_index);
        auto_free char *path = job_output_path(of_array, v->id, task);
        json_t *s = json_string(path);
        json_add(list, s ? s : json_null());
    }
    return list;
}

static void put_private(json_t *j, const struct job_view *v, const json_t *values)
{
    AUTO(task_command) struct job_command task = job_params_command(&v->command, values);
    auto_free char *output = default_output_numbered(task.output, v->output_number);
    auto_free char *error = default_output_numbered(task.error, v->error_number);
    struct job_view actual = *v;
    actual.error = error;
    actual.output = output;
    if (text_same(v->error, v->output))
        actual.error = output;
    job_fields_put(j, &actual, JOB_FORM_OWNER);
    json_put(j, "outputs", outputs(&actual));
    json_put(j, "argv", v->argv ? json_strv(task.argv) : json_null());
    if (json_array_size(v->notes))
        json_put(j, "notes", json_incref(v->notes));
}

static const char *const enforced_names[] = { "memory", "cpu", "cpus", "pids" };
#define ENFORCED ARRAY_LEN(enforced_names)

static json_t *put_enforced(const void *view)
{
    const struct job_view *v = view;
    json_t *list = v->enforced < 0 ? json_null() : json_array();
    for (size_t i = 0; v->enforced > 0 && i < ENFORCED; i++)
        if (v->enforced & 1 << i)
            json_add(list, json_string(enforced_names[i]));
    return list;
}

static int read_enforced(json_t *list)
{
    int bits = list ? 0 : -1;
    for (size_t i = 0; i < json_array_size(list); i++) {
        int k = STRING_TABLE_FIND(json_string_value(json_array_get(list, i)), enforced_names);
        bits |= k < 0 ? 0 : 1 << k;
    }
    return bits;
}

void job_preempted_add_by(struct text *t, const struct job_preempted *p)
{
    if (p->by)
        text_addf(t, "#%" PRIu64 "%s%s", p->by, p->user && p->user[0] ? " of " : "",
                  p->user ? p->user : "");
}

static const struct json_row preempted_rows[] = {
    { "times", VIEW(preempted.times), JSON_REQUIRED, .min = 1 },
    { "wall_us", VIEW(preempted.wall_us), WALL_TIME },
    { "by", VIEW(preempted.by), JSON_OR_NULL },
    { "user", VIEW(preempted.user), LONG_TEXT },
    { NULL },
};

static const struct json_row rerun_rows[] = {
    { "id", VIEW(rerun.id), JSON_REQUIRED, .min = 1 },
    { "state", VIEW(rerun.state), JSON_REQUIRED, JSON_NAMED_BY(job_state_name, JOB_STATES - 1) },
    { NULL },
};

static json_t *put_array_tasks(const void *view)
{
    const struct job_view *v = view;
    return json_integer(v->array_tasks ? v->array_tasks : 1);
}

static const struct json_row array_rows[] = {
    { "id", VIEW(array_id), JSON_REQUIRED, .min = 1 },
    { "index", VIEW(array_index), JSON_REQUIRED },
    { "running_max", VIEW(array_max), JSON_OR_NULL },
    { "tasks", VIEW(array_tasks), .unset = 1, .put = put_array_tasks },
    { "indices", VIEW(indices), LONG_TEXT },
    { "all", VIEW(array), LONG_TEXT },
    { NULL },
};

static void write_exit(json_t *j, const void *view)
{
    const struct job_view *v = view;
    bool ended = v->exit.kind != EXIT_NONE;
    json_put(j, "exit", ended ? exit_to_json(&v->exit) : json_null());
    json_put(j, "exit_status", ended ? json_integer(job_exit_status(&v->exit)) : json_null());
}

/* The API's "hold" says who can release the job. An automatic hold also has a flag of its own. */
static void write_hold(json_t *j, const void *view)
{
    const struct job_view *v = view;
    enum job_hold shown = job_hold_is_automatic(v->hold) ? JOB_HOLD_USER : v->hold;
    json_put_text(j, "hold", shown ? job_hold_name(shown) : NULL);
    if (v->hold == JOB_HOLD_MAX_FAILURES)
        json_put_bool(j, "held_by_max_failures", true);
    if (v->hold == JOB_HOLD_RESTORE)
        json_put_bool(j, "held_by_restore", true);
}

static void read_automatic_hold(struct fields *f, void *view)
{
    struct job_view *v = view;
    if (fields_bool(f, "held_by_max_failures", false))
        v->hold = JOB_HOLD_MAX_FAILURES;
    if (fields_bool(f, "held_by_restore", false))
        v->hold = JOB_HOLD_RESTORE;
}

JSON_DEFINE_WITH(request)
JSON_DEFINE_WITH(placement)

/* The public fields that are not in job_field_table.c. */
static const struct json_row view_rows[] = {
    { "state", VIEW(state), JSON_REQUIRED, JSON_NAMED_BY(job_state_name, JOB_STATES - 1) },
    { "reason", VIEW(reason), LONG_TEXT },
    { "", .write = write_explanation },
    { "request", JSON_STRUCT_AT(struct job_view, request), JSON_REQUIRED, JSON_WITH(request) },
    { "place", JSON_STRUCT_AT(struct job_view, place), .max = 65536, JSON_WITH(placement) },
    { "addresses", .put = put_addresses },
    { "board", VIEW(gpu_model), LONG_TEXT },
    { "nodes", VIEW(nodes), JSON_OMITTED, LONG_TEXT, VIEW_IF(nodes) },
    { "node_count", VIEW(node_count), JSON_OMITTED },
    { "total_count", VIEW(total_count), JSON_OMITTED },
    { "attempt", VIEW(attempt) },
    { "tasks", VIEW(tasks), .unset = 1 },
    { "start_wall_us", VIEW(start_wall_us), WALL_TIME },
    { "end_wall_us", VIEW(end_wall_us), WALL_TIME },
    { "expected_start_wall_us", VIEW(expected_start_wall_us), WALL_TIME },
    { "expected_place", VIEW(expected_placement), LONG_TEXT },
    { "suggested_request", VIEW(suggested_request), JSON_OMITTED, LONG_TEXT,
      VIEW_IF(suggested_request) },
    { "arguments", VIEW(arguments), JSON_OMITTED, LONG_TEXT, VIEW_IF(arguments) },
    { "preempted", JSON_GROUP, .rows = preempted_rows, VIEW_IF(preempted.times) },
    { "rerun", JSON_GROUP, JSON_OMITTED, .rows = rerun_rows, VIEW_IF(rerun.id) },
    { "hold", VIEW(hold), JSON_READ_ONLY, JSON_NAMED_BY(job_hold_name, JOB_HOLD_OPERATOR) },
    { "", .write = write_hold, .read = read_automatic_hold },
    { "runs_again", VIEW(runs_again), JSON_OMITTED },
    { "paused", VIEW(paused), JSON_OMITTED },
    { "dependency", VIEW(dependency), LONG_TEXT },
    { "array", JSON_GROUP, .rows = array_rows, VIEW_IF(array_id) },
    { "", .write = write_exit },
    { "pids", VIEW(pids), JSON_OR_NULL },
    { "cpus", VIEW(cpus), LONG_TEXT },
    { "cpu_weight_milli", VIEW(cpu_weight_milli), JSON_OR_NULL },
    { "cpu_throttled_us", VIEW(exit.cpu_throttled_us),
      JSON_KNOWN(struct job_view, exit.cpu_throttled_known, true) },
    { "enforced", .put = put_enforced },
    { "isolation", VIEW(isolation), LONG_TEXT },
    { "isolation_why", VIEW(isolation_why), LONG_TEXT },
    { "sharing", VIEW(sharing), LONG_TEXT },
    { "share_used_bytes", VIEW(share_used_bytes), .unset = -1, VIEW_IF(sharing) },
    { "share_load_percent", VIEW(share_load.percent), JSON_OMITTED, .max = 100,
      JSON_KNOWN(struct job_view, share_load.known, true) },
    { "share_load_joint", VIEW(share_load.joint), JSON_OMITTED },
    { "share_borrowed_bytes", VIEW(share_borrowed_bytes), JSON_OMITTED,
      VIEW_IF(share_ceiling_bytes) },
    { "share_ceiling_bytes", VIEW(share_ceiling_bytes), JSON_OMITTED },
    { "recall_signal", VIEW(recall_signal), JSON_OMITTED, LONG_TEXT, VIEW_IF(recall_signal) },
    { "no_requeue", VIEW(no_requeue), JSON_OMITTED },
    { NULL },
};

static json_t *values_of(const struct job_view *v)
{
    uint32_t index = v->indices ? JOB_PARAMS_LISTS : v->array_index;
    return v->param_table ? param_table_values(v->param_table, index)
                          : job_params_values(v->params, index);
}

json_t *job_view_to_json(const struct job_view *v, enum job_visibility whom)
{
    json_t *j = json_object();
    job_fields_put(j, v, JOB_FORM_VIEW);
    json_table_put(j, view_rows, v);
    if (v->array_id)
        view_tasks_put(json_object_get(j, "array"), v->array);
    bool is_for_owner = whom == JOB_VIEW_PRIVATE || v->shows_params;
    const char *lists = is_for_owner ? v->params : NULL;
    json_t *values = lists ? values_of(v) : NULL;
    if (values) {
        json_put(j, "params", values);
        job_params_put_unused(j, lists, v->notes);
    }
    if (whom == JOB_VIEW_PRIVATE)
        put_private(j, v, v->indices ? NULL : values);
    if (!is_for_owner)
        failed_start_hide_in_job(j, v);
    return j;
}

#define BRIEF_CLAUSES 2

/* clang-format off */
static const char *const brief_keys[] = {
    "id", "user", "uid", "account", "qos", "name", "state", "reason", "reason_code", "reason_facts",
    "asks", "request", "card", "addresses", "attempt", "tasks", "limit_us", "submit_wall_us",
    "start_wall_us", "end_wall_us", "begin_wall_us", "expected_start_wall_us", "expected_place",
    "hold", "array", "exit", "exit_status", "attached", "service", "replica",
    "gpu_mem_min_bytes", "dedicated", "no_mig", "params", "unused_params", "arguments", "rerun",
    "earlier_run_us", "gpu_load_joint", "paused", "has_run", "moving", "past_run_us", "off_gpu_us",
    "left_gpu_wall_us", "runs_again",
};
/* clang-format on */

/* What the owner has to act on, or waits for, comes last in a reason. */
static bool displaces_detail(enum reason_code code)
{
    bool ends_pause = code == REASON_PAUSE_CONTINUES || code == REASON_PAUSE_NO_ROOM;
    return ends_pause || code == REASON_RECURRING || code == REASON_OTHER_BOOKING;
}

/* A free GPU is not why a job waits, and the count of further GPUs needs the list before it. */
static json_t *brief_facts(const struct reason *why)
{
    struct reason brief = {};
    for (size_t i = 0; i < why->count; i++) {
        enum reason_code code = why->clauses[i].code;
        if (displaces_detail(code) && brief.count == BRIEF_CLAUSES)
            brief.count--;
        if (brief.count < BRIEF_CLAUSES && code != REASON_GPU_FREE &&
            code != REASON_GPU_RESERVED_FOR_IT && code != REASON_MORE_GPUS)
            reason_add(&brief, &why->clauses[i]);
    }
    return reason_to_json(&brief);
}

json_t *job_view_to_brief_json(const struct job_view *v)
{
    auto_json json_t *all = job_view_to_json(v, JOB_VIEW_PUBLIC);
    json_t *j = json_object();
    if (v->why)
        json_put(all, "reason_facts", brief_facts(v->why));
    if (!v->shows_params)
        failed_start_hide_in_job(all, v);
    for (size_t i = 0; i < ARRAY_LEN(brief_keys); i++) {
        json_t *value = json_object_get(all, brief_keys[i]);
        if (value && !json_is_null(value) && !json_is_false(value))
            json_put(j, brief_keys[i], json_incref(value));
    }
    return j;
}

/* Converts a JSON array of strings to an argv that borrows the strings. */
static char **borrow_strv(json_t *list)
{
    size_t n = json_array_size(list);
    char **v = mem_new((n + 1) * sizeof *v);
    for (size_t i = 0; i < n; i++) {
        const char *s = json_string_value(json_array_get(list, i));
        v[i] = (char *)(s ? s : "");
    }
    return v;
}

int job_view_from_json(json_t *j, struct job_view *ret, struct err *e)
{
    struct fields f;
    struct job_view v = {};
    fields_open(&f, j, "job", e);
    job_fields_get(&f, &v, JOB_FORM_VIEW);
    job_fields_get(&f, &v, JOB_FORM_OWNER);
    json_table_get(&f, view_rows, FIELDS_LENIENT, &v);
    json_t *exit = fields_object(&f, "exit", FIELD_OPTIONAL);
    v.enforced = read_enforced(fields_array(&f, "enforced", FIELD_OPTIONAL, 16));
    json_t *argv = fields_array(&f, "argv", FIELD_OPTIONAL, JOB_ARGS_MAX);
    int code = fields_close(&f, FIELDS_LENIENT);
    if (code == 0 && exit) /* last, because its throttling replaces the job's */
        code = exit_from_json(exit, &v.exit, e);
    if (code < 0) {
        placement_done(&v.place);
        return code;
    }
    if (argv)
        v.argv = borrow_strv(argv);
    v.request.count = MAX_OF(v.request.count, v.total_count);
    v.notes = json_object_get(j, "notes");
    v.json = json_incref(j);
    *ret = v;
    return 0;
}

void job_view_done(struct job_view *v)
{
    if (v->json) {
        placement_done(&v->place);
        free((void *)v->argv);
        json_decref(v->json);
    }
    free(v->local_text);
    *v = (struct job_view){};
}

bool job_filter_matches(const struct job_filter *f, enum job_state state, uid_t uid,
                        const char *user, const char *account)
{
    bool in_state = f->states ? (f->states >> state & 1) != 0 : !job_state_ended(state);
    if (!in_state || (f->has_uid && f->uid != uid))
        return false;
    if (f->user[0] && (!user || strcmp(f->user, user) != 0))
        return false;
    return !f->account[0] || (account && strcmp(f->account, account) == 0);
}

enum job_visibility job_filter_visibility(const struct job_filter *f, uid_t owner)
{
    return f->details && (f->sees_all || f->viewer == owner) ? JOB_VIEW_PRIVATE : JOB_VIEW_PUBLIC;
}

/* Statistics are null without samples, as is a percentile in the last, unbounded bucket. */
static json_t *estimates_to_json(const struct estimate_accuracy *p)
{
    json_t *j = json_object();
    json_t *jobs = json_array();
    uint64_t count = estimate_accuracy_count(p);
    int64_t bound = estimate_accuracy_bound_us(p, 90);
    for (uint32_t i = 0; i < ESTIMATE_ERROR_BUCKETS; i++)
        json_add(jobs, json_integer((json_int_t)p->jobs[i]));
    json_put_u64(j, "count", count);
    json_put_u64(j, "late", p->late);
    json_put_u64(j, "mean_off_us", count ? (uint64_t)estimate_accuracy_mean_us(p) : UINT64_MAX);
    json_put_u64(j, "p90_off_us", count && bound != INT64_MAX ? (uint64_t)bound : UINT64_MAX);
    json_put(j, "by_size", jobs);
    return j;
}

static int estimates_from_json(json_t *j, struct estimate_accuracy *ret, struct err *e)
{
    struct fields f;
    struct estimate_accuracy p = {};
    fields_open(&f, j, "expected_starts", e);
    p.late = fields_u64(&f, "late", FIELD_OPTIONAL, 0, INT64_MAX, 0);
    uint64_t mean = fields_u64(&f, "mean_off_us", FIELD_OPTIONAL, 0, INT64_MAX, 0);
    json_t *sizes = fields_array(&f, "by_size", FIELD_OPTIONAL, ESTIMATE_ERROR_BUCKETS);
    for (uint32_t i = 0; sizes && i < ESTIMATE_ERROR_BUCKETS; i++) {
        json_int_t n = json_integer_value(json_array_get(sizes, i));
        p.jobs[i] = n > 0 ? (uint64_t)n : 0;
    }
    p.off_us = (double)mean * (double)estimate_accuracy_count(&p);
    int r = fields_close(&f, FIELDS_LENIENT);
    if (r == 0)
        *ret = p;
    return r;
}

#define DAEMON(member) JSON_AT(struct daemon_view, member)

/* Both values are null for a resource that is not tracked. */
static const struct json_row node_rows[] = {
    { "mem_bytes", DAEMON(mem_bytes), JSON_OR_NULL },
    { "mem_used_bytes", DAEMON(mem_used_bytes), JSON_IF(struct daemon_view, mem_bytes) },
    { "cpu_milli", DAEMON(cpu_milli), JSON_OR_NULL },
    { "cpu_used_milli", DAEMON(cpu_used_milli), JSON_IF(struct daemon_view, cpu_milli) },
    { NULL },
};

static json_t *job_counts_to_json(const uint32_t *counts)
{
    json_t *j = json_object();
    for (int s = 0; s < JOB_STATES; s++)
        json_put_u64(j, job_state_name((enum job_state)s), counts[s]);
    return j;
}

static int job_counts_from_json(json_t *j, uint32_t *counts, struct err *e)
{
    struct fields f;
    fields_open(&f, j, "jobs", e);
    for (int s = 0; s < JOB_STATES; s++)
        counts[s] = fields_u32(&f, job_state_name((enum job_state)s));
    return fields_close(&f, FIELDS_LENIENT);
}

static json_t *put_warnings(const void *view)
{
    const struct daemon_view *v = view;
    return v->warnings ? config_warnings_to_json(v->warnings) : json_array();
}

JSON_DEFINE_WITH(job_counts)
JSON_DEFINE_WITH(estimates)

static const struct json_row daemon_rows[] = {
    { "version", DAEMON(version), JSON_REQUIRED, .max = 128 },
    { "pid", DAEMON(pid) },
    { "root", DAEMON(root), JSON_REQUIRED, LONG_TEXT },
    { "private_root", DAEMON(private_root) },
    { "started_wall_us", DAEMON(started_wall_us), WALL_TIME },
    { "driver_version", DAEMON(driver_version), .max = 128 },
    { "driver_trouble", DAEMON(driver_problem), LONG_TEXT },
    { "directory_trouble", DAEMON(directory_problem), LONG_TEXT },
    { "isolation", DAEMON(isolation), LONG_TEXT },
    { "isolation_why", DAEMON(isolation_why), LONG_TEXT },
    { "filter", DAEMON(filter) },
    { "jobs", JSON_STRUCT_AT(struct daemon_view, jobs), JSON_REQUIRED, JSON_WITH(job_counts) },
    { "expected_starts", JSON_STRUCT_AT(struct daemon_view, estimate_accuracy),
      JSON_WITH(estimates) },
    { "node", JSON_GROUP, .rows = node_rows },
    { "default_time_us", DAEMON(default_time_us), JSON_OR_NULL },
    { "max_time_us", DAEMON(max_time_us), JSON_OR_NULL },
    { "cards", DAEMON(gpus) },
    { "cards_queue", DAEMON(gpus_queue) },
    { "cards_trouble", DAEMON(gpus_unhealthy) },
    { "gpus_ignored", DAEMON(gpus_ignored) },
    { "warnings", .put = put_warnings },
    { NULL },
};

json_t *daemon_view_to_json(const struct daemon_view *v)
{
    return json_table_write(daemon_rows, v);
}

int daemon_view_from_json(json_t *j, struct daemon_view *ret, struct err *e)
{
    struct daemon_view v = {};
    int code = json_table_read(daemon_rows, j, "status", FIELDS_LENIENT, &v, e);
    if (code < 0)
        return code;
    v.json = json_incref(j);
    *ret = v;
    return 0;
}

void daemon_view_done(struct daemon_view *v)
{
    if (v->json)
        json_decref(v->json);
    *v = (struct daemon_view){};
}

void why_view_add(struct why_view *v, const char *what, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    char *text = text_vfmt(fmt, ap);
    va_end(ap);
    ARRAY_ROOM(v->terms, v->term_alloc, v->term_count + 1);
    v->terms[v->term_count++] = (struct why_term){ .what = text_dup(what), .text = text };
}

static const struct json_row term_rows[] = {
    { "what", JSON_AT(struct why_term, what), JSON_REQUIRED, LONG_TEXT },
    { "text", JSON_AT(struct why_term, text), JSON_REQUIRED, LONG_TEXT },
    { "facts", JSON_AT(struct why_term, facts), .max = WHY_ITEMS_MAX },
    { "redundant", JSON_AT(struct why_term, redundant), JSON_OMITTED },
    { "brief", JSON_AT(struct why_term, brief), JSON_OMITTED | JSON_TOLERANT },
    { NULL },
};

static const struct json_row why_rows[] = {
    { "id", JSON_AT(struct why_view, id), JSON_REQUIRED },
    { "summary", JSON_AT(struct why_view, summary), JSON_REQUIRED, LONG_TEXT },
    { "reason_facts", JSON_AT(struct why_view, facts), .max = WHY_ITEMS_MAX },
    { "terms", JSON_GROWING_AT(struct why_view, terms, term_count, term_alloc),
      .max = WHY_ITEMS_MAX, .rows = term_rows },
    { NULL },
};

json_t *why_view_to_json(const struct why_view *v)
{
    json_t *j = json_table_write(why_rows, v);
    json_put(j, "sooner", json_strv(v->sooner));
    json_put(j, "ahead", v->ahead ? json_incref(v->ahead) : json_null());
    json_put(j, "holders", v->holders ? json_incref(v->holders) : json_array());
    return j;
}

int why_view_from_json(json_t *j, struct why_view *ret, struct err *e)
{
    struct fields f;
    struct why_view v = {};
    fields_open(&f, j, "why", e);
    json_table_get(&f, why_rows, FIELDS_LENIENT, &v);
    json_t *sooner = fields_array(&f, "sooner", FIELD_OPTIONAL, WHY_ITEMS_MAX);
    int code = fields_close(&f, FIELDS_LENIENT);
    if (code < 0) {
        free(v.terms);
        return code;
    }
    v.sooner = borrow_strv(sooner);
    v.json = json_incref(j);
    *ret = v;
    return 0;
}

void why_view_done(struct why_view *v)
{
    for (size_t i = 0; i < v->term_count; i++) {
        free(v->terms[i].local_text);
        if (v->json)
            continue;
        free((void *)v->terms[i].what);
        free((void *)v->terms[i].text);
        json_decref(v->terms[i].facts);
    }
    free(v->terms);
    free(v->local_text);
    json_decref(v->holders);
    json_decref(v->ahead);
    if (v->json) {
        free(v->sooner);
        json_decref(v->json);
    } else {
        json_decref(v->facts);
        strv_free(v->sooner);
    }
    *v = (struct why_view){};
}
