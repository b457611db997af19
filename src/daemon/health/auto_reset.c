/* Resets GPUs that need it after a fault, as soon as they are idle. */
#include <errno.h>
#include <stddef.h>
#include <string.h>

#include "base/log.h"
#include "core/gpu/unmanaged/unmanaged_process.h"
#include "core/sharing/unlisted_holder.h"
#include "daemon/health/internal.h"
#include "daemon/layouts/layouts.h"
#include "daemon/events/gpu_log.h"

#define AGAIN_US (10 * CLOCK_MINUTE)

static bool wants_reset(const struct health_record *p)
{
    return p->health.state >= HEALTH_DEGRADED && health_cleared_by(&p->health) == CLEARED_BY_RESET;
}

/* A reset would destroy manually created slices, which Divvy could not recreate. */
static bool loses_slices(const struct inventory_gpu *c)
{
    bool adopted = false;
    for (size_t i = 0; i < c->gpu.slice_count; i++)
        adopted = adopted || c->slices[i].adopted;
    return adopted && !c->has_layout;
}

static bool is_empty(struct daemon *d, const struct inventory_gpu *c)
{
    if (unmanaged_process_on(&c->gpu, NULL) || c->paused_count)
        return false;
    bool is_idle = inventory_gpu_free(c) || unlisted_is_only_holder(c); /* a reset may free that */
    return c->pool == POOL_QUEUE && is_idle && !c->reserved[0] && !loses_slices(c) &&
           !reconfig_affects_gpu(d, c->gpu.uuid);
}

static void on_reset_done(struct daemon *d, struct reconfig *c)
{
    struct health_record *p = (void *)((char *)c - offsetof(struct health_record, reconfig));
    struct apply a = c->apply;
    bool done =
        /* an interrupted reset may not have happened */
        a.state == APPLY_DONE && !p->resumed && !c->guessed;
    *c = (struct reconfig){};
    p->resumed = false;
    if (done) {
        log_line(LOG_NOTE, "gpu%u was reset because of a fault", a.plan.steps[0].ordinal);
        gpu_log(d, (struct gpu_log_entry){ GPU_LOG_RESET, a.plan.steps[0].ordinal },
                (struct reason_clause){ .code = REASON_EVENT_RESET });
        layouts_driver_gone(d); /* the reset destroyed its slices: restore its layout */
        health_was_reset(d, p->uuid, "a reset");
        if (wants_reset(p)) /* only a later snapshot shows whether an indicator has cleared */
            p->again_boot_us = clock_now().boot_us + AGAIN_US;
    } else if (a.state != APPLY_DONE) {
        const char *why = a.stuck[0] ? a.stuck : a.failure;
        text_fit(p->reset_error, sizeof p->reset_error, why);
        log_line(LOG_ERROR, "gpu%u could not be reset: %s", a.plan.steps[0].ordinal, why);
        gpu_log(d, (struct gpu_log_entry){ GPU_LOG_RESET, a.plan.steps[0].ordinal },
                reason_named(REASON_EVENT_NOT_RESET, NULL, why));
        p->again_boot_us = a.code == -ENOTSUP ? INT64_MAX /* not until a reboot */
                                              : clock_now().boot_us + AGAIN_US;
    }
    apply_done(&a);
    gpus_changed(d);
}

static void reset(struct daemon *d, struct health_record *p, const struct inventory_gpu *c)
{
    struct err e = ERR_INIT;
    AUTO(plan) struct plan plan = {};
    auto_free char *who = text_fmt(JOURNAL_OWNER_HEALTH "%s", p->uuid);
    struct gpu_record *m = gpus_find(d, p->uuid);
    int r = m ? gpus_lock_for_change(d, m, &e) : -ENODEV;
    if (r == -EACCES) {
        if (!text_same(p->reset_error, e.text))
            log_line(LOG_WARN, "gpu%u needs a reset, which is not tried: %s", m->row.ordinal,
                     e.text);
        text_fit(p->reset_error, sizeof p->reset_error, e.text);
        p->again_boot_us = clock_now().boot_us + AGAIN_US;
        gpus_changed(d);
    }
    if (r < 0)
        return;
    plan_add(&plan, STEP_RESET, &c->gpu)->was_pending = c->gpu.mig_pending;
    if (reconfig_begin_for(d, &p->reconfig, &plan, who, on_reset_done)) {
        log_line(LOG_NOTE, "gpu%u is idle; resetting it because of a fault", m->row.ordinal);
        gpus_changed(d);
    }
}

void health_tick(struct daemon *d)
{
    if (!d->config.health.resets || !gpus_have_snapshot(d) || gpus_driver_error(d) ||
        reconfig_outcome_unknown(d))
        return;
    for (size_t i = 0; i < d->health->count; i++) {
        struct health_record *p = d->health->list[i];
        if (p->reconfig.open || !wants_reset(p) || clock_now().boot_us < p->again_boot_us)
            continue;
        const struct inventory_gpu *c = inventory_gpu_by_uuid(gpus_current_inventory(d), p->uuid);
        if (c && is_empty(d, c))
            reset(d, p, c);
    }
}

static bool is_mine(const struct journal_row *row, void *arg)
{
    const struct health_record *p = arg;
    auto_free char *who = text_fmt(JOURNAL_OWNER_HEALTH "%s", p->uuid);
    return !row->job_id && strcmp(row->who, who) == 0;
}

int resets_resume(struct daemon *d, struct health_record *p, struct err *e)
{
    int r = reconfig_resume(d, &p->reconfig, is_mine, p, on_reset_done, e);
    p->resumed = r > 0;
    return r < 0 ? r : 0;
}
