#include "daemon/jobs/paused.h"

#include "daemon/jobs/internal.h"
#include "daemon/store/job_update.h"

static int set_pause(struct job *j, bool paused, bool keeps_gpu, struct err *e)
{
    struct daemon *d = j->daemon;
    if (!commit_begin_write(d))
        return commit_write_error(d, e);
    if (paused && job_awaits_memory(j) && !job_unplace(j))
        return commit_write_error(d, e);
    j->paused_by_owner = paused;
    j->pause_keeps_gpu = keeps_gpu;
    if (j->attempt) {
        j->attempt->pause = true;
        job_defer_action(j);
    }
    eligibility_on_hold_change(j);
    api_job_changed(d->api, j->id);
    return store_set_why(d->store, &j->facts, j->why, e);
}

int job_pause(struct job *j, bool keeps_gpu, struct err *e)
{
    return set_pause(j, true, keeps_gpu, e);
}

int job_resume(struct job *j, struct err *e)
{
    return set_pause(j, false, false, e);
}
