#include "daemon/maintenance/drain.h"

#include "base/macros.h"
#include "core/job/job_time.h"
#include "core/sched/overtime/overtime.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/jobs.h"
#include "daemon/maintenance/internal.h"
#include "daemon/unmanaged/unmanaged.h"

/* The minute lets a job with `--time 1h` start. */
#define SHORT_JOB_US (CLOCK_HOUR + CLOCK_MINUTE)
/* The longest notice that a job gets if it is already in overtime (queue/overtime.c). */
#define OVERTIME_NOTICE_US (10 * CLOCK_MINUTE)

static const struct job *job_of(const struct daemon *d, const struct holder *h)
{
    return h->kind == HOLDER_JOB ? jobs_find(d, h->job_id) : NULL;
}

static bool is_awaited(const struct daemon *d, const struct holder *h)
{
    const struct job *j = job_of(d, h);
    return j ? !job_is_replica(&j->facts) : h->kind == HOLDER_LEASE;
}

/* A job without --time has until its overtime, or until the time in its warning. */
static int64_t latest_end_us(const struct daemon *d, const struct holder *h, struct now now)
{
    const struct job *j = job_of(d, h);
    int64_t limit_us = h->until_boot_us ? h->until_boot_us : INT64_MAX;
    if (!j)
        return limit_us;
    if (j->window_stop_us)
        return h->since_boot_us + j->window_stop_us;
    if (!job_can_yield(&j->facts, j->booking))
        return limit_us;
    int64_t overtime_us = sched_overtime_begins_us(d->sched, j->id);
    int64_t stop_us = MAX_OF(overtime_us, now.boot_us + OVERTIME_NOTICE_US);
    return MIN_OF(limit_us, stop_us);
}

static void add_holder(const struct daemon *d, const struct holder *h, struct now now,
                       struct drain *drain)
{
    int64_t began_boot_us = now.boot_us - (now.wall_us - d->maintenance->began_wall_us);
    drain->waits = true;
    drain->admits |= h->since_boot_us <= began_boot_us;
    drain->ends_boot_us = MAX_OF(drain->ends_boot_us, latest_end_us(d, h, now));
}

static void add_holders(const struct daemon *d, const struct inventory_gpu *c, struct now now,
                        struct drain *drain)
{
    const struct inventory_allocation *p;
    struct holder process;
    for (size_t i = 0; (p = inventory_allocation(c, i)); i++)
        if (is_awaited(d, &p->holder))
            add_holder(d, &p->holder, now, drain);
    for (size_t at = 0; unmanaged_next_awaited(d, c->gpu.uuid, &at, &process);)
        add_holder(d, &process, now, drain);
    if (c->paused_count) { /* they run one after another, so nothing says for how long */
        drain->waits = true;
        drain->ends_boot_us = INT64_MAX;
    }
}

struct drain drain_observe(const struct daemon *d, struct now now)
{
    const struct maintenance *m = d->maintenance;
    const struct inventory *inv = gpus_cached_inventory(d);
    if (!m || m->phase != MAINTENANCE_DRAINING)
        return (struct drain){};
    struct drain drain = { .ends_boot_us = now.boot_us };
    for (size_t i = 0; i < inv->gpu_count; i++)
        if (maintenance_has(m, inv->gpus[i].gpu.uuid))
            add_holders(d, &inv->gpus[i], now, &drain);
    drain.closes_boot_us = MIN_OF(drain.ends_boot_us, now.boot_us + SHORT_JOB_US);
    if (drain.waits && drain.ends_boot_us != INT64_MAX) {
        int64_t wall_us = now.wall_us + (drain.ends_boot_us - now.boot_us);
        drain.ends_wall_us = wall_us - wall_us % CLOCK_MINUTE + CLOCK_MINUTE;
    }
    return drain;
}

/* Windows bind only Divvy's own scheduler, so the GPUs of other pools close at once. */
bool drain_admits_on(const struct daemon *d, const struct drain *drain,
                     const struct inventory_gpu *c)
{
    return drain->admits && c->pool == POOL_QUEUE && maintenance_has(d->maintenance, c->gpu.uuid);
}

bool drain_evicts_replicas(const struct daemon *d, const char *gpu_uuid)
{
    const struct maintenance *m = d->maintenance;
    if (!m || m->phase == MAINTENANCE_NONE)
        return false;
    return maintenance_has(m, gpu_uuid) && !drain_observe(d, clock_now()).waits;
}
