#include "daemon/store/task_specs.h"

#include <errno.h>
#include <string.h>

#include "base/text.h"
#include "core/job/job_json.h"
#include "daemon/store/db.h"

/* A rerun repeats all changes of a task in the event loop. */
#define CHANGES_MAX 256
#define CHANGES_BYTES_MAX ((size_t)8 << 20)

static json_t *read_json(struct store *s, const char *sql, uint64_t id)
{
    AUTO(query) struct query q = {};
    query_open(&q, s, sql);
    query_bind_u64(&q, id);
    return query_next(&q, NULL) > 0 ? json_loads(query_text(&q), 0, NULL) : NULL;
}

static int write_for_job(struct store *s, const char *sql, uint64_t id, struct err *e)
{
    AUTO(query) struct query q = {};
    query_open(&q, s, sql);
    query_bind_u64(&q, id);
    int r = query_write(&q, e);
    return r < 0 ? r : 0;
}

int store_keep_task_spec(struct store *s, uint64_t id, struct err *e)
{
    return write_for_job(s,
                         "INSERT OR IGNORE INTO task_specs (job_id, spec, environment)"
                         " SELECT j.id, s.spec, v.content FROM jobs j"
                         " JOIN specs s ON s.job_id = j.array_id"
                         " LEFT JOIN environments v ON v.id = s.environment WHERE j.id = ?",
                         id, e);
}

int store_set_task_spec(struct store *s, uint64_t id, const struct job_spec *spec, json_t *change,
                        struct err *e)
{
    json_t *earlier = store_task_changes(s, id);
    json_t *changes = earlier ? earlier : json_array();
    json_add(changes, json_incref(change));
    size_t count = json_array_size(changes);
    auto_free char *all = db_json(changes);
    if (count > CHANGES_MAX || strlen(all) > CHANGES_BYTES_MAX)
        return err_set(e, -E2BIG, "this task was changed too often; submit it again");
    auto_free char *json = db_json(job_spec_to_json(spec, false));
    AUTO(text) struct text environment = TEXT_INIT;
    for (char **variable = spec->env; variable && *variable; variable++)
        text_addn(&environment, *variable, strlen(*variable) + 1);
    AUTO(query) struct query q = {};
    query_open(&q, s,
               "REPLACE INTO task_specs (job_id, spec, environment, changes) VALUES (?, ?, ?, ?)");
    query_bind_u64(&q, id);
    query_bind_text(&q, json);
    query_bind_blob(&q, environment.len ? environment.buf : "", environment.len);
    query_bind_text(&q, all);
    int r = query_write(&q, e);
    return r < 0 ? r : 0;
}

int store_drop_task_spec(struct store *s, uint64_t id, struct err *e)
{
    return write_for_job(s, "DELETE FROM task_specs WHERE job_id = ?", id, e);
}

json_t *store_task_spec_json(struct store *s, uint64_t id)
{
    return read_json(s, "SELECT json_remove(spec, '$.script') FROM task_specs WHERE job_id = ?",
                     id);
}

json_t *store_task_changes(struct store *s, uint64_t id)
{
    return read_json(s, "SELECT changes FROM task_specs WHERE job_id = ?", id);
}

int store_each_changed_task(struct store *s, uint64_t array_id, changed_task_fn *fn, void *arg,
                            struct err *e)
{
    AUTO(query) struct query q = {};
    query_open(&q, s,
               "SELECT id, array_index FROM jobs JOIN task_specs ON job_id = id"
               " WHERE array_id = ? AND changes <> '[]' ORDER BY array_index");
    query_bind_u64(&q, array_id);
    int r;
    while ((r = query_next(&q, e)) > 0) {
        uint64_t id = query_u64(&q);
        fn(id, (uint32_t)query_u64(&q), arg);
    }
    return r;
}
