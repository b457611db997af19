/* The table `specs`, which has the submitted spec and the groups of each job or array. */
#include "daemon/store/jobs.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/strv.h"
#include "base/text.h"
#include "core/job/job_json.h"
#include "daemon/store/job_environment.h"
#include "daemon/store/job_rows.h"

int job_rows_insert_spec(struct store *s, uint64_t id, const struct job_submitter *who,
                         const struct job_spec *spec, int64_t environment, struct err *e)
{
    auto_free char *json = db_json(job_spec_to_json(spec, false));
    AUTO(text) struct text groups = TEXT_INIT;
    for (size_t i = 0; i < who->group_count && i < STORE_GROUPS_MAX; i++)
        text_addf(&groups, i ? " %u" : "%u", (unsigned int)who->groups[i]);
    AUTO(query) struct query q = {};
    query_open(&q, s,
               "INSERT INTO specs (job_id, spec, groups, environment)"
               " VALUES (?, ?, ?, nullif(?, 0))");
    query_bind_u64(&q, id);
    query_bind_text(&q, json);
    query_bind_text(&q, groups.buf);
    query_bind_int(&q, environment);
    int r = query_write(&q, e);
    return r < 0 ? r : 0;
}

static int read_spec(const char *text, struct job_spec *ret, struct err *e)
{
    auto_json json_t *json = NULL;
    AUTO(job_spec) struct job_spec known_part = {};
    if (json_parse(text, strlen(text), "job", &json, e) < 0)
        return -EILSEQ;
    if (job_spec_from_json(json, ret, e) == 0)
        return 0;
    return job_spec_from_json_lenient(json, &known_part, NULL) == 0 ? -EPROTO : -EILSEQ;
}

static void read_choices(const char *facts, struct job_spec *spec)
{
    struct job_attrs attrs = {};
    auto_json json_t *why = NULL;
    (void)job_rows_read_attrs(facts, &attrs, &why, NULL); /* readers of that row report damage */
    spec->account_choice = attrs.account_choice;
    spec->qos_choice = attrs.qos_choice;
}

/* `sql` selects the spec, the environment and the facts of the job ?1. */
static int select_spec(struct store *s, const char *sql, uint64_t id, struct job_spec *ret,
                       struct err *e)
{
    AUTO(query) struct query q = {};
    query_open(&q, s, sql);
    query_bind_u64(&q, id);
    int r = query_next(&q, e);
    if (r == 0)
        return err_set(e, -ENOENT, "there is no job %" PRIu64, id);
    if (r < 0)
        return r;
    struct job_spec spec = {};
    r = read_spec(query_text(&q), &spec, e);
    if (r < 0)
        return job_rows_unreadable(r, id, e);
    size_t len = 0;
    const char *env = query_blob(&q, &len);
    strv_free(spec.env);
    spec.env = env ? environment_split(env, len) : NULL;
    read_choices(query_text(&q), &spec);
    *ret = spec;
    return 0;
}

/* A change reaches only the waiting tasks of an array, so the last task's facts stand for it. */
#define SHARED_SPEC                                                                                \
    "SELECT s.spec, v.content, coalesce("                                                          \
    " (SELECT facts FROM jobs WHERE array_id = s.job_id ORDER BY array_index DESC LIMIT 1),"       \
    " (SELECT facts FROM jobs WHERE id = s.job_id)) FROM specs s"                                  \
    " LEFT JOIN environments v ON v.id = s.environment"                                            \
    " WHERE s.job_id = (SELECT coalesce(array_id, id) FROM jobs WHERE id = ?1)"

int store_job_spec(struct store *s, uint64_t id, struct job_spec *ret, struct err *e)
{
    return select_spec(s, SHARED_SPEC, id, ret, e);
}

int store_run_spec(struct store *s, uint64_t id, struct job_spec *ret, struct err *e)
{
    return select_spec(s,
                       "SELECT spec, environment, facts FROM task_specs JOIN jobs ON id = job_id"
                       " WHERE job_id = ?1 UNION ALL " SHARED_SPEC " LIMIT 1",
                       id, ret, e);
}

static gid_t *split_groups(const char *text, size_t *ret_count)
{
    gid_t *groups = NULL;
    size_t n = 0, alloc = 0;
    for (char *end; *text; text = end) {
        unsigned long gid = strtoul(text, &end, 10);
        if (end == text || n == STORE_GROUPS_MAX)
            break;
        ARRAY_ROOM(groups, alloc, n + 1);
        groups[n++] = (gid_t)gid;
    }
    *ret_count = n;
    return groups;
}

int store_job_groups(struct store *s, uint64_t id, gid_t **ret, size_t *ret_count, struct err *e)
{
    AUTO(query) struct query q = {};
    query_open(&q, s,
               "SELECT groups FROM specs"
               " WHERE job_id = (SELECT coalesce(array_id, id) FROM jobs WHERE id = ?)");
    query_bind_u64(&q, id);
    int r = query_next(&q, e);
    if (r == 0)
        return err_set(e, -ENOENT, "there is no job %" PRIu64, id);
    if (r > 0)
        *ret = split_groups(query_text(&q), ret_count);
    return r < 0 ? r : 0;
}
