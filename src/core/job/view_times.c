/* The run time of a job in a view, for every command and page that shows one. */
#include "core/job/api_views.h"

#include "base/macros.h"
#include "core/job/attempt_time.h"

int64_t job_view_attempt_run_us(const struct job_view *v, int64_t now_wall_us)
{
    int64_t end_wall_us = v->end_wall_us ? v->end_wall_us : now_wall_us;
    if (!v->start_wall_us || (v->state == JOB_PENDING && !v->end_wall_us))
        return 0;
    if (v->left_wall_us)
        end_wall_us = v->left_wall_us;
    return MAX_OF(end_wall_us - v->start_wall_us - v->off_gpu_us, 0);
}

int64_t job_view_attempt_off_us(const struct job_view *v, int64_t now_wall_us)
{
    int64_t end_wall_us = v->end_wall_us ? v->end_wall_us : now_wall_us;
    bool is_off = v->left_wall_us > v->start_wall_us; /* equal if it has ended between two runs */
    return v->off_gpu_us + (is_off ? MAX_OF(end_wall_us - v->left_wall_us, 0) : 0);
}

int64_t job_view_run_us(const struct job_view *v, int64_t now_wall_us)
{
    return v->past_run_us + job_view_attempt_run_us(v, now_wall_us);
}

int64_t job_view_limit_used_us(const struct job_view *v, int64_t now_wall_us)
{
    return v->earlier_run_us + job_view_attempt_run_us(v, now_wall_us);
}

int64_t job_view_limit_end_wall_us(const struct job_view *v)
{
    bool clock_runs = v->state != JOB_PENDING && v->start_wall_us && !v->left_wall_us;
    if (!clock_runs || !v->limit_us)
        return 0;
    return v->start_wall_us + v->off_gpu_us + v->limit_us - v->earlier_run_us;
}
