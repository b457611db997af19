#include "core/job/start/retry_delay.h"

#include "base/macros.h"

#define DELAY_MIN_US CLOCK_SECOND
#define DELAY_MAX_US (10 * CLOCK_MINUTE)

uint32_t retry_count_quick_failures(uint32_t before, enum job_state verdict, int64_t run_us)
{
    bool has_failed = verdict == JOB_FAILED || verdict == JOB_OOM;
    return has_failed && run_us < RETRY_QUICK_RUN_US ? before + 1 : 0;
}

int64_t retry_delay_us(uint32_t quick_failures)
{
    int64_t delay_us = quick_failures > 1 ? DELAY_MIN_US : 0;
    for (uint32_t i = 2; i < quick_failures && delay_us < DELAY_MAX_US; i++)
        delay_us *= 2;
    return MIN_OF(delay_us, DELAY_MAX_US);
}
