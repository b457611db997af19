/* attempt_time.h - how the time from the start of a view's attempt to its end, or to now, divides. */
#ifndef DIVVY_CORE_JOB_ATTEMPT_TIME_H
#define DIVVY_CORE_JOB_ATTEMPT_TIME_H

#include "core/job/api_views.h"

/* Its run time. Use this instead of the difference of the two times. */
int64_t job_view_attempt_run_us(const struct job_view *v, int64_t now_wall_us);
/* The rest: its pauses off the GPU, including the present one. */
int64_t job_view_attempt_off_us(const struct job_view *v, int64_t now_wall_us);

#endif
