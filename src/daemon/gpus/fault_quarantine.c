#include "daemon/gpus/fault_quarantine.h"

#include "daemon/gpus/internal.h"
#include "daemon/notify/notify.h"

/* A GPU that is lost or unresponsive has a health event. */
static bool is_news(const struct gpu_record *m)
{
    return m->last.health == GPU_OK && !m->row.quarantine[0];
}

void gpus_quarantine_for_fault(struct daemon *d, const char *uuid, enum quarantine_cause cause,
                               const char *why)
{
    const struct gpu_record *m = gpus_find(d, uuid);
    if (m && is_news(m))
        notify_quarantine(d->notify, m->row.ordinal, why);
    gpus_quarantine(d, uuid, cause, why);
}
