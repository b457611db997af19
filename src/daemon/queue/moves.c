#include "daemon/queue/moves.h"

#include "base/log.h"
#include "base/macros.h"
#include "core/sched/moves/moves.h"
#include "daemon/commit/skipped_record.h"
#include "daemon/daemon.h"
#include "daemon/jobs/futile_stops.h"
#include "daemon/jobs/moved.h"
#include "daemon/jobs/stop.h"
#include "daemon/jobs/stuck.h"
#include "daemon/reconfig/blockers.h"
#include "daemon/store/jobs.h"
#include "daemon/store/key_value.h"

#define META_KEY "move" /* {"boot", "claim"}; absent without a claim */

struct moves {
    bool is_restored;
    json_t *stored;    /* the record, until it is restored; or NULL */
    uint64_t serial;   /* the sched_move_serial of the record in the database */
    bool is_outdated;  /* that record must be written whatever the serial is */
    uint64_t *between; /* the jobs that were stopped for a move, and may not have started again */
    size_t between_count, between_alloc;
    struct reconfig reconfig; /* enables MIG on a GPU that a job moves to */
};

/* ---- which jobs may move ---- */

/* The hooks below also run in a preview, which has no database (handlers/start_preview.c). */
static void read_stored_facts(const struct job *j)
{
    AUTO(job_spec) struct job_spec spec = {};
    struct attempt *a = j->attempt;
    if (a->knows_move_facts || store_run_spec(j->daemon->store, j->id, &spec, NULL) < 0)
        return;
    a->signal_before_us = spec.warning.signal ? spec.warning.before_us : 0;
    a->follows_killed_move = moved_was_killed(j);
    a->knows_move_facts = true;
}

/* A paused job would not start again, and one at its limit ends anyway. */
static bool may_stop(uint64_t job_id, void *daemon)
{
    const struct daemon *d = daemon;
    const struct job *j = jobs_find(d, job_id);
    if (!j || !job_clock_runs(j) || j->paused_by_owner)
        return false;
    int64_t needed_us = job_spent_us(j) + d->config.kill_wait_us + j->attempt->signal_before_us;
    return job_limit_exceeds(&j->facts, needed_us);
}

/* A program that ignores the signal in its handler, or saves too slowly, loses work at each move. */
static bool handles_term(uint64_t job_id, void *daemon)
{
    const struct job *j = jobs_find(daemon, job_id);
    if (j->attempt->follows_killed_move)
        return false;
    const struct gpu_record *m = gpus_find(daemon, j->attempt->place.items[0].gpu_uuid);
    for (size_t i = 0; m && m->owners && i < m->last.process_count; i++)
        if (m->owners[i] == job_id && gpus_process_catches(&m->last.processes[i], SIGTERM))
            return true;
    return false;
}

/* The size that --gpu-mem auto gives a job is a guess, and no request to fall back to. */
static bool is_movable(const struct job *j)
{
    return j->resumable && job_clock_runs(j) && !j->booking && !j->request.auto_mem;
}

static void remember(struct moves *all, uint64_t job_id)
{
    ARRAY_ROOM(all->between, all->between_alloc, all->between_count + 1);
    all->between[all->between_count++] = job_id;
}

void moves_restore(struct daemon *d)
{
    struct moves *all = d->moves;
    if (all->is_restored || !gpus_have_snapshot(d))
        return;
    auto_json json_t *record = take_ptr(all->stored);
    if (text_same(json_get_text(record, "boot"), clock_boot_id()))
        sched_restore_move_claim(d->sched, gpus_current_inventory(d),
                                 json_object_get(record, "claim"), clock_now());
    all->serial = sched_move_serial(d->sched);
    all->is_outdated = record != NULL;
    all->is_restored = true;
}

void moves_before_cycle(struct daemon *d)
{
    moves_restore(d);
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        const struct job *j = jobs_active(d, i);
        if (j->resumable)
            read_stored_facts(j);
        if (is_movable(j))
            sched_set_movable(d->sched, j->id, j->attempt->started_boot_us);
    }
}

/* ---- MIG on the GPUs that jobs move to ---- */

static void give_up(struct daemon *d)
{
    sched_drop_move_claim(d->sched, clock_now().boot_us);
    d->schedule = true;
}

static void on_mig_enabled(struct daemon *d, struct reconfig *c)
{
    const struct apply *a = &c->apply;
    if (a->state != APPLY_DONE) {
        log_line(LOG_WARN, "gpu%u: cannot enable MIG, so no job moves there: %s",
                 a->plan.steps[0].ordinal, a->stuck[0] ? a->stuck : a->failure);
        reconfig_record_failure(d, a);
        give_up(d);
    }
    apply_done(&c->apply);
    *c = (struct reconfig){};
    d->schedule = true;
}

static struct job *running_mover(const struct daemon *d, const struct move_member *m)
{
    struct job *j = m->moves ? jobs_find(d, m->job_id) : NULL;
    return j && j->state == JOB_RUNNING ? j : NULL;
}

/* Returns a GPU that a running job moves to, and whose MIG mode is off; or NULL. */
static const struct inventory_gpu *gpu_without_mig(struct daemon *d, const struct move_claim *c)
{
    for (const struct move_member *m = c->members; m < c->members + c->count; m++) {
        const struct inventory_gpu *gpu =
            inventory_gpu_by_uuid(gpus_current_inventory(d), m->place.items[0].gpu_uuid);
        if (running_mover(d, m) && gpu && !gpu->gpu.mig_now)
            return gpu;
    }
    return NULL;
}

/* A mode change is the step that fails most often, so it precedes the stop. */
static void enable_mig(struct daemon *d, const struct inventory_gpu *gpu)
{
    AUTO(plan) struct plan plan = {};
    struct reconfig *reconfig = &d->moves->reconfig;
    (void)plan_add(&plan, STEP_MIG_ON, &gpu->gpu); /* it has nothing to fill in */
    if (blockers_check_plan(d, &plan))
        give_up(d);
    else if (reconfig_begin_for(d, reconfig, &plan, JOURNAL_OWNER_MOVE, on_mig_enabled))
        reconfig->apply.resets = APPLY_RESET_REQUIRED; /* nothing is left for the next boot */
    gpus_invalidate(d);
}

bool moves_claim_gpu(const struct daemon *d, const char *gpu_uuid)
{
    const struct move_claim *c = sched_move_claim(d->sched);
    for (size_t i = 0; c && i < c->count; i++)
        for (size_t k = 0; k < c->members[i].place.count; k++)
            if (text_same(c->members[i].place.items[k].gpu_uuid, gpu_uuid))
                return true;
    return false;
}

/* ---- the stops ---- */

static void stop(struct job *j, const struct job *waiting)
{
    struct stop s = stop_by_rule(STOP_MOVE);
    struct reason why = {};
    struct reason_clause c = { .code = REASON_MOVING };
    s.for_job = c.job = waiting ? waiting->id : 0;
    text_fit(c.user, sizeof c.user, waiting ? waiting->user : "");
    reason_add(&why, &c);
    if (job_stop(j, &s, &why, NULL) == 0) /* a failed write reloads the state */
        remember(j->daemon->moves, j->id);
}

/* Time has passed since the plan if MIG was enabled, or divvyd was restarted. */
static bool can_be_finished(struct daemon *d, const struct move_claim *c)
{
    for (const struct move_member *m = c->members; m < c->members + c->count; m++) {
        const struct job *j = jobs_find(d, m->job_id);
        if (j && job_is_stuck(j))
            return false;
        if (running_mover(d, m) && !may_stop(m->job_id, d))
            return false;
    }
    return true;
}

/* A stop changes the scheduler, so the claim is read again after each. */
static void stop_movers(struct daemon *d)
{
    const struct move_claim *c;
    for (size_t i = 0; (c = sched_move_claim(d->sched)) && i < c->count; i++) {
        struct job *j = running_mover(d, &c->members[i]);
        if (j)
            stop(j, jobs_find(d, c->for_job));
    }
}

void moves_plan(struct daemon *d, struct now now)
{
    const struct move_hooks hooks = { .may_stop = may_stop,
                                      .handles_term = handles_term,
                                      .arg = d };
    (void)sched_plan_moves(d->sched, gpus_current_inventory(d), now, &hooks); /* callers read it */
}

/* Unlike give_up, this lets the jobs move at once for a placement in the GPU's present mode. */
static bool withdraw_if_futile(struct daemon *d, const struct move_claim *c)
{
    if (!c->for_job || !futile_stops_check_place(d, &c->members[0].place))
        return false;
    while ((c = sched_move_claim(d->sched)))
        sched_leave_move_claim(d->sched, c->members[0].job_id);
    return true;
}

void moves_make_room(struct daemon *d, struct now now)
{
    if (!d->moves->is_restored || d->moves->reconfig.open)
        return;
    bool is_new = !sched_move_claim(d->sched);
    moves_plan(d, now);
    const struct move_claim *c = sched_move_claim(d->sched);
    if (!c || (is_new && withdraw_if_futile(d, c)))
        return;
    const struct inventory_gpu *gpu = gpu_without_mig(d, c);
    if (!can_be_finished(d, c))
        give_up(d);
    else if (gpu)
        enable_mig(d, gpu);
    else
        stop_movers(d);
}

/* ---- the record ---- */

static void save(struct daemon *d)
{
    struct moves *all = d->moves;
    uint64_t serial = sched_move_serial(d->sched);
    if ((serial == all->serial && !all->is_outdated) || !commit_begin_write(d))
        return;
    all->serial = serial;
    all->is_outdated = false;
    json_t *claim = sched_save_move_claim(d->sched);
    if (!claim) {
        (void)store_delete_meta(d->store, META_KEY, NULL); /* the commit reports a failure */
        return;
    }
    auto_json json_t *record = json_object();
    json_put_text(record, "boot", clock_boot_id());
    json_put(record, "claim", claim);
    auto_free char *text = json_dumps(record, JSON_COMPACT);
    (void)store_set_meta(d->store, META_KEY, text, NULL); /* likewise */
}

static void requeue_left_out(struct daemon *d)
{
    struct moves *all = d->moves;
    for (size_t i = all->between_count; i-- > 0;) {
        struct job *j = jobs_find(d, all->between[i]);
        if (j && j->moving && j->state == JOB_PENDING && !sched_move_member(d->sched, j->id))
            moved_give_up(j);
        if (!j || !j->moving)
            all->between[i] = all->between[--all->between_count];
    }
}

void moves_after_cycle(struct daemon *d)
{
    if (!d->moves->is_restored)
        return;
    requeue_left_out(d);
    save(d);
}

static bool is_mine(const struct journal_row *row, void *)
{
    return !row->job_id && text_same(row->who, JOURNAL_OWNER_MOVE);
}

int moves_load(struct daemon *d, struct err *e)
{
    struct moves *all = d->moves = mem_new(sizeof *all);
    const struct job *j;
    for (size_t i = 0; (j = jobs_next(d, &i));)
        if (j->moving)
            remember(all, j->id);
    int r = store_meta_json(d->store, META_KEY, "the move of resumable jobs", &all->stored, e);
    if (r < 0)
        r = record_skip(d, META_KEY, e);
    if (r >= 0)
        r = reconfig_resume(d, &all->reconfig, is_mine, NULL, on_mig_enabled, e);
    all->reconfig.apply.resets = APPLY_RESET_REQUIRED;
    return r < 0 ? r : 0;
}

void moves_done(struct daemon *d)
{
    if (!d->moves)
        return;
    reconfig_forget(d, &d->moves->reconfig);
    apply_done(&d->moves->reconfig.apply);
    json_decref(d->moves->stored);
    free(d->moves->between);
    free(take_ptr(d->moves));
}
