#include "daemon/store/history/job_runs.h"

#include "base/macros.h"
#include "core/job/job_params.h"
#include "daemon/store/db.h"

#define SET_FACT " SET facts = json_set(iif(facts = '', '{}', facts), ?, ?)"
#define OFF_GPU_US "coalesce(iif(json_valid(pause), json_extract(pause, '$.off_gpu_us'), 0), 0)"

#define WRITERS_MAX 1000 /* a larger sweep appends to its files once its lists change */

/* IDs increase along a chain, so it ends even in a damaged database. */
struct run_totals store_count_runs(struct store *s, uint64_t id)
{
    AUTO(query) struct query q = {};
    query_open(&q, s,
               "WITH RECURSIVE chain (id) AS (SELECT ? UNION ALL"
               " SELECT rerun_id FROM chain CROSS JOIN jobs USING (id) WHERE rerun_id > chain.id)"
               " SELECT count(*),"
               " coalesce(sum(max(ended_wall_us - started_wall_us - " OFF_GPU_US ", 0)), 0),"
               " (SELECT total(held) FROM chain CROSS JOIN history ON history.job_id = chain.id)"
               " FROM chain CROSS JOIN attempts ON job_id = chain.id WHERE started_wall_us > 0");
    query_bind_u64(&q, id);
    struct run_totals runs = {};
    if (query_next(&q, NULL) <= 0)
        return runs;
    runs.count = (uint32_t)query_int(&q);
    runs.ended_us = query_int(&q);
    runs.ended_gpu_us = query_real(&q);
    return runs;
}

double store_gpu_us_of_job(struct store *s, uint64_t id)
{
    AUTO(query) struct query q = {};
    query_open(&q, s, "SELECT total(held) FROM history WHERE job_id = ?");
    query_bind_u64(&q, id);
    return query_next(&q, NULL) > 0 ? query_real(&q) : 0;
}

bool store_original_has_run(struct store *s, const struct job_attrs *copy)
{
    AUTO(query) struct query q = {};
    query_open(&q, s,
               "SELECT 1 FROM attempts WHERE started_wall_us > 0 AND job_id = iif(?1,"
               " (SELECT id FROM jobs WHERE array_id = ?2 AND array_index = ?3), ?2) LIMIT 1");
    query_bind_u64(&q, copy->array_id);
    query_bind_u64(&q, copy->copy_of);
    query_bind_int(&q, copy->array_index);
    return query_next(&q, NULL) > 0;
}

bool store_has_copy(struct store *s, uint64_t id)
{
    AUTO(query) struct query q = {};
    query_open(&q, s, "SELECT 1 FROM jobs WHERE copy_of = ? LIMIT 1");
    query_bind_u64(&q, id);
    return query_next(&q, NULL) > 0;
}

static const char *number_key(bool errors)
{
    return errors ? "$.error_number" : "$.output_number";
}

bool store_find_output_writer(struct store *s, const struct writer_search *search,
                              struct output_writer *ret)
{
    AUTO(query) struct query q = {};
    query_open(&q, s,
               "WITH named AS (SELECT job_id,"
               "  ?8 OR coalesce(instr(json_extract(spec, '$.params'), ?9), 0) AS is_revised"
               "  FROM specs WHERE job_id >= ?2 AND job_id <> ?5 AND instr(spec, json_quote(?3)))"
               " SELECT j.id, j.array_id, j.array_index, j.ended_wall_us IS NOT NULL AS has_ended"
               " FROM named s CROSS JOIN jobs j ON j.id IN (SELECT s.job_id"
               "  UNION SELECT id FROM jobs WHERE array_id = s.job_id AND array_index = ?1"
               "  UNION SELECT id FROM jobs WHERE array_id = iif(s.is_revised, s.job_id, NULL)"
               "  LIMIT ?10)"
               " CROSS JOIN attempts a ON a.job_id = j.id"
               " WHERE j.uid = ?4 AND NOT j.tells & ?6"
               " AND NOT coalesce(json_extract(nullif(j.facts, ''), ?7), 0)"
               " AND (a.started_wall_us > 0 OR j.state = 'starting')"
               " GROUP BY j.id ORDER BY has_ended, max(a.started_wall_us) DESC LIMIT ?10");
    query_bind_int(&q, search->job->array_index);
    query_bind_u64(&q, search->first_id);
    query_bind_text(&q, search->pattern);
    query_bind_int(&q, search->job->uid);
    query_bind_u64(&q, search->job->array_id ? search->job->array_id : search->job->id);
    query_bind_int(&q, JOB_NOTIFY_ONLY);
    query_bind_text(&q, number_key(search->errors));
    query_bind_int(&q, search->is_revised);
    query_bind_text(&q, JOB_PARAMS_REVISION);
    query_bind_int(&q, WRITERS_MAX);
    while (query_next(&q, NULL) > 0) {
        struct output_writer w = { .id = query_u64(&q) };
        w.array_id = query_u64(&q);
        w.array_index = (uint32_t)query_int(&q);
        w.has_ended = query_int(&q) != 0;
        if (!search->has_written(&w, search->arg))
            continue;
        *ret = w;
        return true;
    }
    return false;
}

int store_set_output_number(struct store *s, uint64_t id, uid_t uid, bool errors, uint32_t number,
                            struct err *e)
{
    static const char *const statements[] = {
        "UPDATE jobs" SET_FACT " WHERE id = ? AND uid = ?",
        "UPDATE history" SET_FACT " WHERE job_id = ? AND uid = ?",
    };
    int r = 0;
    for (size_t i = 0; r >= 0 && i < ARRAY_LEN(statements); i++) {
        AUTO(query) struct query q = {};
        query_open(&q, s, statements[i]);
        query_bind_text(&q, number_key(errors));
        query_bind_int(&q, number);
        query_bind_u64(&q, id);
        query_bind_int(&q, uid);
        r = query_write(&q, e);
    }
    return r < 0 ? r : 0;
}
