/* Reports the maintenance state in the inventory and through the API. */
#include "daemon/maintenance/internal.h"

#include <stdio.h>

#include "daemon/maintenance/drain.h"
#include "daemon/maintenance/windows.h"
#include "daemon/gpus/gpus.h"
#include "daemon/api/route.h"
#include "daemon/unmanaged/unmanaged.h"

bool maintenance_covers(const struct daemon *d, const char *uuid)
{
    const struct maintenance *m = d->maintenance;
    return m && m->phase != MAINTENANCE_NONE && maintenance_has(m, uuid);
}

void maintenance_mark(struct daemon *d)
{
    struct maintenance *m = d->maintenance;
    if (!m || m->phase == MAINTENANCE_NONE)
        return;
    bool all = maintenance_driver_released(d) || maintenance_versions_unchecked(d) || m->closing;
    struct drain drain = drain_observe(d, clock_now());
    for (size_t i = 0; i < gpus_cached_inventory(d)->gpu_count; i++) {
        struct inventory_gpu *c = &gpus_cached_inventory(d)->gpus[i];
        if (drain_admits_on(d, &drain, c))
            continue;
        if (all || maintenance_has(m, c->gpu.uuid))
            (void)snprintf(c->reserved, sizeof c->reserved, "maintenance by %s",
                           m->who ? m->who : "somebody"); /* may truncate */
    }
}

static bool is_holder(const struct inventory_gpu *c, pid_t pid)
{
    const struct inventory_allocation *p;
    for (size_t i = 0; (p = inventory_allocation(c, i)); i++)
        if (p->holder.kind == HOLDER_UNMANAGED && p->holder.pid == pid)
            return true;
    return false;
}

static void add_other_processes(const struct daemon *d, const struct inventory_gpu *c, json_t *list)
{
    struct holder h;
    for (size_t at = 0; unmanaged_next_awaited(d, c->gpu.uuid, &at, &h);) {
        AUTO(text) struct text t = TEXT_INIT;
        if (is_holder(c, h.pid))
            continue;
        text_addf(&t, "gpu%u: ", c->gpu.ordinal);
        holder_add_text(&t, &h, (struct now){});
        json_add(list, json_string(t.buf));
    }
}

static void add_paused(const struct inventory_gpu *c, json_t *list)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (!c->paused_count)
        return;
    text_addf(&t, "gpu%u: paused ", c->gpu.ordinal);
    holder_add_text(&t, &c->paused, (struct now){});
    if (c->paused_count > 1)
        text_addf(&t, ", and %u more", c->paused_count - 1);
    json_add(list, json_string(t.buf));
}

/* The holders that draining waits for, and any unmanaged processes. */
static json_t *holders(const struct daemon *d)
{
    json_t *list = json_array();
    for (size_t i = 0; i < gpus_cached_inventory(d)->gpu_count; i++) {
        const struct inventory_gpu *c = &gpus_cached_inventory(d)->gpus[i];
        const struct inventory_allocation *p;
        for (size_t k = 0; (p = inventory_allocation(c, k)); k++) {
            AUTO(text) struct text t = TEXT_INIT;
            if (!maintenance_has(d->maintenance, c->gpu.uuid) || p->holder.kind == HOLDER_NOBODY)
                continue;
            inventory_add_address(&t, c, k);
            text_add(&t, ": ");
            /*
             * Omit the time, because waiting clients print the list again whenever its text
             * changes.
             */
            holder_add_text(&t, &p->holder, (struct now){});
            /* on failure the list is only shorter */
            (void)json_array_append_new(list, json_string(t.buf));
        }
        if (maintenance_has(d->maintenance, c->gpu.uuid)) {
            add_paused(c, list);
            add_other_processes(d, c, list);
        }
    }
    return list;
}

json_t *maintenance_to_json(struct daemon *d)
{
    const struct maintenance *m = d->maintenance;
    (void)gpus_current_inventory(d);
    json_t *j = json_object();
    json_t *gpus = json_array();
    for (size_t i = 0; i < gpus_count(d); i++)
        if (maintenance_has(m, gpus_at(d, i)->row.uuid))
            (void)json_array_append_new(gpus, json_integer(gpus_at(d, i)->row.ordinal));
    /* A script unloads the driver as soon as it sees `away`. */
    bool still_open =
        m->phase == MAINTENANCE_AWAY && driver_workers_exiting(gpus_driver_workers(d));
    json_put_text(j, "phase", maintenance_phase_name(still_open ? MAINTENANCE_WAITING : m->phase));
    json_put_text(j, "who", m->phase ? m->who : NULL);
    json_put(j, "gpus", gpus);
    json_put_u64(j, "services_stopped", m->stopped);
    json_put_bool(j, "ending", m->ending);
    json_put_text(j, "trouble", m->error[0] && !still_open ? m->error : NULL);
    json_t *there = m->phase == MAINTENANCE_DRAINING ? holders(d)
                    : m->there                       ? json_incref(m->there)
                                                     : json_array();
    json_put(j, "holders", there);
    int64_t ends_wall_us = drain_observe(d, clock_now()).ends_wall_us;
    json_put(j, "drained_by_wall_us", ends_wall_us ? json_integer(ends_wall_us) : json_null());
    json_put(j, "bookings", windows_affected_bookings(d));
    json_put(j, "out", maintenance_quarantined_json(d));
    json_put(j, "planned", windows_to_json(d));
    json_put(j, "new", verified_models_pending(d));
    return j;
}

const struct api_route maintenance_routes[] = {
    { "GET", "/v1/maintenance", ROUTE_ANYBODY, .view = maintenance_to_json },
    { NULL },
};
