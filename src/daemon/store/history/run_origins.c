#include "daemon/store/history/run_origins.h"

#include <string.h>

#include "core/job/job_json.h"
#include "core/job/job_params.h"
#include "daemon/store/db.h"

#define ARGUMENTS_BYTES 16384 /* each task of a sweep has its own copy, for over a year */

static json_t *arguments_to_json(char *const *argv)
{
    json_t *list = json_array();
    size_t bytes = 0;
    for (; *argv && bytes <= ARGUMENTS_BYTES; argv++) {
        bytes += strlen(*argv) + 1;
        json_add(list, json_string(bytes > ARGUMENTS_BYTES ? "..." : *argv));
    }
    return list;
}

char *run_command_of_spec(const char *spec, uint32_t array_index)
{
    AUTO(job_spec) struct job_spec job = {};
    auto_json json_t *parsed = json_loads(spec, 0, NULL);
    if (!parsed || job_spec_from_json_lenient(parsed, &job, NULL) < 0)
        return NULL;
    auto_json json_t *values = job_params_values(job.params, array_index);
    AUTO(task_command) struct job_command task = job_params_command(&job.command, values);
    return db_json(json_pack("{so ss* ss* ss* ss*}", "argv", arguments_to_json(task.argv), "cwd",
                             task.cwd, "output", task.output, "error", task.error, "freeze",
                             task.freeze));
}

static uint64_t spec_id(const struct job_attrs *job)
{
    return job->array_id ? job->array_id : job->id;
}

/* Returns NULL if the attempt has its command. */
static char *missing_command(struct store *s, const struct job_attrs *job, uint32_t attempt)
{
    AUTO(query) struct query q = {};
    query_open(&q, s,
               "SELECT coalesce(t.spec, s.spec) FROM attempts a CROSS JOIN specs s"
               " LEFT JOIN task_specs t ON t.job_id = a.job_id"
               " WHERE a.job_id = ? AND attempt = ? AND command IS NULL AND s.job_id = ?");
    query_bind_u64(&q, job->id);
    query_bind_int(&q, attempt);
    query_bind_u64(&q, spec_id(job));
    return query_next(&q, NULL) > 0 ? run_command_of_spec(query_text(&q), job->array_index) : NULL;
}

static int set_column(struct store *s, const char *sql, const char *text, uint64_t id,
                      uint32_t attempt, struct err *e)
{
    AUTO(query) struct query q = {};
    query_open(&q, s, sql);
    query_bind_text(&q, text);
    query_bind_u64(&q, id);
    query_bind_int(&q, attempt);
    return query_write_one(&q, e, "such attempt");
}

int store_record_command(struct store *s, const struct job_attrs *job, uint32_t attempt,
                         struct err *e)
{
    auto_free char *command = missing_command(s, job, attempt);
    if (!command)
        return 0;
    return set_column(s, "UPDATE attempts SET command = ? WHERE job_id = ? AND attempt = ?",
                      command, job->id, attempt, e);
}

int store_set_git(struct store *s, uint64_t id, uint32_t attempt, json_t *git, struct err *e)
{
    auto_free char *text = db_json(json_incref(git));
    return set_column(s, "UPDATE attempts SET git = ? WHERE job_id = ? AND attempt = ?", text, id,
                      attempt, e);
}

json_t *store_git(struct store *s, uint64_t id, uint32_t attempt)
{
    AUTO(query) struct query q = {};
    query_open(&q, s, "SELECT git FROM attempts WHERE job_id = ? AND attempt = ?");
    query_bind_u64(&q, id);
    query_bind_int(&q, attempt);
    return query_next(&q, NULL) > 0 ? json_loads(query_text(&q), 0, NULL) : NULL;
}

char *store_job_directory(struct store *s, const struct job_attrs *job)
{
    AUTO(query) struct query q = {};
    query_open(&q, s,
               "SELECT json_extract(spec, '$.cwd') FROM specs"
               " WHERE job_id = ? AND json_valid(spec)");
    query_bind_u64(&q, spec_id(job));
    return query_next(&q, NULL) > 0 ? text_dup(query_text(&q)) : NULL;
}
