/* The list of benchmarks, and its form in the database. */
#include "daemon/benchmarks/internal.h"

#include "base/log.h"
#include "daemon/store/key_value.h"

#define META "benchmarks"

struct benchmark *benchmark_add(struct daemon *d)
{
    struct benchmark **link = &d->benchmarks->first;
    while (*link)
        link = &(*link)->next;
    return *link = mem_new(sizeof **link);
}

void benchmark_remove(struct daemon *d, struct benchmark *b)
{
    struct benchmark **link = &d->benchmarks->first;
    while (*link != b)
        link = &(*link)->next;
    *link = b->next;
    reconfig_forget(d, &b->reconfig);
    apply_done(&b->reconfig.apply);
    free(b->layout);
    free(b);
}

void benchmark_flag_gpu(struct daemon *d, const struct benchmark *b)
{
    struct gpu_record *m = gpus_find(d, b->gpu_uuid);
    if (m)
        m->benchmarked = b->has_gpu;
    gpus_changed(d);
}

static json_t *record_json(const struct benchmark *b)
{
    json_t *j = json_object();
    json_put_u64(j, "id", b->id);
    json_put_text(j, "gpu_uuid", b->gpu_uuid);
    json_put_i64(j, "pid", b->client.pid);
    json_put_u64(j, "start_ticks", b->client.start_ticks);
    json_put_text(j, "boot_id", b->boot_id);
    json_put_bool(j, "has_gpu", b->has_gpu);
    json_put_bool(j, "mig_frozen", b->mig_frozen);
    json_put_text(j, "layout", b->layout);
    return j;
}

void benchmarks_save(struct daemon *d)
{
    struct err e = ERR_INIT;
    auto_json json_t *list = json_array();
    for (const struct benchmark *b = d->benchmarks->first; b; b = b->next)
        if (!b->failed)
            json_add(list, record_json(b));
    auto_free char *text = json_dumps(list, JSON_COMPACT);
    if (!text || !commit_begin_write(d))
        return;
    int r = json_array_size(list) ? store_set_meta(d->store, META, text, &e)
                                  : store_delete_meta(d->store, META, &e);
    if (r < 0)
        log_line(LOG_ERROR, "cannot save the benchmarks: %s", e.text);
}

static int load_record(struct daemon *d, json_t *j, struct err *e)
{
    struct fields f;
    struct benchmark *b = benchmark_add(d);
    fields_open(&f, j, "a benchmark in the database", e);
    b->id = fields_u64(&f, "id", FIELD_REQUIRED, 1, INT64_MAX, 0);
    fields_copy(&f, "gpu_uuid", FIELD_REQUIRED, b->gpu_uuid, sizeof b->gpu_uuid);
    b->client.pid = (pid_t)fields_i64(&f, "pid", FIELD_OPTIONAL, 0, INT32_MAX, 0);
    b->client.start_ticks = fields_u64(&f, "start_ticks", FIELD_OPTIONAL, 0, INT64_MAX, 0);
    fields_copy(&f, "boot_id", FIELD_OPTIONAL, b->boot_id, sizeof b->boot_id);
    b->has_gpu = fields_bool(&f, "has_gpu", false);
    b->mig_frozen = fields_bool(&f, "mig_frozen", false);
    b->layout = text_dup(fields_text(&f, "layout", FIELD_OPTIONAL, SIZE_MAX));
    int r = fields_close(&f, FIELDS_LENIENT);
    if (r < 0)
        return r;
    benchmark_flag_gpu(d, b);
    return restore_resume(d, b, e);
}

int benchmarks_load(struct daemon *d, struct err *e)
{
    auto_json json_t *list = NULL;
    d->benchmarks = mem_new(sizeof *d->benchmarks);
    int r = store_meta_list(d->store, META, "the benchmarks in the database", &list, e);
    for (size_t i = 0; r == 0 && i < json_array_size(list); i++)
        r = load_record(d, json_array_get(list, i), e);
    const struct job *j;
    for (size_t at = 0; list && (j = jobs_next(d, &at));)
        if (j->tenant)
            tenants_track(d, j->id);
    return r;
}

void benchmarks_done(struct daemon *d)
{
    if (!d->benchmarks)
        return;
    while (d->benchmarks->first)
        benchmark_remove(d, d->benchmarks->first);
    free(d->benchmarks->tenants);
    free(take_ptr(d->benchmarks));
}
