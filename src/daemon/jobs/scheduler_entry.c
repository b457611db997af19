/* A job's entry in the scheduler, and the usage that the scheduler has counted for it. */
#include <stdlib.h>

#include "base/log.h"
#include "base/macros.h"
#include "core/job/share_time.h"
#include "core/sched/node/dominant_share.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/auto_sizing.h"
#include "daemon/jobs/internal.h"
#include "daemon/jobs/off_gpu.h"
#include "daemon/store/job_update.h"
#include "daemon/store/retries.h"

int64_t job_bound_us(const struct job *j, int64_t stated_us, int64_t start_wall_us)
{
    int64_t bound_us = share_time_bound_us(stated_us, j->daemon->config.max_time_us);
    return MAX_OF(stated_us, eligibility_time_limit(j, bound_us, start_wall_us));
}

int64_t job_pending_bound_us(const struct job *j)
{
    const struct daemon *d = j->daemon;
    if (!share_time_applies(&j->facts) || !gpus_have_snapshot(d))
        return 0;
    struct request r = job_effective_request(j);
    if (!share_time_may_share(gpus_cached_inventory(d), &r))
        return 0;
    return job_bound_us(j, j->limit_us, clock_now().wall_us);
}

/* The scheduler orders by this, so the offset follows steps of the clock but not reading errors. */
int64_t jobs_submit_boot_us(int64_t wall_us)
{
    static int64_t offset_us;
    struct now now = clock_now();
    if (llabs(now.boot_us - now.wall_us - offset_us) > CLOCK_SECOND)
        offset_us = now.boot_us - now.wall_us;
    return (wall_us < now.wall_us ? wall_us : now.wall_us) + offset_us;
}

/* A retry counts as a new submission. */
static void take_position_of_retry(const struct job *j, struct sched_job *s)
{
    struct retry_row retry = store_read_retry(j->daemon->store, j->id);
    if (!retry.order)
        return;
    s->order = retry.order;
    s->submit_us = jobs_submit_boot_us(retry.wall_us);
}

struct sched_job job_as_scheduled(const struct job *j)
{
    struct sched_job s = { .facts = j->facts,
                           .submit_us = jobs_submit_boot_us(j->submit_wall_us),
                           .attained_gpu_us = j->charged_gpu_us,
                           .exempt =
                               j->notify_flags & JOB_NOTIFY_ONLY || job_is_replica(&j->facts) };
    s.exempt = s.exempt || j->tenant;
    s.request = j->tenant ? (struct request){} : job_effective_request(j);
    s.mem_bytes = auto_sizing_ram_bytes(j);
    s.order = auto_sizing_order(j);
    if (j->retried)
        take_position_of_retry(j, &s);
    if (job_is_away(j))
        off_gpu_adapt_request(j, &s);
    return s;
}

void jobs_queue(struct job *j)
{
    if (!j->attempt || !j->attempt->pause)
        auto_sizing_on_queued(j);
    if (j->state == JOB_PENDING)
        job_time_on_bound(&j->facts, job_pending_bound_us(j));
    struct sched_job s = job_as_scheduled(j);
    j->owner_named = auto_sizing_owner(j);
    sched_add(j->daemon->sched, &s);
}

void job_start_in_scheduler(const struct job *j, int64_t since_us)
{
    const struct placement *p = j->tenant ? NULL : &j->attempt->place;
    sched_start(j->daemon->sched, j->id, p, p ? placement_cost_ppm(j->daemon, p) : 0, since_us);
}

void job_restore_needs(const struct job *j)
{
    struct sched_amount had = { .cpu_milli = j->needs_cpu_milli, .mem_bytes = j->needs_mem_bytes };
    sched_node_restore(j->daemon->sched, j->id, had);
}

uid_t job_payer(const struct job *j)
{
    return sched_account_is_leaf(j->daemon->sched, j->account) ? USAGE_OF_ALL : j->uid;
}

void job_save_usage(const struct job *j, struct now now)
{
    struct daemon *d = j->daemon;
    struct err e = ERR_INIT;
    double used = sched_usage(d->sched, j->account, j->uid, now);
    if (store_set_usage(d->store, j->account, job_payer(j), used, now, &e) < 0)
        log_line(LOG_ERROR, "cannot record the usage of %s: %s", j->account, e.text);
}
