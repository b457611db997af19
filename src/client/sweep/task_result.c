#include "client/sweep/task_result.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>

#include "base/macros.h"
#include "base/parse/shell_quote.h"
#include "base/strv.h"
#include "client/command/cluster.h"
#include "client/command/job_output.h"
#include "client/render/job_name.h"
#include "client/render/job_status_message.h"
#include "client/render/table.h"
#include "core/job/attempt_time.h"
#include "core/job/charge.h"
#include "core/job/job_array.h"
#include "core/job/job_params.h"
#include "core/job/output/job_notes.h"
#include "host/jobdir/output_result.h"

#define LINE_COLUMNS 1000

void task_result_done(struct task_result *r)
{
    json_decref(r->params);
    json_decref(r->unused_params);
    json_decref(r->git);
    json_decref(r->reason_facts);
    free(r->corrected_command);
    free(r->name);
    free(r->marked_name);
    free(r->output);
    free(r->last_line);
    free(r->error);
    free(r->reason);
}

void task_results_done(struct task_results *l)
{
    for (size_t i = 0; i < l->count; i++)
        task_result_done(&l->items[i]);
    free(l->items);
}

static uint32_t failed_task(const struct job_view *v)
{
    return v->exit.task > 0 ? (uint32_t)v->exit.task : 0;
}

static int open_log_of_failed_task(const struct job_view *v, bool errors, char **ret_path)
{
    uint32_t task = failed_task(v);
    int fd = job_output_open(v, task, errors, ret_path, NULL);
    if (fd < 0 && task) /* its processes share one file */
        return job_output_open(v, 0, errors, ret_path, NULL);
    return fd;
}

/* Takes `line`, which may be NULL. */
static char *printable(char *line)
{
    struct text t = TEXT_INIT;
    if (!line)
        return NULL;
    auto_free char *safe = text_sanitize_for_terminal(line);
    free(line);
    text_add_truncated(&t, safe, LINE_COLUMNS);
    return text_take(&t);
}

static void read_log(const struct job_view *v, struct task_result *r)
{
    struct output_result found;
    bool failed = v->state == JOB_FAILED && v->exit.kind != EXIT_NOT_STARTED;
    auto_close int output_fd = open_log_of_failed_task(v, false, &r->output);
    auto_close int error_fd = failed && v->error ? open_log_of_failed_task(v, true, NULL) : -1;
    if (job_output_changed_later(v, output_fd) || job_output_changed_later(v, error_fd))
        return;
    struct output_log output = { output_fd, job_output_start_bytes(v, failed_task(v), false) };
    struct output_log errors = { error_fd, job_output_start_bytes(v, failed_task(v), true) };
    output_result_find(output, errors, failed, &found);
    r->last_line = found.last_line[0] ? printable(text_dup(found.last_line)) : NULL;
    r->error = found.error[0] ? printable(text_dup(found.error)) : NULL;
}

static void read_record(const struct job_view *v, const json_t *record, struct task_result *r)
{
    const json_t *outputs = json_object_get(v->json, "outputs");
    size_t task = failed_task(v) < json_array_size(outputs) ? failed_task(v) : 0;
    r->output = text_dup(json_string_value(json_array_get(outputs, task)));
    r->last_line = printable(text_dup(json_get_text(record, "last_line")));
    if (v->state == JOB_FAILED)
        r->error = printable(text_dup(json_get_text(record, "log_error")));
}

static char *reason_of(const struct job_view *v)
{
    AUTO(text) struct text end = TEXT_INIT;
    if (v->state == JOB_PENDING)
        return printable(text_dup(v->reason));
    job_format_end(&end, v);
    const char *after_id = strchr(end.buf, ' ');
    return after_id ? printable(text_dup(after_id + 1)) : NULL;
}

static uint32_t runs_of(const struct job_view *v)
{
    if (json_object_get(v->json, "runs"))
        return (uint32_t)json_get_integer(v->json, "runs");
    bool last_has_started = v->start_wall_us || v->state == JOB_PENDING;
    return last_has_started || !v->attempt ? v->attempt : v->attempt - 1;
}

static char *corrected_command_of(const struct job_view *v)
{
    struct text t = TEXT_INIT;
    bool ran_another = job_notes_find(v->notes, JOB_PARAMS_EARLIER_COMMAND) >= 0;
    if (!json_object_get(v->json, "unused_params") || ran_another)
        return NULL;
    shell_quote_args(&t, v->argv, strv_count(v->argv));
    return printable(text_take(&t));
}

static int64_t ended_runs_us(const struct job_view *v)
{
    return json_get_integer(v->json, "ended_runs_us");
}

static bool has_started(const struct job_view *v)
{
    return v->start_wall_us && v->state != JOB_PENDING;
}

static int64_t last_run_us(const struct job_view *v)
{
    return job_view_attempt_run_us(v, clock_now().wall_us);
}

/* For a task with reruns, `ended_us` covers all runs that have ended. Otherwise it is 0. */
static int64_t duration_of(const struct job_view *latest, int64_t ended_us)
{
    if (ended_us)
        return ended_us + (job_state_ended(latest->state) ? 0 : last_run_us(latest));
    bool has_run = has_started(latest) || latest->has_run;
    return has_run ? job_view_run_us(latest, clock_now().wall_us) : -1;
}

/* `ended_hours` covers the runs that have ended. */
static double gpu_hours_of(const struct job_view *latest, double ended_hours)
{
    if (!has_started(latest) || job_state_ended(latest->state))
        return ended_hours;
    double gpus = (double)charge_dominant_ppm(&latest->place) / PPM;
    return ended_hours + gpus * (double)last_run_us(latest) / (double)CLOCK_HOUR;
}

static double ended_gpu_hours(const struct job_view *v)
{
    return json_number_value(json_object_get(v->json, "ended_gpu_hours"));
}

void task_result_make(const struct job_view *v, struct task_result *ret)
{
    *ret = (struct task_result){
        .id = v->id,
        .array_id = v->array_id,
        .array_index = v->array_index,
        .state = v->state,
        .state_word = job_state_word(v),
        .exit_status = v->exit.kind == EXIT_NONE ? -1 : job_exit_status(&v->exit),
        .duration_us = duration_of(v, v->rerun.id ? ended_runs_us(v) : 0),
        .gpu_hours = gpu_hours_of(v, ended_gpu_hours(v)),
        .gpu_mem_peak_bytes = v->exit.gpu_mem_peak_bytes,
        .params = json_incref(json_object_get(v->json, "params")),
        .unused_params = json_incref(json_object_get(v->json, "unused_params")),
        .git = json_incref(json_object_get(v->json, "git")),
        .reason_facts = json_incref(json_object_get(v->json, "reason_facts")),
        .corrected_command = corrected_command_of(v),
        .runs = runs_of(v),
        .name = job_name_in_export(v),
        .marked_name = job_name_in_sweep(v),
        .reason = reason_of(v),
    };
    const json_t *record = json_object_get(v->json, "result");
    if (record)
        read_record(v, record, ret);
    else if (has_started(v))
        read_log(v, ret);
}

int task_results_add(struct client *c, struct task_results *l, const struct job_view *v,
                     struct err *e)
{
    AUTO(job_view) struct job_view rerun = {};
    int r = v->rerun.id ? client_job(c, v->rerun.id, &rerun, e) : 0;
    if (r < 0)
        return r;
    ARRAY_ROOM(l->items, l->alloc, l->count + 1);
    struct task_result *result = &l->items[l->count++];
    task_result_make(rerun.id ? &rerun : v, result);
    if (rerun.id) {
        result->rerun = job_label(&rerun.facts);
        result->runs = MAX_OF(result->runs, runs_of(v));
        result->duration_us = duration_of(&rerun, ended_runs_us(v));
        result->gpu_hours = gpu_hours_of(&rerun, ended_gpu_hours(v));
        result->id = v->id;
        result->array_id = v->array_id;
        result->array_index = v->array_index;
    }
    return 0;
}

double task_results_gpu_hours(const struct task_results *l)
{
    double sum = 0;
    for (size_t i = 0; i < l->count; i++)
        sum += l->items[i].gpu_hours;
    return sum;
}

static void forget_lines(struct task_result *r)
{
    free(take_ptr(r->last_line));
    free(take_ptr(r->error));
}

/* Nothing says which task wrote the last line of a common log. Another sweep may reuse its name. */
void task_results_forget_common_logs(struct task_result *items, size_t count)
{
    auto_json json_t *writers = json_object();
    for (size_t i = 0; i < count; i++) {
        struct task_result *r = &items[i];
        const json_t *first = r->output ? json_object_get(writers, r->output) : NULL;
        if (first) {
            forget_lines(&items[json_integer_value(first)]);
            forget_lines(r);
        } else if (r->output) {
            (void)json_object_set_new_nocheck(writers, r->output, json_integer((json_int_t)i));
        }
    }
}

struct result_slots {
    const struct sweep *sweep;
    struct task_result *items; /* one for each task; the ID is 0 until it has been read */
};

static void fill_slot(size_t position, const struct job_view *run, void *arg)
{
    struct result_slots *slots = arg;
    const struct sweep_task *task = &slots->sweep->tasks[position];
    struct task_result *result = &slots->items[position];
    task_result_make(run, result);
    if (task->run_id == task->id)
        return;
    result->rerun = job_label(&run->facts);
    result->runs = MAX_OF(result->runs, task->runs);
    result->duration_us = duration_of(run, task->ended_runs_us);
    result->gpu_hours = gpu_hours_of(run, task->ended_gpu_hours);
    result->id = task->id;
    result->array_id = task->array_id;
    result->array_index = task->array_index;
}

int task_results_read(struct client *c, const struct sweep *s, const bool *wanted,
                      struct task_results *ret, struct err *e)
{
    auto_free struct task_result *items = mem_new((s->count + 1) * sizeof *items);
    struct result_slots slots = { s, items };
    int r = sweep_each_run(c, s, wanted, fill_slot, &slots, e);
    task_results_forget_common_logs(items, s->count);
    for (size_t i = 0; i < s->count; i++) {
        if (!items[i].id)
            continue;
        ARRAY_ROOM(ret->items, ret->alloc, ret->count + 1);
        ret->items[ret->count++] = items[i];
    }
    return r;
}

/* ---- shared logs ---- */

struct writer_search {
    const struct sweep *sweep;
    const struct job_view *job;
    uint64_t key; /* of that job among the sweep's tasks */
    bool found;
};

static char *log_path(const struct job_view *v, bool errors)
{
    const char *pattern = errors && v->error ? v->error : v->output;
    if (!pattern || text_same(pattern, "/dev/null"))
        return NULL;
    auto_free char *of_array =
        job_array_output(pattern, v->array_id ? v->array_id : v->id, v->array_index);
    return job_output_path(of_array, v->id, 0);
}

static bool has_same_log(const struct job_view *a, const struct job_view *b, bool errors)
{
    auto_free char *path = log_path(a, errors), *other = log_path(b, errors);
    return path && text_same(path, other);
}

static void check_writer(size_t position, const struct job_view *run, void *arg)
{
    struct writer_search *search = arg;
    const struct job_view *job = search->job;
    if (search->sweep->tasks[position].id == search->key || !run->start_wall_us)
        return;
    search->found |= has_same_log(job, run, false) || has_same_log(job, run, true);
}

bool task_shares_log(struct client *c, const struct job_view *v)
{
    AUTO(sweep) struct sweep sweep = {};
    struct writer_search search = { .sweep = &sweep,
                                    .job = v,
                                    .key = cluster_job_key(c, v->id, v->array_id, v->array_index) };
    bool is_task = v->array_id || v->batch_id;
    if (!is_task || sweep_read(c, v, SWEEP_OF_BATCH, &sweep, NULL) < 0)
        return false;
    return sweep_each_run(c, &sweep, NULL, check_writer, &search, NULL) >= 0 && search.found;
}

/* ---- equal errors ---- */

char *task_result_error_key(const struct task_result *r)
{
    struct text key = TEXT_INIT;
    text_addf(&key, "%s\n", r->reason ? r->reason : job_state_name(r->state));
    for (const char *at = r->error ? r->error : ""; *at;) {
        size_t number_len = isdigit((unsigned char)*at) ? strspn(at, "0123456789.") : 0;
        text_addn(&key, number_len ? "0" : at, 1);
        at += number_len ? number_len : 1;
    }
    return text_take(&key);
}

void error_groups_done(struct error_groups *g)
{
    for (size_t i = 0; i < g->count; i++)
        free((void *)g->items[i].tasks);
    free(g->items);
}

static int largest_first(const void *a, const void *b)
{
    const struct error_group *x = a, *y = b;
    if (x->count != y->count)
        return x->count > y->count ? -1 : 1;
    return x->tasks[0] < y->tasks[0] ? -1 : 1;
}

void error_groups_make(const struct task_results *l, struct error_groups *ret)
{
    auto_json json_t *positions = json_object();
    for (size_t i = 0; i < l->count; i++) {
        const struct task_result *r = &l->items[i];
        if (!sweep_is_unsuccessful(r->state))
            continue;
        auto_free char *key = task_result_error_key(r);
        if (!json_object_get(positions, key)) {
            json_put_u64(positions, key, ret->count);
            ARRAY_ROOM(ret->items, ret->alloc, ret->count + 1);
            ret->count++;
        }
        struct error_group *g = &ret->items[json_get_integer(positions, key)];
        ARRAY_ROOM(g->tasks, g->alloc, g->count + 1); /* NOLINT(bugprone-sizeof-expression) */
        g->tasks[g->count++] = r;
        g->varies |= !text_same(r->error, g->tasks[0]->error);
    }
    if (ret->count)
        qsort(ret->items, ret->count, sizeof *ret->items, largest_first);
}
