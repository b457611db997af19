#include "daemon/attempts/oom_rerun.h"

#include <inttypes.h>

#include "base/location/id_prefix.h"
#include "core/efficiency/right_size.h"
#include "daemon/daemon.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/notes/notes.h"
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

/* Several shares have no request for one whole GPU, and only batch jobs can be copied. */
static bool could_be_copied_to_whole_gpu(const struct job *j)
{
    const struct placement *p = &j->attempt->place;
    bool has_one_share = p->count == 1 && p->items[0].part.kind == ALLOCATION_SHARE;
    return has_one_share && !j->attached && !job_is_replica(&j->facts);
}

void oom_rerun_advise(const struct job *j)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (!ran_out_of_gpu_memory(j) || !could_be_copied_to_whole_gpu(j))
        return;
    text_add(&t, "this job ran out of memory in its GPU share; ");
    if (j->array_id || j->batch_id)
        text_addf(&t,
                  "to rerun the sweep's failures with more: divvy submit --again %s%" PRIu64
                  " --sweep --failed ",
                  id_prefix(""), job_sweep_id(&j->facts));
    else
        text_addf(&t, "to rerun it with more: divvy submit --again %s%" PRIu64 " ", id_prefix(""),
                  j->id);
    const struct inventory *inv = gpus_cached_inventory(j->daemon);
    right_size_add_whole_gpu(&t, inv,
                             inventory_gpu_by_uuid(inv, j->attempt->place.items[0].gpu_uuid));
    job_add_note(j, (struct job_note){ .text = t.buf });
}
