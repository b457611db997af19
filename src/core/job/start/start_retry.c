#include "core/job/start/start_retry.h"

#include <errno.h>

bool start_retry_is_host_error(int code)
{
    switch (code) {
    case ENOENT: /* not mounted */
    case ENODEV:
    case ENOMEDIUM:
    case EIO: /* broken */
    case EUCLEAN:
    case EROFS:
    case ENOSPC: /* full */
    case EDQUOT:
    case ESTALE: /* its server, or its FUSE process, is gone */
    case EREMOTEIO:
    case ETIMEDOUT:
    case ENOTCONN:
    case ESHUTDOWN:
    case ECONNABORTED:
    case ECONNREFUSED:
    case ECONNRESET:
    case EHOSTDOWN:
    case EHOSTUNREACH:
    case ENETDOWN:
    case ENETUNREACH:
        return true;
    default:
        return false;
    }
}

bool start_retry_expired(int64_t first_us, int64_t now_us)
{
    return first_us && now_us - first_us >= START_RETRY_PATIENCE_US;
}

bool start_retry_applies(const struct job_attrs *job, int64_t now_us)
{
    if (job->attached || (job->fails_fast && !job->has_run))
        return false; /* somebody is watching, and can act */
    if (job_is_replica(job) || job->tenant || job->gpu_test)
        return false; /* its service, benchmark or test decides */
    if (job->warns_in_time)
        return false; /* a late warning is useless */
    return !start_retry_expired(job->start_failed_wall_us, now_us);
}

static int64_t clamp(int64_t us, int64_t min_us, int64_t max_us)
{
    if (us < min_us)
        return min_us;
    return us < max_us ? us : max_us;
}

int64_t start_retry_next_us(int64_t first_us, int64_t now_us, int64_t took_us, uint32_t waiting)
{
    int64_t interval_us = clamp(now_us - first_us, START_RETRY_MIN_US, START_RETRY_MAX_US);
    int64_t spacing_us =
        clamp(START_RETRY_SLOW_SPACING * took_us, START_RETRY_SPACING_US, START_RETRY_MAX_US);
    if (interval_us < waiting * spacing_us)
        interval_us = waiting * spacing_us;
    int64_t last_us = first_us + START_RETRY_PATIENCE_US;
    return now_us + interval_us < last_us ? now_us + interval_us : last_us;
}
