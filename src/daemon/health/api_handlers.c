/* API handlers that show GPU health and let operators change it. */
#include <errno.h>
#include <string.h>

#include "core/proto/health_request.h"
#include "daemon/api/route.h"
#include "base/log.h"
#include "daemon/health/closures.h"
#include "daemon/health/internal.h"
#include "daemon/health/pause_checks.h"
#include "daemon/users/users.h"
#include "core/proto/health_request.h"
#include "base/parse/config_warning.h"
#include "core/messages/health.h"
#include "daemon/events/gpu_log.h"
#include "daemon/jobs/jobs.h"

#define EVENTS_SHOWN 50u /* per GPU */

static json_t *timestamp_json(int64_t wall_us)
{
    return wall_us ? json_integer(wall_us) : json_null();
}

/* ---- status ---- */

static void put_health(json_t *j, const struct health *h)
{
    AUTO(text) struct text t = TEXT_INIT;
    format_health(&t, h);
    json_put_text(j, "state", health_state_name(h->state));
    json_put_text(j, "cause", h->state == HEALTH_OK ? NULL : fault_kind_name(h->cause));
    json_put_u64(j, "number", h->number);
    json_put(j, "since_wall_us", timestamp_json(h->since_wall_us));
    json_put_text(j, "reason", t.len ? t.buf : NULL);
    json_put_text(j, "cleared_by",
                  h->state == HEALTH_OK ? NULL : health_cleared_by_text(health_cleared_by(h)));
}

/* The address of the slice, or of the GPU if `s` is NULL. */
static char *address_of(const struct gpu *c, const struct slice *s)
{
    AUTO(text) struct text t = TEXT_INIT;
    struct allocation part = s ? allocation_of_slice(c, s, 0) : allocation_of_gpu(c);
    allocation_add_text(&t, &part);
    return text_dup(t.buf);
}

struct event_list {
    const struct daemon *d;
    const struct gpu *gpu;
    json_t *list;
};

static int add_event(const struct fault_row *row, void *arg)
{
    const struct event_list *events = arg;
    const struct fault *f = &row->fault;
    AUTO(text) struct text what = TEXT_INIT;
    const struct slice *s =
        health_fault_slice_gone(events->d, row) ? NULL : health_fault_slice(events->d, f);
    auto_free char *where = address_of(events->gpu, s);
    json_t *j = json_object();
    format_fault(&what, f->kind, f->number);
    json_put_i64(j, "wall_us", f->wall_us);
    json_put_text(j, "where", where);
    json_put(j, "gi", f->gi == NOT_AN_INSTANCE ? json_null() : json_integer(f->gi));
    json_put_text(j, "kind", fault_kind_name(f->kind));
    json_put_u64(j, "number", f->number);
    json_put_text(j, "text", what.buf);
    json_put(j, "pid", f->pid ? json_integer(f->pid) : json_null());
    json_put(j, "job", row->job_id ? json_integer((json_int_t)row->job_id) : json_null());
    if (row->job_id)
        json_put_text(j, "job_label", jobs_label(events->d, row->job_id).text);
    json_put_text(j, "user", row->user[0] ? row->user : NULL);
    json_put_bool(j, "counts", row->lasts && !row->over_wall_us);
    json_put(j, "over_wall_us", timestamp_json(row->over_wall_us));
    json_put_text(j, "over", row->over[0] ? row->over : NULL);
    json_add(events->list, j);
    return 0;
}

static json_t *slices_to_json(const struct health_record *p, const struct gpu *c)
{
    json_t *list = json_array();
    for (size_t i = 0; i < p->part_count; i++) {
        auto_free char *where = address_of(c, gpu_slice(c, p->parts[i].gi, p->parts[i].ci));
        json_t *j = json_object();
        json_put_text(j, "where", where);
        put_health(j, &p->parts[i].health);
        json_add(list, j);
    }
    return list;
}

static json_t *gpu_health_to_json(struct daemon *d, const struct gpu_record *m)
{
    struct err e = ERR_INIT;
    const struct health_record *p = health_record_of(d, m->row.uuid);
    json_t *j = json_object();
    struct event_list events = { .d = d, .gpu = &m->last, .list = json_array() };
    json_put_u64(j, "gpu", m->row.ordinal);
    json_put_text(j, "uuid", m->row.uuid);
    put_health(j, &p->health);
    json_put_bool(j, "takes_jobs",
                  health_accepts_jobs(p->health.state) || health_record_stays_in_service(d, p));
    cuda_check_put_json(p, m, j);
    json_put_bool(j, "asks", p->needs_decision);
    json_put_text(j, "trouble", p->reset_error[0] ? p->reset_error : NULL);
    json_put(j, "slices", slices_to_json(p, &m->last));
    closures_put_json(d, m, j);
    if (store_each_fault_of(d->store, m->row.uuid, EVENTS_SHOWN, add_event, &events, &e) < 0)
        log_line(LOG_ERROR, "cannot read GPU faults from the database: %s", e.text);
    json_put(j, "events", events.list);
    return j;
}

static json_t *show_health(struct daemon *d)
{
    json_t *j = json_object();
    json_t *gpus = json_array();
    for (size_t i = 0; i < gpus_count(d); i++)
        if (gpus_is_listed(gpus_at(d, i)))
            json_add(gpus, gpu_health_to_json(d, gpus_at(d, i)));
    json_put_bool(j, "quarantine", d->config.health.quarantine);
    json_put_bool(j, "resets", d->config.health.resets);
    json_put_text(j, "driver_problem", gpus_driver_error(d));
    json_put(j, "cards", gpus);
    return j;
}

void health_add_warnings(const struct daemon *d, struct config_warnings *ret)
{
    for (size_t i = 0; d->health && i < d->health->count; i++) {
        const struct health_record *p = d->health->list[i];
        const struct gpu_record *m = gpus_find(d, p->uuid);
        if (m && p->needs_decision)
            config_warnings_add(ret, "card_undecided",
                                "gpu%u is sick but still accepts jobs, because many GPUs failed at "
                                "once; run 'divvy health' to decide",
                                m->row.ordinal);
    }
    cuda_checks_add_warnings(d, ret);
    pause_checks_add_warnings(d, ret);
}

/* ---- operator actions ---- */

static struct gpu_record *gpu_of(const struct daemon *d, uint32_t ordinal)
{
    for (size_t i = 0; i < gpus_count(d); i++)
        if (gpus_at(d, i)->row.ordinal == ordinal)
            return gpus_at(d, i);
    return NULL;
}

void health_return_to_service(struct daemon *d, uint32_t ordinal, const char *who)
{
    const struct gpu_record *m = gpu_of(d, ordinal);
    if (m && !health_accepts_jobs(health_record_of(d, m->row.uuid)->health.state))
        health_clear(d, m->row.uuid, who);
}

static void quarantine_gpu(struct daemon *d, const struct gpu_record *m, const char *who)
{
    struct fault f = { .kind = FAULT_MANUAL,
                       .gi = NOT_AN_INSTANCE,
                       .ci = NOT_AN_INSTANCE,
                       .wall_us = clock_now().wall_us };
    struct health_record *p = health_record_of(d, m->row.uuid);
    text_fit(f.gpu_uuid, sizeof f.gpu_uuid, m->row.uuid);
    log_line(LOG_NOTE, "gpu%u was quarantined by %s", m->row.ordinal, who);
    gpu_log(d, (struct gpu_log_entry){ GPU_LOG_MAINTENANCE, m->row.ordinal, .user = who },
            (struct reason_clause){ .code = REASON_EVENT_QUARANTINE });
    p->quarantined_wall_us = f.wall_us;
    p->needs_decision = false;
    health_fault(d, &f);
}

static int change(struct daemon *d, const char *who, const struct health_request *o, struct err *e)
{
    if (!commit_begin_write(d))
        return commit_write_error(d, e);
    for (size_t i = 0; i < o->count; i++)
        if (!gpu_of(d, o->gpus[i]))
            return err_set(e, -ENOENT, "there is no gpu%u here; divvy gpus lists the GPUs",
                           o->gpus[i]);
    for (size_t i = 0; i < o->count; i++) {
        const struct gpu_record *m = gpu_of(d, o->gpus[i]);
        if (o->action == HEALTH_QUARANTINE)
            quarantine_gpu(d, m, who);
        else
            health_clear(d, m->row.uuid, who);
    }
    gpus_changed(d);
    return 0;
}

static int change_health(struct daemon *d, struct route_call *c, struct err *e)
{
    struct health_request request;
    int r = health_request_from_json(c->body, &request, e);
    if (r < 0)
        return r;
    if (change(d, user_name(d, c->who->uid), &request, e) < 0)
        return commit_defer_error(d, c->req, e);
    return commit_defer_json(d, c->req, show_health(d));
}

const struct api_route health_routes[] = {
    { "GET", "/v1/health", ROUTE_ANYBODY, .view = show_health },
    { "POST", "/v1/health", ROUTE_OPERATOR, change_health, API_BODY_JSON },
    { NULL },
};
