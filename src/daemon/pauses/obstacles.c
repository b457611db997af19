/* Gathers the facts by which core/job/pause decides whether a job can leave its GPU. */
#include "daemon/health/pause_checks.h"
#include "daemon/maintenance/maintenance.h"
#include "daemon/pauses/internal.h"

/* A job whose submission cannot be read may be anything. */
static bool may_have_container(const struct job *j)
{
    AUTO(job_spec) struct job_spec spec = {};
    return store_run_spec(j->daemon->store, j->id, &spec, NULL) < 0 || spec.container.image;
}

static void add_gpu_facts(const struct job *j, struct pause_subject *s)
{
    const struct daemon *d = j->daemon;
    const struct gpu_record *m = gpus_find(d, s->place->items[0].gpu_uuid);
    auto_free char *failure = m ? pause_checks_failure(d, m) : NULL;
    s->proven = m && pause_checks_proven(d, m);
    s->barred = failure;
    s->maintenance = maintenance_covers(d, s->place->items[0].gpu_uuid);
}

enum pause_obstacle pauses_find_obstacle(const struct job *j)
{
    const struct attempt *a = j->attempt;
    struct placement place = a->place; /* borrows */
    place.count = job_is_released(j) ? 1 : place.count;
    struct pause_subject s = { .place = &place,
                               .tasks = (uint32_t)a->task_pid_count,
                               .mps = job_uses_mps(j),
                               .container = may_have_container(j),
                               .own_job = job_is_replica(&j->facts) || j->tenant ||
                                          j->request.benchmark || j->gpu_test,
                               .old_supervisor = !a->takes_pause,
                               .driver_version = gpus_driver_version(j->daemon) };
    if (place.count)
        add_gpu_facts(j, &s);
    return pause_find_obstacle(&s);
}

enum pause_obstacle obstacle_of(const struct job *j)
{
    const struct pause_record *p = j->attempt->pause;
    if (p->refusal)
        return p->refusal;
    bool has_only_signal = j->pause_keeps_gpu && !job_is_paused_for_other(j);
    if (has_only_signal && !job_may_be_off_gpu(j))
        return PAUSE_SIGNAL;
    return pauses_find_obstacle(j);
}

/* A job that has left is released even if nobody wants that any more, and then waits for its turn. */
bool wants_off_gpu(const struct job *j)
{
    const struct pause_record *p = j->attempt->pause;
    if (j->state != JOB_RUNNING || p->refusal)
        return false;
    bool is_on_its_way_back = p->away && !job_is_paused_for_other(j);
    if (p->state.out && !is_on_its_way_back)
        return true;
    bool is_wanted = j->paused_by_owner || job_is_paused_for_other(j);
    return is_wanted && obstacle_of(j) == PAUSE_POSSIBLE;
}
