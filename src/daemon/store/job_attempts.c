/* Writes the table `attempts` (jobs.h). */
#include "daemon/store/jobs.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "core/job/job_json.h"
#include "daemon/store/job_rows.h"

static int last_attempt(struct store *s, uint64_t id, uint32_t *ret, struct err *e)
{
    AUTO(query) struct query q = {};
    query_open(&q, s, "SELECT attempt FROM jobs WHERE id = ?");
    query_bind_u64(&q, id);
    int r = query_next(&q, e);
    if (r == 0)
        return err_set(e, -ENOENT, "the store has no job %" PRIu64, id);
    if (r > 0)
        *ret = (uint32_t)query_int(&q);
    return r < 0 ? r : 0;
}

static int insert_attempt(struct store *s, uint64_t id, uint32_t attempt,
                          const struct placement *place, struct now now, struct err *e)
{
    auto_free char *json = db_json(placement_to_json(place));
    AUTO(query) struct query q = {};
    query_open(&q, s,
               "INSERT INTO attempts (job_id, attempt, place, boot, placed_boot_us,"
               " placed_wall_us) VALUES (?, ?, ?, ?, ?, ?)");
    query_bind_u64(&q, id);
    query_bind_int(&q, attempt);
    query_bind_text(&q, json);
    query_bind_int(&q, s->boot);
    query_bind_int(&q, now.boot_us);
    query_bind_int(&q, now.wall_us);
    int r = query_write(&q, e);
    return r < 0 ? r : 0;
}

int store_add_attempt(struct store *s, uint64_t id, uint32_t attempt, const struct placement *place,
                      struct now now, struct err *e)
{
    uint32_t last = 0;
    int r = last_attempt(s, id, &last, e);
    if (r == 0 && attempt != last + 1)
        r = err_set(e, -EINVAL, "the next attempt of job %" PRIu64 " is %u, not %u", id, last + 1,
                    attempt);
    if (r == 0)
        r = insert_attempt(s, id, attempt, place, now, e);
    if (r < 0)
        return r;
    AUTO(query) struct query q = {};
    query_open(&q, s, "UPDATE jobs SET attempt = ? WHERE id = ?");
    query_bind_int(&q, attempt);
    query_bind_u64(&q, id);
    return query_write_one(&q, e, "such job");
}

int store_set_placement(struct store *s, uint64_t id, uint32_t attempt,
                        const struct placement *place, struct err *e)
{
    auto_free char *json = db_json(placement_to_json(place));
    AUTO(query) struct query q = {};
    query_open(&q, s, "UPDATE attempts SET place = ? WHERE job_id = ? AND attempt = ?");
    query_bind_text(&q, json);
    query_bind_u64(&q, id);
    query_bind_int(&q, attempt);
    return query_write_one(&q, e, "such attempt");
}

int store_attempt_started(struct store *s, uint64_t id, uint32_t attempt, struct now at,
                          struct err *e)
{
    AUTO(query) struct query q = {};
    query_open(&q, s,
               "UPDATE attempts SET started_boot_us = ?, started_wall_us = ?"
               " WHERE job_id = ? AND attempt = ?");
    query_bind_int(&q, at.boot_us);
    query_bind_int(&q, at.wall_us);
    query_bind_u64(&q, id);
    query_bind_int(&q, attempt);
    return query_write_one(&q, e, "such attempt");
}

int store_set_samples(struct store *s, uint64_t id, uint32_t attempt,
                      const struct attempt_samples *samples, struct err *e)
{
    AUTO(query) struct query q = {};
    query_open(&q, s,
               "UPDATE attempts SET gpu_mem_peak_bytes = ?, gpu_load_sum = ?, gpu_load_count = ?,"
               " looked_boot_us = ?, seen = ?, idle = ?, measured = ?, busy = ?"
               " WHERE job_id = ? AND attempt = ?");
    query_bind_u64(&q, samples->mem_peak_bytes);
    query_bind_u64(&q, samples->load_sum);
    query_bind_u64(&q, samples->load_count);
    query_bind_int(&q, samples->sampled_boot_us);
    query_bind_real(&q, samples->seen_gpu_us);
    query_bind_real(&q, samples->idle_gpu_us);
    query_bind_real(&q, samples->measured_gpu_us);
    query_bind_real(&q, samples->busy_gpu_us);
    query_bind_u64(&q, id);
    query_bind_int(&q, attempt);
    return query_write_one(&q, e, "such attempt");
}

int store_set_fault(struct store *s, uint64_t id, uint32_t attempt,
                    const struct attempt_fault *fault, struct err *e)
{
    AUTO(query) struct query q = {};
    query_open(&q, s,
               "UPDATE attempts SET fault_boot_us = ?, fault_xid = ?"
               " WHERE job_id = ? AND attempt = ?");
    query_bind_int(&q, fault->boot_us);
    query_bind_u64(&q, fault->xid);
    query_bind_u64(&q, id);
    query_bind_int(&q, attempt);
    return query_write_one(&q, e, "such attempt");
}

int store_set_pause(struct store *s, uint64_t id, uint32_t attempt, const json_t *pause,
                    struct err *e)
{
    auto_free char *json = json_dumps(pause, JSON_COMPACT);
    AUTO(query) struct query q = {};
    query_open(&q, s, "UPDATE attempts SET pause = ? WHERE job_id = ? AND attempt = ?");
    query_bind_text(&q, json);
    query_bind_u64(&q, id);
    query_bind_int(&q, attempt);
    return query_write_one(&q, e, "such attempt");
}

int store_read_pause(struct store *s, uint64_t id, uint32_t attempt, json_t **ret, struct err *e)
{
    AUTO(query) struct query q = {};
    query_open(&q, s,
               "SELECT pause FROM attempts WHERE job_id = ? AND attempt = ? AND pause != ''");
    query_bind_u64(&q, id);
    query_bind_int(&q, attempt);
    *ret = NULL;
    int r = query_next(&q, e);
    if (r <= 0)
        return r;
    const char *text = query_text(&q);
    return json_parse(text, strlen(text), "the stored pause of a job", ret, e);
}

int store_set_stop(struct store *s, uint64_t id, uint32_t attempt, const struct stop *stop,
                   struct err *e)
{
    AUTO(query) struct query q = {};
    query_open(&q, s,
               "UPDATE attempts SET stop_rule = ?, stop_for_job = ?, stop_for_host = ?,"
               " stop_final = ? WHERE job_id = ? AND attempt = ?");
    query_bind_text(&q, stop_rule_name(stop->rule));
    query_bind_u64(&q, stop->for_job);
    query_bind_int(&q, stop->for_host);
    query_bind_int(&q, stop->final);
    query_bind_u64(&q, id);
    query_bind_int(&q, attempt);
    return query_write_one(&q, e, "such attempt");
}

int store_end_attempt(struct store *s, uint64_t id, uint32_t attempt, enum job_state outcome,
                      const struct job_exit *exit, uint64_t charge_ppm_us, struct now at,
                      struct err *e)
{
    auto_free char *json = exit ? db_json(exit_to_json(exit)) : NULL;
    AUTO(query) struct query q = {};
    query_open(&q, s,
               "UPDATE attempts SET ended_boot_us = iif(boot = ?, ?, 0), ended_wall_us = ?,"
               " outcome = ?, exit = ?, charge_ppm_us = ?"
               " WHERE job_id = ? AND attempt = ?");
    query_bind_int(&q, s->boot);
    query_bind_int(&q, at.boot_us);
    query_bind_int(&q, at.wall_us);
    query_bind_text(&q, job_rows_state_or_null(outcome));
    query_bind_text(&q, json);
    query_bind_u64(&q, charge_ppm_us);
    query_bind_u64(&q, id);
    query_bind_int(&q, attempt);
    return query_write_one(&q, e, "such attempt");
}
