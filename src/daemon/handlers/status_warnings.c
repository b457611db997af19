/*
 * What the administrator should look at, for `divvy status`: what the configuration says and
 * hardly means, and what divvyd cannot put right by itself. Whoever finds more adds his line to
 * status_warnings_collect.
 */
#include "daemon/handlers/state.h"

#include "base/disk.h"
#include "base/log.h"
#include "config/lint.h"
#include "daemon/handlers/dcgm_counters_file.h"
#include "daemon/gpus/gpus.h"
#include "daemon/reconfig/mode_services.h"
#include "daemon/health/health.h"
#include "daemon/reload/reload.h"
#include "daemon/unmanaged/unmanaged.h"
#include "daemon/housekeeping/housekeeping.h"
#include "core/metrics/dcgm.h"

/* Nothing can be submitted or started any more when it is gone. */
static void room_doubts(const struct daemon *d, struct config_warnings *ret)
{
    auto_free char *shortage = disk_shortage(d->paths.state);
    if (shortage)
        config_warnings_add(ret, "disk_full",
                            "%s; when it is full, jobs cannot be submitted or started", shortage);
}

/* An operator set it by hand, or it was so before the card was shared. */
static void exclusive_doubts(const struct inventory *inv, struct config_warnings *ret)
{
    for (size_t i = 0; i < inv->gpu_count; i++) {
        const struct inventory_gpu *c = &inv->gpus[i];
        if (c->mode == MODE_SHARED && c->gpu.known & KNOWN_COMPUTE_MODE &&
            c->gpu.settings.compute_mode && inventory_gpu_free(c))
            config_warnings_add(
                ret, "shared_exclusive",
                "gpu%u is shared, but its compute mode lets only one program in; run: "
                "nvidia-smi -i %s -c DEFAULT",
                c->gpu.ordinal, c->gpu.uuid);
    }
}

void status_warnings_collect(const struct daemon *d, struct config_warnings *ret)
{
    uint64_t gpus = 0;
    for (size_t i = 0; i < gpus_count(d); i++)
        gpus += gpus_at(d, i)->row.pool == POOL_QUEUE;
    size_t before = ret->count;
    reload_add_warning(d, ret);
    bool current = ret->count == before; /* otherwise the file may already have the advised lines */
    config_warnings_add_all(ret, &d->config.config_warnings);
    if (current && !d->private_root) /* there nobody else could wait */
        config_lint(&d->config, gpus, ret);
    for (size_t i = 0; i < gpus_count(d); i++)
        gpu_config_add_warnings(&d->config, &gpus_at(d, i)->row, &gpus_at(d, i)->said, ret);
    const struct inventory *inv = gpus_cached_inventory(d);
    if (gpus_have_snapshot(d))
        config_lint_absent_gpus(&d->config, inv, ret);
    for (size_t i = 0; d->config.dcgm_names && i < inv->gpu_count; i++)
        if (gpu_mode_allows_slices(inv->gpus[i].mode))
            dcgm_add_warning(ret, inv->gpus[i].gpu.ordinal, &inv->gpus[i].gpu.gpu_model);
    counters_file_add_warnings(d->config.dcgm_counters, ret);
    room_doubts(d, ret);
    housekeeping_add_warnings(d, ret);
    exclusive_doubts(inv, ret);
    unmanaged_add_warnings(d, ret);
    mode_services_add_warnings(d, ret);
    health_add_warnings(d, ret);
}

void status_warnings_log(const struct config_warnings *r)
{
    for (size_t i = 0; i < r->count; i++)
        log_line(LOG_WARN, "%s", r->list[i].text);
}
