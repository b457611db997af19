#include "daemon/jobs/paused.h"

#include "daemon/jobs/internal.h"
#include "daemon/jobs/off_gpu.h"
#include "daemon/jobs/stop.h"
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
        pause_record_get(j)->refusal = PAUSE_POSSIBLE; /* each pause is a new try */
        pause_record_save(j);
        off_gpu_update_hold(j);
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

/* ---- pauses for other jobs ---- */

static bool has_slice_on(const struct placement *p, const char *gpu_uuid)
{
    for (size_t i = 0; i < p->count; i++)
        if (p->items[i].kind == ALLOCATION_SLICE && text_same(p->items[i].gpu_uuid, gpu_uuid))
            return true;
    return false;
}

/* A GPU with a paused job keeps its MIG mode. */
static bool may_need_slice(const struct job *waiting, const char *gpu_uuid)
{
    struct daemon *d = waiting->daemon;
    struct sched_reservation r;
    for (size_t i = 0; sched_reservation(d->sched, i, &r) && !r.estimate_only; i++)
        if (r.job_id == waiting->id && r.place)
            return has_slice_on(r.place, gpu_uuid);
    const struct inventory_gpu *c = inventory_gpu_by_uuid(gpus_cached_inventory(d), gpu_uuid);
    enum request_kind kind = job_as_scheduled(waiting).request.kind;
    if (kind == REQUEST_GPUS || kind == REQUEST_NOTHING)
        return false;
    return !c || (c->gpu.mig_capable && gpu_mode_allows_slices(c->mode));
}

static bool could_serve_paused(const struct job *j, const struct job *waiting)
{
    const struct placement *p = &j->attempt->place;
    bool has_started = j->state == JOB_RUNNING && j->attempt->started_boot_us;
    return has_started && waiting && p->count && !may_need_slice(waiting, p->items[0].gpu_uuid);
}

static void stop_for(struct job *j, const struct stop *s, const struct reason *why)
{
    const struct job *waiting = jobs_find(j->daemon, s->for_job);
    bool preempts = s->rule == STOP_PREEMPTION;
    if (preempts)
        j->attempt->preempted_for = s->for_job;
    if (job_stop(j, s, why, NULL) == 0 && preempts) /* a failed write reloads the state */
        preempt_record(j, s->for_job, waiting ? waiting->user : "");
}

void job_make_room(struct job *j, const struct stop *s, const struct reason *why, bool may_pause)
{
    struct daemon *d = j->daemon;
    bool pauses = may_pause || j->paused_by_owner || job_may_be_off_gpu(j);
    if (!pauses || !could_serve_paused(j, jobs_find(d, s->for_job))) {
        stop_for(j, s, why);
        return;
    }
    struct pause_record *p = pause_record_get(j);
    p->stop = *s;
    json_decref(p->why);
    p->why = reason_to_json(why);
    p->refusal = PAUSE_POSSIBLE;
    p->told_estimate = false;
    pause_record_save(j);
    sched_mark_leaving(d->sched, j->id);
    gpus_changed(d);
}

void job_pause_why(const struct job *j, struct reason *ret)
{
    if (!job_is_paused_for_other(j) || reason_from_json(j->attempt->pause->why, ret, NULL) < 0)
        ret->count = 0;
}

void job_end_pause_for_other(struct job *j, bool stops)
{
    struct pause_record *p = j->attempt->pause;
    struct stop s = p->stop;
    struct reason why;
    job_pause_why(j, &why);
    p->stop = stop_by_rule(STOP_NONE);
    pause_record_save(j);
    if (stops)
        stop_for(j, &s, &why);
}
