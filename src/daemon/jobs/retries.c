#include "daemon/jobs/retries.h"

#include "core/job/start/retry_delay.h"
#include "daemon/jobs/internal.h"
#include "daemon/jobs/job_log.h"
#include "daemon/store/job_update.h"
#include "daemon/store/retries.h"

/* A retry that cannot meet the deadline would only turn the job's result into `cancelled`. */
static bool has_retry_at(const struct job *j, int64_t wall_us)
{
    if (j->next_run == NEXT_RUN_NEVER || j->retried >= j->retries)
        return false;
    return wall_us <= eligibility_last_start(j);
}

static bool is_covered(const struct job *j, enum job_state verdict)
{
    switch (verdict) {
    case JOB_FAILED:
    case JOB_OOM:
    case JOB_LOST:
        return true;
    case JOB_TIMEOUT:
    case JOB_PREEMPTED:
        return !store_read_retry(j->daemon->store, j->id).failures_only;
    default:
        return false;
    }
}

bool retries_keep_place(const struct job *j)
{
    const struct job *other;
    if (!j->array_id && !j->batch_id)
        return false;
    for (size_t i = 0; (other = jobs_next(j->daemon, &i));) {
        bool may_be_held =
            other->max_failures && !other->hold && job_awaits_first_run(&other->facts);
        if (may_be_held && other != j && job_sweep_id(&other->facts) == job_sweep_id(&j->facts))
            return true;
    }
    return false;
}

static uint32_t count_quick_failures(const struct job *j, struct now now)
{
    if (retries_keep_place(j))
        return 0;
    return retry_count_quick_failures(j->quick_failures, j->verdict, job_attempt_run_us(j, now));
}

bool retries_apply(const struct job *j)
{
    struct now now = clock_now();
    int64_t delay_us = retry_delay_us(count_quick_failures(j, now));
    return has_retry_at(j, now.wall_us + delay_us) && is_covered(j, j->verdict);
}

void retries_use_one(struct job *j)
{
    struct now now = clock_now();
    j->retried++;
    j->quick_failures = count_quick_failures(j, now);
    int64_t delay_us = retry_delay_us(j->quick_failures);
    j->retry_wall_us = delay_us ? now.wall_us + delay_us : 0;
}

void retries_end_delay(struct job *j)
{
    struct err e = ERR_INIT;
    j->retry_wall_us = 0;
    if (store_set_why(j->daemon->store, &j->facts, j->why, &e) < 0)
        job_log(j, LOG_ERROR, "%s", e.text);
    eligibility_on_hold_change(j);
    api_job_changed(j->daemon->api, j->id);
}

bool retries_apply_at_limit(const struct job *j, int64_t limit_us)
{
    return has_retry_at(j, clock_now().wall_us + limit_us) && is_covered(j, JOB_TIMEOUT);
}
