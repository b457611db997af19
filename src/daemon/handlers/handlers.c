/* The routes for one job and for the daemon's status, and GPU changes that span several modules. */
#include "daemon/handlers/internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "core/job/start/failed_start.h"
#include "daemon/handlers/history_worker.h"
#include "daemon/attempts/attempts.h"
#include "daemon/filter/filter.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/paused.h"
#include "daemon/jobs/stuck.h"
#include "daemon/jobs/notes/task_record.h"
#include "daemon/jobs/paused.h"
#include "daemon/layouts/layouts.h"
#include "daemon/queue/queue.h"
#include "daemon/store/recovery/damage.h"
#include "daemon/vgpu/vgpus.h"
#include "daemon/health/cuda_check.h"
#include "daemon/health/health.h"
#include "daemon/maintenance/maintenance.h"
#include "daemon/users/users.h"
#include "daemon/reconfig/blockers.h"
#include "daemon/events/gpu_log.h"
#include "daemon/api/route.h"
#include "daemon/store/history/job_notes.h"

void handlers_open(struct daemon *d)
{
    d->handlers = mem_new(sizeof *d->handlers);
}

static void log_gpu_change(struct daemon *d, uint32_t ordinal, const char *who, int pool, int mode)
{
    if (pool >= 0)
        gpu_log(d, (struct gpu_log_entry){ GPU_LOG_POOL, ordinal, .user = who },
                reason_named(REASON_EVENT_POOL, gpu_pool_name((enum gpu_pool)pool), NULL));
    if (mode >= 0)
        gpu_log(d, (struct gpu_log_entry){ GPU_LOG_MODE, ordinal, .user = who },
                reason_named(REASON_EVENT_MODE, gpu_mode_name((enum gpu_mode)mode), NULL));
}

static int change_gpu(struct daemon *d, struct route_call *c, struct err *e)
{
    uint32_t ordinal = (uint32_t)c->id;
    int pool = -1, mode = -1;
    if (c->id > UINT32_MAX)
        return err_set(e, -ENOENT, "there is no gpu%" PRIu64 " here", c->id);
    int r = route_read_body(c, API_BODY_JSON, e);
    if (r == 0)
        r = api_read_set_gpu(c->body, &pool, &mode, e);
    if (r < 0)
        return r;
    r = pool >= 0 ? vgpus_check_pool(d, ordinal, (enum gpu_pool)pool, e) : 0;
    if (r == 0)
        r = gpus_set_pool_and_mode(d, ordinal, pool, mode, e);
    if (r == 0 && mode >= 0)
        r = gpu_config_mode_chosen(d, ordinal, e);
    if (r == 0 && pool >= 0)
        vgpus_pool_changed(d);
    if (r == 0)
        log_gpu_change(d, ordinal, user_name(d, c->who->uid), pool, mode);
    if (r == 0 && pool == POOL_QUEUE)
        health_return_to_service(d, ordinal, user_name(d, c->who->uid));
    if (r == 0 && ((mode >= 0 && mode != MODE_SLICES) || pool == POOL_VGPU))
        r = layouts_drop(d, ordinal, e);
    if (r < 0)
        return commit_defer_error(d, c->req, e);
    char *note = pool == POOL_QUEUE ? cuda_checks_pool_warning(d, ordinal) : NULL;
    for (size_t i = 0; !note && mode == MODE_AUTO && i < gpus_count(d); i++)
        if (gpus_at(d, i)->row.ordinal == ordinal && gpus_mode(d, gpus_at(d, i)) == MODE_SHARED)
            note = text_dup("divvy.yaml shares this GPU in mode auto; mode whole ends that");
    return commit_defer_ok(d, c->req, note ? note : blockers_advice(d, ordinal));
}

/* Responds with the change's status, without waiting for it to finish. */
static int change_layout(struct daemon *d, struct route_call *c, struct err *e)
{
    AUTO(layout_request) struct layout_request request = {};
    int r = layout_request_from_json(c->body, &request, e);
    if (r < 0)
        return r;
    if (maintenance_owner(d))
        r = err_set(e, -EBUSY,
                    "maintenance by %s is in progress; layouts can be changed when it has ended",
                    maintenance_owner(d));
    else
        r = layouts_accept_request(d, user_name(d, c->who->uid), &request, e);
    if (r < 0)
        return commit_defer_error(d, c->req, e);
    return commit_defer_json(d, c->req, layouts_to_json(d));
}

/* ---- jobs ---- */

/* A task that has started may have its own spec, but its indices and dependency are the array's. */
static int read_shown_spec(struct store *store, const struct job_view *v, struct job_spec *ret,
                           struct err *e)
{
    AUTO(job_spec) struct job_spec shared = {};
    int r = store_run_spec(store, v->id, ret, e);
    if (r < 0 || !v->array_id || !v->attempt)
        return r;
    r = store_job_spec(store, v->id, &shared, e);
    free((char *)ret->array);
    free((char *)ret->dependency);
    ret->array = take_ptr(shared.array);
    ret->dependency = take_ptr(shared.dependency);
    return r;
}

static int add_spec(struct daemon *d, uint64_t id, struct job_view *v, struct err *e)
{
    job_spec_done(&d->handlers->spec);
    int r = read_shown_spec(d->store, v, &d->handlers->spec, e);
    if (r < 0)
        return r == -EILSEQ ? store_explain_damage(d->store, r, e) : r;
    job_view_add_spec(&d->handlers->spec, v);
    json_decref(d->handlers->notes);
    v->notes = d->handlers->notes = store_job_notes(d->store, id, v->attempt);
    if (!d->cgroup_root[0] && (v->mem_bytes || v->cpu_milli))
        v->enforced = 0; /* known also before and after the job runs */
    return 0;
}

int handlers_view_job(struct daemon *d, uint64_t id, struct job_view *ret, struct err *e)
{
    struct job *j = jobs_find(d, id);
    (void)gpus_current_inventory(d);
    if (j && !job_state_ended(j->state)) {
        handlers_view_live(d, j, true, ret);
        limits_read_throttling(j, &ret->exit); /* too slow for lists */
        return add_spec(d, id, ret, e);
    }
    int r = handlers_view_ended(d, id, ret, e);
    return r < 0 ? r : add_spec(d, id, ret, e);
}

/* ---- daemon status, pending reasons ---- */

void handlers_view_status(struct daemon *d, const struct api_caller *who, struct daemon_view *ret)
{
    const char *problem = gpus_driver_error(d);
    *ret =
        (struct daemon_view){ .version = DIVVY_VERSION,
                              .pid = getpid(),
                              .root = d->paths.root,
                              .private_root = d->private_root,
                              .started_wall_us = d->started_wall_us,
                              .driver_version =
                                  gpus_driver_version(d)[0] ? gpus_driver_version(d) : NULL,
                              .directory_problem = users_lookup_error(d),
                              .driver_problem = problem ? handlers_scratch_copy(d, problem) : NULL,
                              .isolation = isolation_name(d->isolation),
                              .isolation_why = d->isolation_why[0] ? d->isolation_why : NULL };
    for (const struct job_counts *t = job_counts_first(d); t; t = t->next)
        for (size_t s = 0; s < JOB_COMPLETED; s++)
            ret->jobs[s] += t->jobs[s];
    for (size_t s = JOB_COMPLETED; s < JOB_STATES; s++)
        ret->jobs[s] = (uint32_t)jobs_ended_count(d, (enum job_state)s);
    ret->filter = filter_status(d);
    ret->estimate_accuracy = *jobs_start_estimates(d);
    config_warnings_done(&d->handlers->config_warnings);
    status_warnings_collect(d, who, &d->handlers->config_warnings);
    ret->warnings = &d->handlers->config_warnings;
    node_view(d, ret);
    ret->default_time_us = d->config.default_time_us;
    ret->max_time_us = d->config.max_time_us;
    ret->gpus_ignored = (uint32_t)strv_count(d->config.ignored_gpus);
    ret->gpus = (uint32_t)gpus_cached_inventory(d)->gpu_count;
    for (size_t i = 0; i < gpus_cached_inventory(d)->gpu_count; i++) {
        const struct inventory_gpu *gpu = &gpus_cached_inventory(d)->gpus[i];
        ret->gpus_queue += gpu->pool == POOL_QUEUE;
        enum gpu_closed_reason why = inventory_gpu_closed_next(gpu, CLOSED_POOL);
        ret->gpus_unhealthy += why == CLOSED_HEALTH || why == CLOSED_QUARANTINE;
    }
}

int handlers_view_why(struct daemon *d, uint64_t id, bool is_for_owner, struct why_view *ret,
                      struct err *e)
{
    struct job_view view;
    struct job *j = jobs_find(d, id);
    (void)gpus_current_inventory(d);
    *ret = (struct why_view){ .id = id };
    if (j && j->state == JOB_PENDING) {
        why_pending(d, j, ret);
        return 0;
    }
    int r = handlers_view_job(d, id, &view, e);
    if (r < 0)
        return r;
    if (!is_for_owner)
        view.reason = failed_start_public_reason(&view);
    AUTO(text) struct text where = TEXT_INIT;
    placement_add_text(&where, &view.place);
    auto_free char *summary =
        text_fmt("#%s is %s%s%s%s%s", job_label(&view.facts).text,
                 view.paused ? "paused" : job_state_name(view.state), where.len ? " on " : "",
                 where.buf, view.reason ? ": " : "", view.reason ? view.reason : "");
    ret->summary = handlers_scratch_copy(d, summary);
    if (j && j->state == JOB_RUNNING && job_is_released(j) && !j->paused_by_owner)
        why_released(d, j, ret);
    if (j && job_is_stuck(j))
        why_view_add(ret, "waits for", "%s, usually by a file server or the GPU driver",
                     j->attempt->stuck_text);
    return 0;
}

/* The jobs that are not what their state suggests. */
static void put_resting_jobs(json_t *out, struct daemon *d)
{
    uint32_t suspended = 0, between_runs = 0;
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        const struct job *j = jobs_active(d, i);
        suspended += j->state == JOB_RUNNING && job_is_paused(j);
    }
    for (const struct job_counts *t = job_counts_first(d); t; t = t->next)
        between_runs += t->between_runs;
    json_put_u64(out, "jobs_suspended", suspended);
    json_put_u64(out, "jobs_between_runs", between_runs);
}

static int show_status(struct daemon *d, struct route_call *c, struct err *)
{
    struct daemon_view v;
    uint64_t next_job_id = 0;
    handlers_view_status(d, c->who, &v);
    json_t *j = daemon_view_to_json(&v);
    put_resting_jobs(j, d);
    json_put_bool(j, "own_variables", true);
    json_put_u64(j, "first_job_id", d->config.first_job_id ? d->config.first_job_id : 1);
    if (submit_next_job_id(d, &next_job_id, NULL) == 0)
        json_put_u64(j, "next_job_id", next_job_id);
    return route_reply(c, j);
}

static json_t *show_shares(struct daemon *d)
{
    AUTO(fairshare_report) struct fairshare_report report = {};
    fairshare_fill_view(d, &report);
    return fairshare_report_to_json(&report);
}

static int show_job(struct daemon *d, struct route_call *c, struct err *e)
{
    struct job_view v = {};
    int r = handlers_view_job(d, c->id, &v, e);
    if (r < 0)
        return r;
    json_t *j = api_job_to_json(&v, c->who);
    task_record_put_runs(j, d->store, &v);
    if (c->who->is_operator || c->who->uid == v.uid)
        task_record_put_git(j, d->store, &v);
    task_record_put_result(j, d->store, &v, c->who->uid);
    return route_reply(c, j);
}

static int explain_job(struct daemon *d, struct route_call *c, struct err *e)
{
    AUTO(why_view) struct why_view v = {};
    bool is_for_owner = route_check_owner(c, c->id, NULL) >= 0;
    int r = handlers_view_why(d, c->id, is_for_owner, &v, e);
    if (r < 0)
        return r;
    json_t *j = why_view_to_json(&v);
    if (!is_for_owner)
        failed_start_hide_in_why(j);
    return route_reply(c, j);
}

const struct api_route handler_routes[] = {
    { "GET", "/v1/status", ROUTE_ANYBODY, show_status },
    { "GET", "/v1/shares", ROUTE_ANYBODY, .view = show_shares },
    { "PATCH", "/v1/cards/{}", ROUTE_OPERATOR, change_gpu },
    { "POST", "/v1/layout", ROUTE_OPERATOR, change_layout, API_BODY_JSON },
    { "GET", "/v1/jobs/{}", ROUTE_ANYBODY, show_job },
    { "GET", "/v1/jobs/{}/why", ROUTE_ANYBODY, explain_job },
    { NULL },
};
