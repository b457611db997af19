/* Which jobs a GPU fault concerns, and which of them may run again. */
#include "daemon/attempts/gpu_faults.h"

#include <string.h>

#include "core/health/xid.h"
#include "daemon/daemon.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/jobs.h"

bool faults_is_hardware_xid(uint64_t xid)
{
    return xid_find(xid)->of_gpu;
}

static bool is_about(const struct placement_item *item, const struct fault *f)
{
    if (strcmp(item->gpu_uuid, f->gpu_uuid) != 0)
        return false;
    return item->kind != ALLOCATION_SLICE || f->gi == NOT_AN_INSTANCE ||
           (f->gi == item->gi && (f->ci == NOT_AN_INSTANCE || f->ci == item->ci));
}

bool faults_affects_placement(const struct placement *p, const struct fault *f)
{
    for (size_t i = 0; i < p->count; i++)
        if (is_about(&p->items[i], f))
            return true;
    return false;
}

static bool is_shared(const struct daemon *d, const char *gpu_uuid)
{
    size_t count = 0;
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        const struct placement *p = &jobs_active(d, i)->attempt->place;
        for (size_t k = 0; k < p->count; k++)
            count +=
                p->items[k].kind == ALLOCATION_SHARE && strcmp(p->items[k].gpu_uuid, gpu_uuid) == 0;
    }
    return count > 1;
}

bool faults_affects_job(const struct job *j, const struct fault *f)
{
    if (!j->attempt->started_boot_us || !faults_affects_placement(&j->attempt->place, f))
        return false;
    if (faults_is_hardware_xid(f->number))
        return true;
    uint64_t named = gpus_job_of_process(j->daemon, f->gpu_uuid, f->pid);
    return named ? named == j->id : !is_shared(j->daemon, f->gpu_uuid);
}

bool faults_caused_exit(const struct attempt_fault *f, int64_t ended_boot_us)
{
    return f->boot_us && ended_boot_us - f->boot_us <= FAULTS_WINDOW_US;
}
