#include "daemon/ignored_gpus.h"

#include <string.h>

#include "base/file.h"
#include "base/log.h"
#include "base/parse/pci_address.h"
#include "base/strv.h"
#include "daemon/daemon.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/jobs.h"
#include "daemon/jobs/off_gpu.h"
#include "daemon/leases/leases.h"
#include "daemon/reconfig/reconfig.h"
#include "daemon/reload/reload.h"

static bool is_on(const struct placement *p, const struct gpu_record *m)
{
    for (size_t i = 0; i < p->count; i++)
        if (strcmp(p->items[i].gpu_uuid, m->row.uuid) == 0)
            return true;
    return false;
}

static bool is_in_use(const struct daemon *d, const struct gpu_record *m)
{
    const struct lease *l;
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        const struct job *j = jobs_active(d, i);
        bool returns = job_is_away(j) && text_same(off_gpu_home(j)->gpu_uuid, m->row.uuid);
        if (returns || is_on(&j->attempt->place, m))
            return true;
    }
    for (size_t i = 0; (l = leases_next(d, &i));)
        if (is_on(&l->place, m))
            return true;
    return reconfig_affects_gpu(d, m->row.uuid);
}

/* The database may have several GPUs that were once at this address. */
static const struct gpu_record *in_use_at(const struct daemon *d, const char *address)
{
    for (size_t i = 0; i < gpus_count(d); i++)
        if (pci_address_same(gpus_at(d, i)->row.bus_id, address) && is_in_use(d, gpus_at(d, i)))
            return gpus_at(d, i);
    return NULL;
}

void ignored_gpus_open(struct daemon *d)
{
    for (char **address = d->config.ignored_gpus; address && *address; address++) {
        const struct gpu_record *m = in_use_at(d, *address);
        if (m) {
            log_line(LOG_WARN, "gpu%u gets no new work, and is ignored as soon as it is idle",
                     m->row.ordinal);
            continue;
        }
        auto_free char *device = text_fmt("/sys/bus/pci/devices/%s", *address);
        if (file_exists_under(d->paths.driver_root, device))
            log_line(LOG_NOTE, "ignoring the GPU at %s, as %s says", *address, d->paths.config);
        else
            log_line(LOG_WARN,
                     "gpus: this machine has no GPU %s to ignore; lspci -D -d 10de: lists its GPUs",
                     *address);
        strv_add(&d->child_options, "--ignore");
        strv_add(&d->child_options, *address);
    }
}

void ignored_gpus_snapshot(struct daemon *d)
{
    for (char **address = d->config.ignored_gpus; address && *address; address++)
        if (!pci_address_in(d->child_options, *address) && !in_use_at(d, *address))
            reload_reopen(d, "reloading, because an ignored GPU has become idle");
}
