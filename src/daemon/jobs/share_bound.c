#include "daemon/jobs/share_bound.h"

#include "base/macros.h"
#include "core/gpu/shared_gpu_capacity.h"
#include "core/sched/bookings/sched_bookings.h"
#include "core/sched/extension/time_extension.h"
#include "daemon/jobs/internal.h"
#include "daemon/jobs/paused.h"

/* Changes with what share_time_may_share depends on. */
static uint64_t shared_gpus_key(const struct inventory *inv)
{
    uint64_t key = 0;
    for (const struct inventory_gpu *c = inv->gpus; c < inv->gpus + inv->gpu_count; c++)
        if (c->pool == POOL_QUEUE && c->mode == MODE_SHARED)
            key = key * 31 + sharing_capacity_bytes(&c->gpu) + 2 * (uint64_t)c->gpu.ordinal +
                  c->shim_available;
    return key;
}

void share_bounds_update(struct daemon *d)
{
    struct job *j;
    if (!gpus_have_snapshot(d))
        return;
    uint64_t key = shared_gpus_key(gpus_current_inventory(d));
    if (key == d->jobs->bounds_set_for)
        return;
    d->jobs->bounds_set_for = key;
    for (size_t i = 0; (j = jobs_next(d, &i));) {
        if (j->state != JOB_PENDING || j->bound_us == job_pending_bound_us(j))
            continue;
        job_dequeue(j);
        job_enqueue(j);
        api_job_changed(d->api, j->id);
    }
}

static bool has_share(const struct job *j)
{
    const struct placement *p = &j->attempt->place;
    for (size_t i = 0; i < p->count; i++)
        if (p->items[i].kind == ALLOCATION_SHARE)
            return true;
    return false;
}

/* The same for a placed job, which the limits of its account and QOS cap too. */
static int64_t placed_bound(const struct job *j, int64_t stated_us)
{
    int64_t started_us = j->attempt->started_wall_us;
    int64_t bound_us = job_bound_us(j, stated_us, started_us ? started_us : clock_now().wall_us);
    return MAX_OF(stated_us, MIN_OF(bound_us, sched_longest_limit_us(j->daemon->sched, j->id)));
}

static void set_bound(struct job *j, int64_t bound_us)
{
    if (bound_us == j->bound_us)
        return;
    job_time_on_bound(&j->facts, bound_us);
    struct sched_job scheduled = job_as_scheduled(j);
    sched_change_time_limit(j->daemon->sched, &scheduled);
}

/* The longest bound for that limit which takes nothing that others have been promised. */
static int64_t free_bound(const struct job *j, const struct inventory *inv, int64_t limit_us)
{
    struct sched_job job = job_as_scheduled(j);
    job_time_on_limit_stated(&job.facts, limit_us, job_spent_us(j));
    job_time_on_bound(&job.facts, placed_bound(j, limit_us));
    struct sched_extension x = sched_extension_check(j->daemon->sched, inv, &job, clock_now());
    return MAX_OF(limit_us, x.max_limit_us);
}

void share_bound_on_placed(struct job *j)
{
    if (!j->bound_us || !has_share(j)) {
        set_bound(j, 0);
    } else if (j->booking) { /* only its stated limit was checked against the reservations */
        set_bound(j, 0);
        set_bound(j, free_bound(j, gpus_cached_inventory(j->daemon), j->limit_us));
    } else {
        set_bound(j, MIN_OF(j->bound_us, placed_bound(j, j->limit_us)));
    }
}

int64_t share_bound_on_new_limit(struct job *j, int64_t limit_us)
{
    struct daemon *d = j->daemon;
    struct attempt *a = j->attempt;
    struct job_attrs changed = j->facts;
    job_time_on_limit_stated(&changed, limit_us, 0);
    a->share_time.stated_us = 0; /* counting begins again */
    a->share_time.ran_us = a->started_boot_us ? clock_now().boot_us - a->started_boot_us : 0;
    if (!share_time_applies(&changed) || !has_share(j) || job_is_away(j))
        return 0;
    return free_bound(j, gpus_current_inventory(d), limit_us);
}
