#include "daemon/store/task_specs.h"

#include <string.h>

#include "base/text.h"
#include "core/job/job_json.h"
#include "daemon/store/db.h"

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

int store_set_task_spec(struct store *s, uint64_t id, const struct job_spec *spec, struct err *e)
{
    auto_free char *json = db_json(job_spec_to_json(spec, false));
    AUTO(text) struct text environment = TEXT_INIT;
    for (char **variable = spec->env; variable && *variable; variable++)
        text_addn(&environment, *variable, strlen(*variable) + 1);
    AUTO(query) struct query q = {};
    query_open(&q, s, "REPLACE INTO task_specs (job_id, spec, environment) VALUES (?, ?, ?)");
    query_bind_u64(&q, id);
    query_bind_text(&q, json);
    query_bind_blob(&q, environment.len ? environment.buf : "", environment.len);
    int r = query_write(&q, e);
    return r < 0 ? r : 0;
}

int store_drop_task_spec(struct store *s, uint64_t id, struct err *e)
{
    return write_for_job(s, "DELETE FROM task_specs WHERE job_id = ?", id, e);
}
