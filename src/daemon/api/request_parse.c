#include "daemon/api/request_parse.h"

#include <errno.h>
#include <string.h>

#include "base/strv.h"
#include "core/job/job_array.h"

int api_read_body(const char *text, size_t len, enum api_body kind, json_t **ret, struct err *e)
{
    if (kind == API_BODY_IGNORED)
        return 0;
    auto_json json_t *json = len || kind == API_BODY_JSON ? NULL : json_object();
    int r = json ? 0 : json_parse(text, len, "the body", &json, e);
    if (r == 0 && kind == API_BODY_OBJECT && !json_is_object(json))
        r = err_set(e, -EINVAL, "the body must be an object");
    if (r == 0 && kind == API_BODY_EMPTY) {
        struct fields f;
        fields_open(&f, json, "the body", e);
        r = fields_close(&f, FIELDS_STRICT);
    }
    if (r == 0)
        *ret = take_ptr(json);
    return r;
}

/* Validates with a placeholder account, since the daemon fills in a missing one. */
static int check_submit(const struct job_spec *spec, struct err *e)
{
    struct job_spec whole = *spec;
    if (!whole.account)
        whole.account = "default";
    return job_spec_check(&whole, e);
}

int api_read_submit(json_t *json, struct job_spec *ret, struct err *e)
{
    AUTO(job_spec) struct job_spec spec = {};
    int r = job_spec_from_json(json, &spec, e);
    if (r == 0)
        r = check_submit(&spec, e);
    if (r < 0)
        return r;
    *ret = spec;
    spec = (struct job_spec){};
    return 0;
}

static int read_batch_job(json_t *json, char *const *env, struct job_spec *ret, struct err *e)
{
    int r = job_spec_from_json(json, ret, e);
    if (r < 0)
        return r;
    if (!ret->env)
        ret->env = strv_copy(env);
    return check_submit(ret, e);
}

static int read_batch(json_t *jobs, char *const *env, struct job_spec **ret, size_t *ret_count,
                      struct err *e)
{
    size_t n = json_array_size(jobs);
    struct job_spec *specs = mem_new((n + 1) * sizeof *specs);
    size_t i = 0;
    int r = n ? 0 : err_set(e, -EINVAL, "jobs: the list is empty");
    for (; r == 0 && i < n; i++)
        if ((r = read_batch_job(json_array_get(jobs, i), env, &specs[i], e)) < 0)
            err_wrap(e, r, "jobs[%zu]", i);
    if (r == 0) {
        *ret = specs;
        *ret_count = n;
        return 0;
    }
    for (size_t k = 0; k < i; k++)
        job_spec_done(&specs[k]);
    free(specs);
    return r;
}

int api_read_submit_many(json_t *json, struct job_spec **ret, size_t *ret_count, struct err *e)
{
    struct fields f;
    fields_open(&f, json, "the body", e);
    char **env = fields_strv(&f, "env", FIELD_OPTIONAL, JOB_ENV_MAX, JOB_ENV_MAX);
    json_t *jobs = fields_array(&f, "jobs", FIELD_REQUIRED, JOB_BATCH_MAX);
    int r = fields_close(&f, FIELDS_STRICT);
    if (r == 0)
        r = read_batch(jobs, env, ret, ret_count, e);
    strv_free(env);
    return r;
}

static void read_pool(struct fields *f, int *ret)
{
    const char *text = fields_text(f, "pool", FIELD_OPTIONAL, 32);
    enum gpu_pool pool;
    struct err inner = ERR_INIT;
    if (text && gpu_pool_parse(text, &pool, &inner) < 0)
        fields_fail(f, "%s", inner.text);
    else if (text)
        *ret = (int)pool;
}

static void read_mode(struct fields *f, int *ret)
{
    const char *text = fields_text(f, "mode", FIELD_OPTIONAL, 32);
    enum gpu_mode mode;
    struct err inner = ERR_INIT;
    if (text && gpu_mode_parse(text, &mode, &inner) < 0)
        fields_fail(f, "%s", inner.text);
    else if (text)
        *ret = (int)mode;
}

int api_read_set_gpu(json_t *json, int *ret_pool, int *ret_mode, struct err *e)
{
    struct fields f;
    int pool = -1;
    int mode = -1;
    fields_open(&f, json, "GPU", e);
    read_pool(&f, &pool);
    read_mode(&f, &mode);
    int r = fields_close(&f, FIELDS_STRICT);
    if (r < 0)
        return r;
    if (pool < 0 && mode < 0)
        return err_set(e, -EINVAL, "GPU: nothing to change; set 'pool', 'mode' or both");
    *ret_pool = pool;
    *ret_mode = mode;
    return 0;
}

static int read_task(json_t *json, struct api_tasks *ret, struct err *e)
{
    struct fields f;
    fields_open(&f, json, "a job", e);
    ret->id = fields_u64(&f, "id", FIELD_REQUIRED, 1, INT64_MAX, 0);
    ret->indices = fields_text(&f, "indices", FIELD_OPTIONAL, JOB_ARRAY_TEXT_MAX);
    ret->batch = fields_bool(&f, "batch", false);
    int r = fields_close(&f, FIELDS_STRICT);
    if (r == 0 && ret->batch && ret->indices)
        return err_set(e, -EINVAL, "batch cannot be combined with indices");
    return r;
}

int api_read_tasks(json_t *json, struct api_tasks **ret, size_t *ret_count, struct err *e)
{
    struct fields f;
    fields_open(&f, json, "the body", e);
    json_t *jobs = fields_array(&f, "jobs", FIELD_REQUIRED, API_TASKS_MAX);
    int r = fields_close(&f, FIELDS_STRICT);
    if (r == 0 && !json_array_size(jobs))
        r = err_set(e, -EINVAL, "the list of jobs is empty");
    if (r < 0)
        return r;
    auto_free struct api_tasks *items = mem_new(json_array_size(jobs) * sizeof *items);
    for (size_t i = 0; r == 0 && i < json_array_size(jobs); i++)
        r = read_task(json_array_get(jobs, i), &items[i], e);
    if (r < 0)
        return r;
    *ret_count = json_array_size(jobs);
    *ret = take_ptr(items);
    return 0;
}
