#include "core/proto/job_change.h"

#include <errno.h>
#include <string.h>

#include "base/parse/string_table.h"
#include "core/job/job_array.h"
#include "core/job/job_field_table.h"
#include "core/job/job_json.h"

bool job_change_allows(const char *key)
{
    static const char *const compound[] = { "request", "signal", "signal_before_us", "signal_to" };
    return key && (job_field_is_changeable(key) || STRING_TABLE_FIND(key, compound) >= 0);
}

const char *job_change_owners_key(json_t *change)
{
    /* These have no row in the field table. */
    static const char *const for_operators[] = { "request",   "signal", "signal_before_us",
                                                 "signal_to", "next",   "task_only" };
    const char *key;
    json_t *value;
    json_object_foreach(change, key, value)
    {
        if (!job_field_is_open_to_operators(key) && !STRING_TABLE_HAS(key, for_operators))
            return key;
    }
    return NULL;
}

bool job_change_has(const json_t *change, const char *key)
{
    return json_object_get(change, key) != NULL;
}

bool job_change_has_only(const json_t *change, const char *key)
{
    return json_object_size(change) == 1 && job_change_has(change, key);
}

/* Keeps the array's indices and replaces its %LIMIT. */
static int merge_array(json_t *job, const char *limit, struct err *e)
{
    const char *all = json_string_value(json_object_get(job, "array"));
    uint64_t most = 0;
    if (!all)
        return err_set(e, -EINVAL, "array: the job is not an array");
    if (!limit || limit[0] != '%')
        return err_set(e, -EINVAL,
                       "array: only the number of tasks that run at a time can be changed; write "
                       "it as %%4, or %%0 for all");
    int r = text_parse_u64(limit + 1, 0, JOB_ARRAY_TASKS_MAX, "array", &most, e);
    if (r < 0)
        return r;
    auto_free char *words = text_fmt("%.*s%s", (int)strcspn(all, "%"), all, most ? limit : "");
    json_put_text(job, "array", words);
    return 0;
}

static int merge(json_t *job, json_t *change, struct err *e)
{
    const char *key;
    json_t *value;
    if (!json_is_object(change) || !json_object_size(change))
        return err_set(e, -EINVAL, "there is nothing to change");
    json_object_foreach(change, key, value)
    {
        if (strcmp(key, "array") == 0) {
            int r = merge_array(job, json_string_value(value), e);
            if (r < 0)
                return r;
            continue;
        }
        if (!job_change_allows(key))
            return err_set(e, -EINVAL, "the job field '%.64s' cannot be changed", key);
        if (json_is_null(value))
            (void)json_object_del(job, key); /* the key may be absent */
        else
            json_put(job, key, json_incref(value));
    }
    return 0;
}

/* The options of a share stay with a new request, unless they cannot apply to it. */
static void drop_obsolete_options(json_t *job, const json_t *change)
{
    const json_t *request = json_object_get(change, "request");
    json_int_t mem_bytes = json_integer_value(json_object_get(request, "mem_bytes"));
    json_int_t max_bytes = json_integer_value(json_object_get(job, "gpu_mem_max_bytes"));
    if (!request)
        return;
    if (!job_change_has(change, "gpu_mem_min_bytes"))
        (void)json_object_del(job, "gpu_mem_min_bytes"); /* part of the old request, if present */
    if (!job_change_has(change, "gpu_mem_auto"))
        (void)json_object_del(job, "gpu_mem_auto"); /* likewise */
    if (!job_change_has(change, "no_mig"))
        (void)json_object_del(job, "no_mig"); /* likewise */
    if (!mem_bytes && !job_change_has(change, "mps"))
        (void)json_object_del(job, "mps"); /* the key may be absent */
    if ((!mem_bytes || max_bytes < mem_bytes) && !job_change_has(change, "gpu_mem_max_bytes"))
        (void)json_object_del(job, "gpu_mem_max_bytes"); /* likewise */
}

char *job_change_dropped_note(const struct request *old, const struct request *now,
                              const json_t *change)
{
    bool max =
        old->mem_max_bytes && !now->mem_max_bytes && !job_change_has(change, "gpu_mem_max_bytes");
    bool mps = old->mps && !now->mps && !job_change_has(change, "mps");
    struct text t = TEXT_INIT;
    if (max || mps)
        text_addf(&t, "the job no longer has %s%s%s, which cannot apply to its new request",
                  max ? "--gpu-mem-max" : "", max && mps ? " and " : "", mps ? "--mps" : "");
    if (old->compute_ppm && !now->compute_ppm && now->mem_bytes)
        text_addf(&t, "%sthe new request has no --gpu-compute; to keep it, give both options",
                  t.len ? "; " : "");
    if (old->mem_min_bytes && !now->mem_min_bytes && now->kind == REQUEST_GPUS)
        text_add(&t, "the new request has no --gpu-mem; to keep it, give both options");
    return t.len ? text_take(&t) : NULL;
}

int job_change_apply(const struct job_spec *s, json_t *change, struct job_spec *ret, struct err *e)
{
    auto_json json_t *job = job_spec_to_json(s, true);
    int r = merge(job, change, e);
    drop_obsolete_options(job, change);
    if (r == 0)
        r = job_spec_from_json(job, ret, e);
    if (r < 0)
        return r;
    ret->notify_only = s->notify_only;
    /* keep one srun task per allocation */
    if (s->srun_tasks && s->srun_tasks == request_tasks(&s->request))
        ret->srun_tasks = request_tasks(&ret->request);
    return 0;
}

/* ---- running jobs ---- */

bool job_change_is_resize(const json_t *change)
{
    return job_change_has(change, "gpu_mem_max_bytes") ||
           json_integer_value(json_object_get(json_object_get(change, "request"), "mem_bytes"));
}

static int only_sizes(struct err *e)
{
    return err_set(e, -EBUSY,
                   "while a job runs, --gpu-mem and --gpu-mem-max cannot be changed together with "
                   "anything else");
}

/* The other members of the request must be absent, or as they are. */
static int read_size(json_t *request, struct request *r, struct err *e)
{
    struct request given = { .kind = REQUEST_NOTHING };
    int code = request_from_json(request, &given, e);
    if (code < 0)
        return code;
    if (given.kind != REQUEST_BY_SIZE || !given.mem_bytes ||
        (given.count != 1 && given.count != r->count) ||
        (given.compute_ppm && given.compute_ppm != r->compute_ppm) ||
        (given.spread && !r->spread) || (given.exact && !r->exact))
        return only_sizes(e);
    r->mem_bytes = given.mem_bytes;
    return 0;
}

int job_change_resize(const struct request *old, json_t *change, struct request *ret, struct err *e)
{
    struct request r = *old;
    json_t *request = json_object_get(change, "request");
    const json_t *max = json_object_get(change, "gpu_mem_max_bytes");
    size_t known = (size_t)(request != NULL) + (max != NULL) + job_change_has(change, "together");
    if (json_object_size(change) != known || json_is_true(json_object_get(change, "together")))
        return only_sizes(e);
    if (max && !json_is_null(max) && (!json_is_integer(max) || json_integer_value(max) < 0))
        return err_set(e, -EINVAL, "gpu_mem_max_bytes is not a size");
    if (max)
        r.mem_max_bytes = (uint64_t)json_integer_value(max);
    int code = request ? read_size(request, &r, e) : 0;
    if (!max && r.mem_max_bytes < r.mem_bytes)
        r.mem_max_bytes = 0;
    if (code == 0)
        code = request_check(&r, e);
    if (code == 0)
        *ret = r;
    return code;
}
