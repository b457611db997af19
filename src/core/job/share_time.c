#include "core/job/share_time.h"

#include "base/macros.h"
#include "core/gpu/shared_gpu_capacity.h"

/* Shorter limits grow by seconds. */
#define WHOLE_MINUTES_FROM_US (10 * CLOCK_MINUTE)
/* The recent loss covers this long, or this part of a short limit. */
#define SMOOTHING_US CLOCK_MINUTE
#define SMOOTHING_PARTS 8

static bool is_batch_job(const struct job_attrs *job)
{
    return !job->attached && !job->tenant && !job_is_replica(job);
}

static bool has_stated_limit(const struct job_attrs *job)
{
    return job->limit_us > 0 && !job->soft_time;
}

bool share_time_applies(const struct job_attrs *job)
{
    return is_batch_job(job) && has_stated_limit(job) && job->request.kind == REQUEST_BY_SIZE;
}

bool share_time_may_share(const struct inventory *inv, const struct request *r)
{
    for (const struct inventory_gpu *c = inv->gpus; c < inv->gpus + inv->gpu_count; c++)
        if (c->pool == POOL_QUEUE && sharing_can_serve(c, r))
            return true;
    return false;
}

int64_t share_time_bound_us(int64_t stated_us, int64_t allowed_us)
{
    int64_t bound_us = MIN_OF(stated_us, JOB_TIME_LIMIT_MAX / SHARE_TIME_FACTOR);
    bound_us *= SHARE_TIME_FACTOR;
    return MAX_OF(stated_us, allowed_us ? MIN_OF(bound_us, allowed_us) : bound_us);
}

double share_time_loss(const struct share_load *l)
{
    if (!l->split_known)
        return MIN_OF(l->total, 100U) / 100.0;
    /* Loads that total more than the GPU are demands, which are served in proportion. */
    return l->own ? (double)l->others / MAX_OF(l->own + l->others, 100U) : 0;
}

void share_time_count(struct share_time *t, int64_t ran_us, double loss)
{
    if (ran_us <= t->ran_us)
        return;
    double span_us = (double)(ran_us - t->ran_us);
    int64_t window_us = MIN_OF(t->stated_us / SMOOTHING_PARTS + 1, SMOOTHING_US);
    t->recent_loss += (loss - t->recent_loss) * MIN_OF(span_us / (double)window_us, 1.0);
    t->lost_us += (int64_t)(span_us * loss);
    t->ran_us = ran_us;
}

int64_t share_time_used_us(const struct share_time *t, int64_t ran_us)
{
    double least_us = (double)ran_us / (double)t->most_us * (double)t->stated_us;
    return MAX_OF(ran_us - t->lost_us, (int64_t)least_us);
}

int64_t share_time_end_us(const struct share_time *t, double loss)
{
    int64_t earned_us = t->stated_us + t->lost_us;
    if (loss <= 0 || earned_us <= t->ran_us)
        return MIN_OF(earned_us, t->most_us);
    double left_us = (double)(earned_us - t->ran_us);
    if (left_us >= (double)(t->most_us - t->ran_us) * (1 - loss))
        return t->most_us;
    return t->ran_us + (int64_t)(left_us / (1 - loss));
}

int64_t share_time_limit_us(const struct share_time *t, int64_t limit_us, int64_t signal_us)
{
    int64_t unit_us = t->stated_us < WHOLE_MINUTES_FROM_US ? CLOCK_SECOND : CLOCK_MINUTE;
    int64_t ahead_us = t->ran_us + signal_us + SHARE_TIME_LEAD_US;
    int64_t needed_us =
        MAX_OF(t->stated_us + t->lost_us, MIN_OF(share_time_end_us(t, t->recent_loss), ahead_us));
    int64_t added_us = (needed_us - t->stated_us + unit_us - 1) / unit_us * unit_us;
    int64_t new_us = MIN_OF(t->stated_us + added_us, t->most_us);
    if (t->ran_us + signal_us >= limit_us) {
        int64_t room_us = t->ran_us + signal_us - t->stated_us;
        new_us = MIN_OF(new_us, t->stated_us + room_us / unit_us * unit_us);
    }
    return MAX_OF(new_us, limit_us);
}
