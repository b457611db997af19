#include "daemon/driver_events.h"

#include <string.h>

#include "base/log.h"
#include "daemon/attempts/attempts.h"
#include "daemon/daemon.h"
#include "daemon/gpus/gpus.h"
#include "daemon/health/health.h"
#include "daemon/layouts/layouts.h"
#include "daemon/maintenance/maintenance.h"
#include "daemon/notify/notify.h"
#include "daemon/reconfig/reconfig.h"

static void on_snapshot(void *ctx, struct snapshot *take)
{
    daemon_on_snapshot(ctx, take);
}

static void on_no_driver(void *ctx, const struct err *why)
{
    struct daemon *d = ctx;
    if (gpus_set_driver_error(d, why->text)) {
        log_line(LOG_WARN, "%s", why->text);
        gpus_changed(d); /* no GPU accepts jobs now */
        if (!maintenance_driver_released(d) && !maintenance_versions_unchecked(d))
            notify_driver_lost(d->notify, why->text);
    }
    layouts_driver_gone(d);
    maintenance_no_driver(d, why);
    attempts_release_ended(d);
}

static void on_step(void *ctx, int code, const struct mig_step *done, const struct err *why)
{
    reconfig_on_step_result(ctx, code, done, why);
}

static void on_restored(void *ctx, int code, const struct driver_restore *what,
                        const struct err *why)
{
    gpu_cleanup_on_restored(ctx, code, what, why);
}

/* Handles an XID. */
static void on_fault(struct daemon *d, const struct driver_event *ev)
{
    struct fault f = { .kind = FAULT_XID,
                       .number = ev->xid,
                       .gi = ev->gi,
                       .ci = ev->ci,
                       .pid = ev->pid,
                       .wall_us = clock_now().wall_us };
    memcpy(f.gpu_uuid, ev->uuid, sizeof f.gpu_uuid);
    gpus_complete_uuid(d, ev->bus_id, f.gpu_uuid);
    if (xid_has_severity(ev->xid) && ev->severity != EVENT_ERROR)
        f.action = XID_IGNORED; /* the driver's recovery action still applies */
    gpus_record_xid(d, &f);
    gpus_emit_fault(d, &f);
    health_fault(d, &f);
}

static void on_event(void *ctx, const struct driver_event *ev)
{
    struct daemon *d = ctx;
    if (ev->xid)
        log_line(LOG_WARN, "%s %llu on %s%s", ev->nvswitch ? "SXid" : "XID",
                 (unsigned long long)ev->xid, ev->bus_id,
                 ev->severity == EVENT_NONFATAL ? " (not fatal)" : "");
    if (ev->nvswitch && ev->severity == EVENT_ERROR)
        health_nvswitch_fault(d, ev->xid);
    else if (ev->xid && !ev->nvswitch)
        on_fault(d, ev);
    driver_workers_refresh(gpus_driver_workers(d));
}

static void on_released(void *ctx)
{
    reconfig_on_driver_released(ctx);
}

static void on_silent(void *ctx, const struct driver_skip *gpu, bool silent)
{
    gpus_set_unresponsive(ctx, gpu, silent);
}

const struct driver_workers_events daemon_driver_events = {
    .snapshot = on_snapshot,
    .no_driver = on_no_driver,
    .step = on_step,
    .restored = on_restored,
    .event = on_event,
    .released = on_released,
    .silent = on_silent,
};
