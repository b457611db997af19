#include "daemon/attempts/oom_rerun.h"

#include "daemon/daemon.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/stop.h"

static bool ran_out_of_gpu_memory(const struct job *j)
{
    if (j->verdict == JOB_OOM)
        return j->attempt->stopped_by.rule == STOP_GPU_SHARE;
    return j->verdict == JOB_FAILED && j->attempt->reported_gpu_oom;
}

bool oom_rerun_on_exit(struct job *j, struct reason *why)
{
    /* The reason outlasts a change of the request, so it does not say what the job gets. */
    static const struct reason_clause cause = { .code = REASON_VERBATIM,
                                                .text = "it ran out of memory in its GPU share" };
    const struct attempt *a = j->attempt;
    if (job_runs_again(j) || a->faulted || !ran_out_of_gpu_memory(j))
        return false;
    uint32_t mib = job_rerun_gpu_mib(j, a->exit.ended_boot_us);
    if (!mib)
        return false;
    if (!commit_begin_write(j->daemon) || !job_rerun_after_rule(j, STOP_AUTO_SIZE))
        return false;
    why->count = 0;
    reason_add(why, &cause);
    j->auto_rerun = true; /* both are saved with that reason */
    j->gpu_estimate.peak_mib = mib;
    job_log(j, LOG_NOTE, "%s, and gets a whole GPU", cause.text);
    return true;
}
