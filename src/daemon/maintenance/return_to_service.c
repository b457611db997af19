/* Returns GPUs to service after maintenance, and quarantines those that fail. */
#include "daemon/maintenance/internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/strv.h"
#include "daemon/gpus/gpus.h"
#include "daemon/health/health.h"
#include "daemon/layouts/layouts.h"
#include "daemon/events/gpu_log.h"

/* ---- quarantined GPUs ---- */

static struct quarantined_gpu *find_out(const struct maintenance *m, const char *uuid)
{
    for (size_t i = 0; i < m->out_count; i++)
        if (strcmp(m->out[i].uuid, uuid) == 0)
            return &m->out[i];
    return NULL;
}

void maintenance_add_out(struct maintenance *m, const char *uuid, const char *why, bool untried)
{
    struct quarantined_gpu *o = find_out(m, uuid);
    if (!o) {
        ARRAY_ROOM(m->out, m->out_alloc, m->out_count + 1);
        o = &m->out[m->out_count++];
        (void)snprintf(o->uuid, sizeof o->uuid, "%s", uuid); /* always fits */
    }
    (void)snprintf(o->why, sizeof o->why, "%s", why); /* may truncate */
    o->untried = untried;
}

static void drop_out(struct maintenance *m, const char *uuid)
{
    struct quarantined_gpu *o = find_out(m, uuid);
    if (o)
        *o = m->out[--m->out_count];
}

bool maintenance_prune_quarantined(struct daemon *d)
{
    struct maintenance *m = d->maintenance;
    bool changed = false;
    for (size_t i = m->out_count; i > 0; i--) {
        const struct gpu_record *c = gpus_find(d, m->out[i - 1].uuid);
        if (c && c->row.quarantine[0])
            continue;
        m->out[i - 1] = m->out[--m->out_count]; /* an operator has returned it to service */
        changed = true;
    }
    return changed;
}

json_t *maintenance_quarantined_json(const struct daemon *d)
{
    const struct maintenance *m = d->maintenance;
    json_t *list = json_array();
    for (size_t i = 0; i < m->out_count; i++) {
        const struct gpu_record *c = gpus_find(d, m->out[i].uuid);
        json_t *j = json_object();
        json_put_u64(j, "gpu", c ? c->row.ordinal : 0);
        json_put_text(j, "uuid", m->out[i].uuid);
        json_put_text(j, "why", m->out[i].why);
        json_put_bool(j, "untried", m->out[i].untried);
        (void)json_array_append_new(list, j); /* on failure the list is only shorter */
    }
    return list;
}

bool maintenance_retry_quarantined(struct maintenance *m)
{
    if (!m->out_count)
        return false;
    strv_free(take_ptr(m->gpus));
    for (size_t i = 0; i < m->out_count; i++)
        strv_add(&m->gpus, m->out[i].uuid);
    return true;
}

/* ---- one GPU ---- */

static void remove_from_maintenance(struct maintenance *m, const char *uuid)
{
    size_t n = 0;
    for (size_t i = 0; m->gpus && m->gpus[i]; i++) {
        if (strcmp(m->gpus[i], uuid) == 0)
            free(m->gpus[i]);
        else
            m->gpus[n++] = m->gpus[i];
    }
    if (m->gpus)
        m->gpus[n] = NULL;
}

static void keep_quarantined(struct daemon *d, struct gpu_record *c, const char *why, bool untried)
{
    auto_free char *full = untried
                               ? text_fmt("%s; 'divvy maintenance end --verify' does that, and "
                                          "without --verify the GPU comes back as it is",
                                          why)
                               : text_fmt("%s; 'divvy maintenance end' tries again, 'divvy pool "
                                          "gpu%u queue' uses the GPU as it is",
                                          why, c->row.ordinal);
    auto_free char *brief =
        text_fmt("out after maintenance: %.90s (divvy maintenance status)", why);
    log_line(untried ? LOG_NOTE : LOG_ERROR, "maintenance: gpu%u stays out of service: %s",
             c->row.ordinal, full);
    maintenance_add_out(d->maintenance, c->row.uuid, full, untried);
    remove_from_maintenance(d->maintenance, c->row.uuid);
    gpus_quarantine(d, c->row.uuid, QUARANTINE_MAINTENANCE, brief);
}

bool maintenance_is_quarantined(const struct daemon *d, const char *uuid)
{
    return find_out(d->maintenance, uuid) != NULL;
}

int maintenance_reject_gpu(struct daemon *d, uint32_t ordinal, const char *why, struct err *e)
{
    const struct maintenance *m = d->maintenance;
    for (size_t i = 0; i < m->out_count; i++) {
        struct gpu_record *c = gpus_find(d, m->out[i].uuid);
        if (!c || c->row.ordinal != ordinal)
            continue;
        keep_quarantined(d, c, why, false);
        maintenance_save(d);
        return 0;
    }
    const struct inventory_gpu *gpu = inventory_gpu(gpus_current_inventory(d), ordinal);
    struct gpu_record *c = gpu ? gpus_find(d, gpu->gpu.uuid) : NULL;
    if (!c)
        return err_set(e, -ENOENT, "there is no gpu%u here; divvy gpus lists the GPUs", ordinal);
    if (inventory_gpu_closed(gpu) != GPU_OPEN || !inventory_gpu_unneeded(gpu))
        return err_set(e, -EBUSY, "gpu%u is not idle, or takes no jobs; divvy gpus shows why",
                       ordinal);
    keep_quarantined(d, c, why, true);
    maintenance_save(d);
    return 0;
}

/* Only GPUs in pool queue can run a test job. */
static bool needs_test(const struct daemon *d, const struct gpu_record *c)
{
    return d->maintenance->verify && c->row.pool == POOL_QUEUE;
}

static void reopen(struct daemon *d, struct gpu_record *c)
{
    log_line(LOG_NOTE, "maintenance: gpu%u is back", c->row.ordinal);
    gpu_log(d, (struct gpu_log_entry){ GPU_LOG_MAINTENANCE, c->row.ordinal },
            (struct reason_clause){ .code = REASON_EVENT_RETURNED });
    if (find_out(d->maintenance, c->row.uuid) && c->row.quarantine[0])
        gpus_end_quarantine(d, c);
    drop_out(d->maintenance, c->row.uuid);
    health_was_reset(d, c->row.uuid, "maintenance");
    remove_from_maintenance(d->maintenance, c->row.uuid);
}

enum readiness { NOT_YET, HEALTHY, UNHEALTHY };

static enum readiness check_readiness(struct daemon *d, const struct gpu_record *c, char **ret_why)
{
    const char *trouble = NULL;
    enum layouts_restore_state back = layouts_restore_state(d, c->row.uuid, &trouble);
    if (!c->present)
        *ret_why = text_dup("the driver does not list it any more");
    else if (c->last.health != GPU_OK)
        *ret_why = text_fmt("it is %s%s%s", gpu_health_name(c->last.health),
                            c->last.health_detail[0] ? ": " : "", c->last.health_detail);
    else if (back == LAYOUTS_RESTORE_FAILED)
        *ret_why = text_fmt("its layout was not restored: %s", trouble);
    if (*ret_why)
        return UNHEALTHY;
    if (back == LAYOUTS_RESTORING)
        return NOT_YET;
    if (gpus_snapshot_time(d).boot_us > c->changed_boot_us)
        return HEALTHY; /* a full snapshot has confirmed the restored slices */
    driver_workers_refresh(gpus_driver_workers(d));
    return NOT_YET;
}

bool maintenance_return_gpus(struct daemon *d, bool open)
{
    struct maintenance *m = d->maintenance;
    bool all = true, changed = false;
    for (size_t i = 0; i < gpus_count(d); i++) {
        struct gpu_record *c = gpus_at(d, i);
        auto_free char *why = NULL;
        if (!maintenance_has(m, c->row.uuid))
            continue;
        enum readiness now = check_readiness(d, c, &why);
        if (now == UNHEALTHY)
            keep_quarantined(d, c, why, false);
        else if (now == HEALTHY && open && needs_test(d, c))
            keep_quarantined(d, c, "it was not tried yet", true);
        else if (now == HEALTHY && open)
            reopen(d, c);
        changed = changed || now == UNHEALTHY || (now == HEALTHY && open);
        all = all && now != NOT_YET;
    }
    if (changed)
        maintenance_save(d);
    return all;
}
