/* The run time of a job in a view, for every command and page that shows one. */
#include "core/job/api_views.h"

#include "base/macros.h"

static int64_t attempt_run_us(const struct job_view *v, int64_t now_wall_us)
{
    int64_t end_wall_us = v->end_wall_us ? v->end_wall_us : now_wall_us;
    if (!v->start_wall_us || (v->state == JOB_PENDING && !v->end_wall_us))
        return 0;
    if (v->left_wall_us)
        end_wall_us = v->left_wall_us;
    return MAX_OF(end_wall_us - v->start_wall_us - v->off_gpu_us, 0);
}

int64_t job_view_run_us(const struct job_view *v, int64_t now_wall_us)
{
    return v->past_run_us + attempt_run_us(v, now_wall_us);
}

int64_t job_view_limit_used_us(const struct job_view *v, int64_t now_wall_us)
{
    return v->earlier_run_us + attempt_run_us(v, now_wall_us);
}

int64_t job_view_limit_end_wall_us(const struct job_view *v)
{
    bool clock_runs = v->state != JOB_PENDING && v->start_wall_us && !v->left_wall_us;
    if (!clock_runs || !v->limit_us)
        return 0;
    return v->start_wall_us + v->off_gpu_us + v->limit_us - v->earlier_run_us;
}
