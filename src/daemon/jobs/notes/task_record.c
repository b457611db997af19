#include "daemon/jobs/notes/task_record.h"

#include "base/file.h"
#include "base/log.h"
#include "base/parse/shell_quote.h"
#include "core/job/job_params.h"
#include "daemon/commit/commit.h"
#include "daemon/daemon.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/jobs.h"
#include "daemon/store/ended_jobs.h"
#include "daemon/store/history/job_results.h"
#include "daemon/store/history/job_runs.h"
#include "daemon/store/history/run_origins.h"
#include "daemon/store/task_specs.h"
#include "host/jobdir/git_file.h"
#include "host/jobdir/output_result.h"

#define ARGUMENTS_SIZE 1024

const char *task_arguments(const char *name, const json_t *spec, char *buffer, size_t size)
{
    AUTO(text) struct text t = TEXT_INIT;
    const json_t *argv = json_object_get(spec, "argv");
    bool named = false;
    char *word;
    for (size_t i = 0; (word = (char *)json_string_value(json_array_get(argv, i))); i++)
        if (!named && (named = text_same(file_base_name(word), name)))
            text_clear(&t);
        else if (i && t.len < size)
            shell_quote_args(&t, &word, 1);
    text_fit(buffer, size, t.buf);
    text_make_printable(buffer);
    return t.len ? buffer : NULL;
}

static void record_values(const struct job *j, json_t *record)
{
    auto_json json_t *spec = store_task_spec_json(j->daemon->store, j->id);
    char arguments[ARGUMENTS_SIZE];
    if (!spec && store_submitted_spec_json(j->daemon->store, j->array_id ? j->array_id : j->id,
                                           &spec, NULL) < 0)
        return;
    json_t *values = job_params_values(json_get_text(spec, "params"), j->array_index);
    if (values) {
        json_put(record, "params", values);
        job_params_put_unused(record, json_get_text(spec, "params"), NULL);
    } else if (task_arguments(j->name, spec, arguments, sizeof arguments)) {
        json_put_text(record, "arguments", arguments);
    }
}

void task_record_on_start(const struct job *j)
{
    struct err e = ERR_INIT;
    if (commit_begin_lazy_write(j->daemon) &&
        store_record_command(j->daemon->store, &j->facts, j->attempt->number, &e) < 0)
        job_log(j, LOG_ERROR, "cannot record its command: %s", e.text);
}

void task_record_import_git(const struct job *j, int dir)
{
    struct err e = ERR_INIT;
    struct store *s = j->daemon->store;
    auto_json json_t *git = jobdir_read_git(dir);
    auto_json json_t *stored = git ? store_git(s, j->id, j->attempt->number) : NULL;
    if (!git || json_equal(git, stored) || !commit_begin_lazy_write(j->daemon))
        return;
    if (store_set_git(s, j->id, j->attempt->number, git, &e) < 0)
        job_log(j, LOG_ERROR, "cannot record its commit: %s", e.text);
}

static void record_result(const struct job *j, json_t *record)
{
    const struct attempt *a = j->attempt;
    struct err e = ERR_INIT;
    auto_close int dir = -1;
    bool appended = false;
    if (a->exit.kind == EXIT_NONE || job_is_replica(&j->facts))
        return;
    if (jobdir_open(j->daemon->paths.jobs, j->id, a->number, &dir, NULL) < 0)
        return;
    auto_json json_t *result = jobdir_read_result(dir, &appended);
    if (!result)
        return;
    if (store_set_result(j->daemon->store, j->id, a->number, result, &e) < 0)
        job_log(j, LOG_ERROR, "cannot record its last line: %s", e.text);
    if (json_object_size(result))
        json_put(record, appended ? "appended_result" : "result", json_incref(result));
}

json_t *task_record_on_end(const struct job *j)
{
    json_t *record = json_object();
    if (j->array_id) {
        json_put_u64(record, "array_id", j->array_id);
        json_put_u64(record, "array_index", j->array_index);
    }
    if (j->has_params || j->batch_id)
        record_values(j, record);
    record_result(j, record);
    return record;
}

static bool may_see_result(uid_t viewer, uid_t owner)
{
    return viewer == owner || viewer == 0;
}

static void copy_key(json_t *out, const json_t *record, const char *key)
{
    json_t *value = json_object_get(record, key);
    if (value)
        json_put(out, key, json_incref(value));
}

void task_record_put(json_t *out, const json_t *record, uid_t owner, const struct job_filter *f)
{
    if (!f->sees_all && f->viewer != owner)
        return;
    (void)json_object_del(out, "unused_params"); /* The command may have changed since. */
    copy_key(out, record, "params");
    copy_key(out, record, "unused_params");
    copy_key(out, record, "arguments");
    if (!f->brief && may_see_result(f->viewer, owner))
        copy_key(out, record, "result");
}

void task_record_put_appended(json_t *out, const json_t *record, uid_t owner, uid_t viewer)
{
    json_t *result = json_object_get(record, "appended_result");
    if (result && may_see_result(viewer, owner))
        json_put(out, "result", json_incref(result));
}

void task_record_put_git(json_t *out, struct store *s, const struct job_view *v)
{
    json_t *git = v->attempt ? store_git(s, v->id, v->attempt) : NULL;
    if (git)
        json_put(out, "git", git);
}

void task_record_put_result(json_t *out, struct store *s, const struct job_view *v, uid_t viewer)
{
    if (!job_state_ended(v->state) || !may_see_result(viewer, v->uid))
        return;
    json_t *result = store_result(s, v->id, v->attempt);
    if (result)
        json_put(out, "result", result);
}

bool task_record_has_other_runs(const struct job_view *v)
{
    return v->rerun_id || v->attempt > (v->state == JOB_PENDING ? 0 : 1);
}

static void put_gpu_hours(json_t *out, double gpu_us)
{
    json_put(out, "ended_gpu_hours", json_real(gpu_us / (double)CLOCK_HOUR));
}

void task_record_put_runs(json_t *out, struct store *s, const struct job_view *v)
{
    if (!task_record_has_other_runs(v)) {
        if (v->attempt && job_state_ended(v->state))
            put_gpu_hours(out, store_gpu_us_of_job(s, v->id));
        return;
    }
    struct run_totals runs = store_count_runs(s, v->id);
    put_gpu_hours(out, runs.ended_gpu_us);
    json_put_u64(out, "runs", runs.count);
    json_put_i64(out, "ended_runs_us", runs.ended_us);
}
