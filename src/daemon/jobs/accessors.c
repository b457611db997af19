/* Accessors for the job table and its jobs. */
#include <stdlib.h>

#include "base/macros.h"
#include "daemon/jobs/internal.h"
#include "daemon/jobs/paused.h"
#include "daemon/jobs/readmission.h"

#include "daemon/jobs/auto_sizing.h"

void jobs_open(struct daemon *d)
{
    d->jobs = mem_new(sizeof *d->jobs);
    d->jobs->next_wall_us = INT64_MAX;
}

void jobs_close(struct daemon *d)
{
    if (!d->jobs)
        return;
    free(d->jobs->todo);
    job_log_done(&d->jobs->log);
    free(take_ptr(d->jobs));
}

struct job *jobs_find(const struct daemon *d, uint64_t id)
{
    return map_get(&d->jobs->all, id);
}

bool job_share_is_replaced(const struct job *j)
{
    const struct request *r = &j->request;
    bool has_own_size = r->kind == REQUEST_BY_SIZE && r->count == 1 && !r->auto_mem;
    return has_own_size && j->auto_rerun && j->gpu_estimate.peak_mib;
}

bool job_is_under_way(const struct job *j)
{
    return j->state == JOB_STARTING || j->state == JOB_RUNNING;
}

int64_t job_clock_start_us(const struct job *j)
{
    if (job_is_away(j))
        return clock_now().boot_us - j->attempt->pause->run_us - j->earlier_run_us;
    return j->attempt->started_boot_us - j->earlier_run_us;
}

int64_t job_attempt_limit_us(const struct job *j)
{
    return j->limit_us ? MAX_OF(j->limit_us - j->earlier_run_us, CLOCK_SECOND) : 0;
}

int64_t job_attempt_run_us(const struct job *j, struct now now)
{
    const struct attempt *a = j->attempt;
    if (!a->started_boot_us)
        return a->ran_before_reboot_us;
    if (job_is_away(j))
        return a->pause->run_us;
    int64_t end_us = a->exit.ended_boot_us ? a->exit.ended_boot_us : now.boot_us;
    return MAX_OF(end_us - a->started_boot_us, 0);
}

bool job_uses_mps(const struct job *j)
{
    return j->request.mps && !job_share_is_replaced(j);
}

static struct request promised_whole_gpu(const struct job *j)
{
    struct request r = { .kind = REQUEST_GPUS,
                         .count = 1,
                         .mem_min_bytes = (uint64_t)j->gpu_estimate.peak_mib << 20 };
    text_fit(r.gpu, sizeof r.gpu, j->request.gpu);
    return r;
}

struct request job_effective_request(const struct job *j)
{
    if (job_share_is_replaced(j))
        return promised_whole_gpu(j);
    struct request r = j->request;
    r.mps_uid = r.mps ? j->uid : 0;
    r.owner = auto_sizing_owner(j);
    r.no_shim = r.no_shim && j->daemon->config.sharing.shim != CONFIG_SHIM_REQUIRE;
    return r;
}

void job_why(const struct job *j, struct reason *ret)
{
    ret->count = 0;
    if (j->why && reason_from_json(j->why, ret, NULL) < 0)
        ret->count = 0; /* written by a newer version; the text is still available */
    else if (!j->why && !(j->reason && j->reason[0]) && j->attempt)
        reason_add_exit(ret, &j->attempt->exit, j->limit_us);
}

struct job *jobs_next(const struct daemon *d, size_t *at)
{
    return map_next(&d->jobs->all, at);
}

size_t jobs_active_count(const struct daemon *d)
{
    return d->jobs->active_count;
}

struct job *jobs_active(const struct daemon *d, size_t i)
{
    return d->jobs->active[i];
}

uint64_t jobs_ended_count(const struct daemon *d, enum job_state s)
{
    return d->jobs->ended[s];
}

const struct estimate_accuracy *jobs_start_estimates(const struct daemon *d)
{
    return &d->jobs->estimate_accuracy;
}

void job_defer_action(struct job *j)
{
    struct daemon *d = j->daemon;
    if (j->todo)
        return;
    j->todo = true;
    ARRAY_ROOM(d->jobs->todo, d->jobs->todo_alloc, d->jobs->todo_count + 1);
    d->jobs->todo[d->jobs->todo_count++] = j;
}

struct job *jobs_take_deferred(struct daemon *d)
{
    if (!d->jobs->todo_count)
        return NULL;
    struct job *j = d->jobs->todo[--d->jobs->todo_count];
    j->todo = false;
    return j;
}

bool jobs_have_deferred(const struct daemon *d)
{
    return d->jobs->todo_count > 0;
}

void jobs_drop_deferred(struct daemon *d)
{
    d->jobs->todo_count = 0;
}

bool eligibility_is_stale(const struct daemon *d)
{
    return d->jobs->stale_count > 0;
}

int64_t eligibility_next_us(const struct daemon *d)
{
    const struct jobs *all = d->jobs;
    return all->next_retry_wall_us < all->next_wall_us ? all->next_retry_wall_us
                                                       : all->next_wall_us;
}

const struct eligibility *eligibility_of(const struct daemon *d, uint64_t id)
{
    return map_get(&d->jobs->waits, id);
}

void readmission_request(struct job *j)
{
    j->needs_readmission = true;
    j->daemon->jobs->readmission.some_due = true;
}

void readmission_request_all(struct daemon *d)
{
    d->jobs->readmission.all_due = true;
}
