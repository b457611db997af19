/* The per-GPU rows of `divvy why`: who holds each GPU, or why it is unavailable. */
#include "daemon/handlers/internal.h"

#include <stdarg.h>
#include <stdio.h>

#include "core/gpu/unmanaged/unmanaged_process.h"
#include "daemon/bookings/bookings.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/stuck.h"
#include "daemon/users/users.h"
#include "core/gpu/gpu_address.h"
#include "core/job/job_json.h"
#include "core/messages/mig_obstacle.h"

/* An unmanaged holder has only a UID, which is resolved here. Returns NULL if unknown. */
static const char *holder_user(struct daemon *d, const struct holder *h)
{
    uint64_t uid = 0;
    if (h->kind == HOLDER_JOB || h->kind == HOLDER_LEASE)
        return h->user[0] ? h->user : NULL;
    return text_parse_u64(h->user, 0, UINT32_MAX - 1, "uid", &uid, NULL) == 0
               ? user_name(d, (uid_t)uid)
               : NULL;
}

static void add_holder(struct daemon *d, struct reason *r, const struct holder *h, struct now now)
{
    const char *user = holder_user(d, h);
    struct reason_clause c = { .code = REASON_USES,
                               .holder = *h,
                               .from_wall_us = reason_timestamp(h->since_boot_us, now),
                               .until_wall_us = reason_timestamp(h->until_boot_us, now) };
    text_fit(c.holder.user, sizeof c.holder.user, user ? user : "");
    reason_add(r, &c);
}

/* The holder's PIDs: the task's first process, then the others that the driver lists. */
static json_t *pids_of(const struct daemon *d, const struct inventory_gpu *c,
                       const struct holder *h, const struct slice *s)
{
    const struct gpu_record *m = gpus_find(d, c->gpu.uuid);
    uint64_t job_id = h->kind == HOLDER_JOB ? h->job_id : 0;
    json_t *list = json_array();
    if (h->pid)
        /* on failure the list is only shorter */
        (void)json_array_append_new(list, json_integer(h->pid));
    for (size_t i = 0; m && m->owners && i < m->last.process_count; i++) {
        const struct gpu_process *p = &m->last.processes[i];
        bool there = !s || (p->gi == s->gi && p->ci == s->ci);
        if (there && m->owners[i] == job_id && p->pid != h->pid)
            (void)json_array_append_new(list, json_integer(p->pid));
    }
    return list;
}

static json_t *timestamp_json(int64_t boot_us, struct now now)
{
    return boot_us ? json_integer(reason_timestamp(boot_us, now)) : json_null();
}

/* `at` is an index of inventory_allocation: the GPU, then its slices, then its shares. */
static const struct slice *slice_at(const struct inventory_gpu *c, size_t at)
{
    return at > 0 && at <= c->gpu.slice_count ? &c->gpu.slices[at - 1] : NULL;
}

static bool limit_may_grow(const struct daemon *d, const struct holder *h)
{
    const struct job *j = h->kind == HOLDER_JOB ? jobs_find(d, h->job_id) : NULL;
    return j && j->bound_us > j->limit_us && j->state != JOB_ENDING;
}

static void list_holder(struct daemon *d, const struct inventory_gpu *c, size_t at, struct now now,
                        struct why_view *v)
{
    const struct holder *h = &inventory_allocation(c, at)->holder;
    AUTO(text) struct text where = TEXT_INIT;
    json_t *j = json_object();
    inventory_add_address(&where, c, at);
    json_put_text(j, "where", where.buf);
    json_put(j, "job", h->kind == HOLDER_JOB ? json_integer((json_int_t)h->job_id) : json_null());
    array_task_put_json(j, h->array_id, h->array_index);
    if (h->kind == HOLDER_LEASE)
        json_put_u64(j, "lease", h->lease_id);
    json_put_text(j, "user", holder_user(d, h));
    json_put_text(j, "name", h->name);
    json_put(j, "since_wall_us", timestamp_json(h->since_boot_us, now));
    json_put(j, "until_wall_us", timestamp_json(h->until_boot_us, now));
    if (limit_may_grow(d, h))
        json_put_bool(j, "limit_grows", true);
    json_put(j, "pids", pids_of(d, c, h, slice_at(c, at)));
    if (!v->holders)
        v->holders = json_array();
    (void)json_array_append_new(v->holders, j); /* on failure the list is only shorter */
}

static void add_holders(struct daemon *d, const struct inventory_gpu *c, struct reason *r,
                        struct now now, struct why_view *v)
{
    const struct inventory_allocation *p;
    for (size_t at = 0; (p = inventory_allocation(c, at)); at++) {
        if (p->holder.kind == HOLDER_NOBODY)
            continue;
        add_holder(d, r, &p->holder, now);
        list_holder(d, c, at, now, v);
    }
}

__attribute__((format(printf, 2, 3))) static void add_words(struct reason *r, const char *fmt, ...)
{
    struct reason_clause c = { .code = REASON_VERBATIM };
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(c.text, sizeof c.text, fmt, ap); /* may truncate */
    va_end(ap);
    reason_add(r, &c);
}

static void add_stuck_jobs(const struct daemon *d, const struct inventory_gpu *c, struct reason *r)
{
    const struct inventory_allocation *p;
    for (size_t at = 0; (p = inventory_allocation(c, at)); at++) {
        const struct job *j = stuck_job_of(d, &p->holder);
        if (j)
            add_words(r, "#%s is ending, but %s", job_label(&j->facts).text,
                      j->attempt->stuck_text);
    }
}

/* The holders' ends are the scheduler's, which assume that a share's time limit grows in full. */
static void add_growing_limits(const struct daemon *d, const struct inventory_gpu *c,
                               struct reason *r)
{
    for (size_t i = 0; i < c->share_count; i++) {
        if (limit_may_grow(d, &c->shares[i].holder)) {
            REASON_ADD(r, REASON_LATEST_END);
            return;
        }
    }
}

static void add_closed(struct reason *r, const struct inventory_gpu *c, enum gpu_closed_reason why)
{
    if (why == CLOSED_POOL)
        add_words(r, "in pool %s", gpu_pool_name(c->pool));
    else if (why == CLOSED_HEALTH)
        add_words(r, "%s: %s", gpu_health_name(c->gpu.health), c->gpu.health_detail);
    else if (why == CLOSED_QUARANTINE)
        add_words(r, "takes no jobs: %s", c->quarantine);
    else if (why == CLOSED_RESERVED)
        add_words(r, "reserved: %s", c->reserved);
    else if (c->gpu.mig_pending && c->mode != MODE_SLICES)
        add_words(r, "waits briefly for a reset that turns MIG on, and takes jobs again if none "
                     "follows");
    else
        add_words(r, "takes no jobs before a reset that turns MIG %s",
                  c->gpu.mig_pending ? "on" : "off");
}

static void add_unhealthy_slice(struct reason *r, const struct inventory_gpu *c, size_t i)
{
    AUTO(text) struct text where = TEXT_INIT;
    if (c->gpu.health != GPU_OK || health_accepts_jobs(c->slices[i].health.state))
        return;
    address_add_text(&where, &c->gpu, &c->gpu.slices[i]);
    add_words(r, "%s takes no jobs: %s", where.buf, c->slices[i].health_reason);
}

/* Manually created slices block whole-GPU jobs even when they are idle. */
static void add_manual_slices(const struct daemon *d, const struct inventory_gpu *c,
                              struct reason *r)
{
    AUTO(text) struct text slices = TEXT_INIT;
    const struct gpu_record *m = gpus_find(d, c->gpu.uuid);
    if (m)
        gpus_format_manual_slices(d, m, &slices);
    if (slices.len)
        add_words(r,
                  "%skeeps slices that Divvy did not make: %s; an operator removes each with "
                  "'divvy slice destroy ADDRESS'",
                  r->count ? "" : "free, but ", slices.buf);
}

static void add_booking(const struct daemon *d, const struct inventory_gpu *c, struct reason *r,
                        struct now now)
{
    const struct booking *b = bookings_find_on_gpu(d, c->gpu.ordinal, now);
    if (b)
        add_words(r, "%sbooked for %s (booking %u)",
                  b->request.kind == REQUEST_SLICES ? "has slices that are " : "",
                  booking_holder(b), b->id);
}

/* Memory that has no holder, such as that of a desktop or an idle notebook. */
static void add_outside_memory(const struct inventory_gpu *c, struct reason *r)
{
    AUTO(text) struct text size = TEXT_INIT;
    bool idle_process = inventory_gpu_free(c) && unmanaged_process_on(&c->gpu, NULL);
    if (!c->outside_bytes || (c->mode != MODE_SHARED && !idle_process))
        return;
    text_add_size(&size, c->outside_bytes);
    add_words(r, "%sother programs use %s", r->count ? "" : "no jobs, but ", size.buf);
}

static void why_gpu(struct daemon *d, const struct inventory_gpu *c, struct now now,
                    struct why_view *v)
{
    struct reason r = {};
    auto_free char *name = text_fmt("gpu%u", c->gpu.ordinal);
    enum gpu_closed_reason why = GPU_OPEN;
    while ((why = inventory_gpu_closed_next(c, why)) != GPU_OPEN)
        add_closed(&r, c, why);
    add_booking(d, c, &r, now);
    add_holders(d, c, &r, now, v);
    add_growing_limits(d, c, &r);
    add_stuck_jobs(d, c, &r);
    for (size_t i = 0; i < c->gpu.slice_count && !c->quarantined; i++)
        add_unhealthy_slice(&r, c, i);
    if (c->paused_count)
        add_words(&r, "%s%s", r.count ? "" : "free; ", c->in_the_way);
    else if (c->in_the_way[0])
        add_words(&r, "%scannot be changed now: %s", r.count ? "" : "free, but ", c->in_the_way);
    if (c->mig_needs_reboot)
        add_words(&r, "its MIG mode stays %s until this machine is rebooted",
                  c->gpu.mig_now ? "on" : "off");
    add_manual_slices(d, c, &r);
    add_outside_memory(c, &r);
    if (!r.count)
        add_words(&r, "free");
    why_add_reason(v, name, &r, now);
}

void why_gpus(struct daemon *d, struct now now, struct why_view *v)
{
    bool stays = false, drm = false;
    for (size_t i = 0; i < gpus_cached_inventory(d)->gpu_count; i++) {
        const struct inventory_gpu *c = &gpus_cached_inventory(d)->gpus[i];
        why_gpu(d, c, now, v);
        stays = stays || (c->mig_mode_blocked && !c->mig_refused && !c->paused_count);
        drm = drm || (c->in_the_way[0] && c->gpu.mig_obstacle == OBSTACLE_DRM);
    }
    if (drm)
        why_view_add(v, "way out", "%s", mig_obstacle_remedy(OBSTACLE_DRM));
    else if (stays && !d->config.mode_services.count)
        why_add_clause(v, "way out", &(struct reason_clause){ .code = REASON_CLOSE_GPU }, now);
}
