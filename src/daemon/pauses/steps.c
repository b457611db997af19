/* Takes the next step of each pause. */
#include "core/health/evaluate.h"
#include "daemon/attempts/attempts.h"
#include "daemon/attempts/pause_requests.h"
#include "daemon/health/pause_checks.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/stop.h"
#include "daemon/maintenance/maintenance.h"
#include "daemon/pauses/internal.h"

/* How long a job waits for a snapshot that lets it leave, or save. */
#define SNAPSHOT_WAIT_US (30 * CLOCK_SECOND)

static struct pause_record *record_of(const struct job *j)
{
    return j->attempt->pause;
}

static bool has_waited_long(const struct job *j)
{
    return clock_now().boot_us - record_of(j)->changed_boot_us > SNAPSHOT_WAIT_US;
}

/* Returns the job's GPU if a snapshot is fresh, and otherwise asks for one. */
static const struct gpu_record *await_snapshot(const struct job *j)
{
    const struct gpu_record *m = room_fresh_gpu(j);
    int64_t since_us = record_of(j)->changed_boot_us;
    if (!m && !record_of(j)->lacks_room && gpus_snapshot_time(j->daemon).boot_us <= since_us)
        driver_workers_refresh_since(gpus_driver_workers(j->daemon), since_us);
    return m;
}

/* ---- requests ---- */

static bool wants_suspended(const struct job *j)
{
    return j->paused_by_owner || job_is_paused_for_other(j);
}

static bool has_news(const struct job *j)
{
    const struct jobdir_pause *r = &record_of(j)->request;
    bool is_inherited = !r->serial && r->suspended; /* from the previous release */
    return r->suspended != wants_suspended(j) || r->by_owner != j->paused_by_owner ||
           r->keeps_gpu != j->pause_keeps_gpu || is_inherited;
}

static void send_request(struct job *j)
{
    struct jobdir_pause *r = &record_of(j)->request;
    r->suspended = wants_suspended(j);
    r->by_owner = j->paused_by_owner;
    r->keeps_gpu = j->pause_keeps_gpu;
    status_write_note(j, r);
    pause_request_send(j);
}

/* ---- leaving ---- */

static void refuse(struct job *j, enum pause_obstacle obstacle, const char *details)
{
    struct pause_record *p = record_of(j);
    p->refusal = obstacle;
    text_fit(p->refusal_text, sizeof p->refusal_text, details);
    pause_record_save(j);
    status_log(j);
}

static void ask_out(struct job *j)
{
    struct err e = ERR_INIT;
    struct jobdir_pause *request = &record_of(j)->request;
    const struct gpu_record *m = await_snapshot(j);
    if (!m && !has_waited_long(j))
        return;
    enum pause_obstacle obstacle = m ? room_prepare_leaving(j, m, request, &e) : PAUSE_UNKNOWN;
    if (obstacle) {
        refuse(j, obstacle, e.text);
        return;
    }
    request->out = true;
    send_request(j);
}

static void take_refusal(struct job *j)
{
    struct pause_record *p = record_of(j);
    p->request.out = false;
    refuse(j, PAUSE_REFUSED, p->state.cause);
    send_request(j);
}

static void release(struct job *j)
{
    const struct gpu_record *m = await_snapshot(j);
    if (m && !room_has_own_process(j, m) && commit_begin_write(j->daemon)) {
        off_gpu_release(j);
        status_log(j);
    } else if (has_waited_long(j) && !job_is_away(j)) {
        refuse(j, PAUSE_UNKNOWN, "");
    }
}

/* ---- returning ---- */

/* Its supervisor kills it, and says why in its output. */
static void abandon(struct job *j)
{
    record_of(j)->is_abandoned = true;
    job_defer_action(j);
}

static void end_without_saving(struct job *j)
{
    job_log(j, LOG_NOTE, "it ends without time to save, because other work is on gpu%u",
            off_gpu_home(j)->ordinal);
    abandon(j);
}

/* Borrowers give its memory back first, unless it only wants to save. */
static bool has_its_share(const struct job *j)
{
    const struct share_records *r = j->attempt->shares;
    bool may_be_lent = r && off_gpu_home(j)->kind == ALLOCATION_SHARE && job_is_away(j);
    return !may_be_lent || j->state == JOB_ENDING || r->items[0].may_start;
}

static void await_room(struct job *j, const struct gpu_record *m)
{
    struct pause_record *p = record_of(j);
    bool is_news = !p->lacks_room;
    p->lacks_room = true;
    p->changed_boot_us = m->last_boot_us;
    if (!is_news)
        return;
    status_log(j);
    api_job_changed(j->daemon->api, j->id);
}

static void ask_back(struct job *j)
{
    struct pause_record *p = record_of(j);
    const struct gpu_record *m = await_snapshot(j);
    if (m && room_suffices(j, m) && has_its_share(j)) {
        p->lacks_room = false;
        send_request(j);
        p->request.out = false;
    } else if (j->state == JOB_ENDING && (m || has_waited_long(j))) {
        end_without_saving(j);
    } else if (m) {
        await_room(j, m);
    }
}

static void relaunch_delayed_jobs(struct daemon *d)
{
    for (size_t i = jobs_active_count(d); i > 0; i--)
        if (i <= jobs_active_count(d) && jobs_active(d, i - 1)->state == JOB_STARTING)
            attempt_reconcile(jobs_active(d, i - 1));
}

static void finish(struct job *j)
{
    if (!commit_begin_write(j->daemon))
        return;
    off_gpu_finish(j);
    job_log(j, LOG_NOTE, "it is back on gpu%u%s", off_gpu_home(j)->ordinal,
            j->state == JOB_ENDING ? ", and has time to save" : "");
}

/* The reset waits for the job, whose divvy-checkpoint has the GPU open. */
static bool is_closed_until_reset(const struct inventory_gpu *c)
{
    return !health_accepts_jobs(c->health.state) &&
           health_cleared_by(&c->health) == CLEARED_BY_RESET;
}

/* The scheduler would never place it there. */
static bool has_lost_its_gpu(const struct job *j)
{
    const struct placement_item *home = off_gpu_home(j);
    const struct inventory_gpu *c =
        inventory_gpu_by_uuid(gpus_current_inventory(j->daemon), home->gpu_uuid);
    if (!c)
        return false;
    bool has_other_kind = home->kind == ALLOCATION_SHARE
                              ? c->mode != MODE_SHARED
                              : c->mode == MODE_SHARED || c->mode == MODE_SLICES;
    return c->pool != POOL_QUEUE || has_other_kind || is_closed_until_reset(c);
}

static bool returns_without_turn(const struct job *j)
{
    if (j->state == JOB_ENDING || maintenance_covers(j->daemon, off_gpu_home(j)->gpu_uuid))
        return true;
    return !j->paused_by_owner && has_lost_its_gpu(j);
}

static void review_released(struct job *j)
{
    if (!returns_without_turn(j))
        status_tell_estimate(j);
    else if (room_is_unheld(j, false) && commit_begin_write(j->daemon))
        off_gpu_place(j, 0);
    else if (j->state == JOB_ENDING && !room_is_unheld(j, true))
        end_without_saving(j);
}

/* ---- ends ---- */

/* No restore can succeed before a reset, which the job prevents. */
static bool has_dead_gpu(const struct job *j)
{
    const struct gpu_record *m = gpus_find(j->daemon, off_gpu_home(j)->gpu_uuid);
    return m && m->present && (m->last.health == GPU_LOST || m->last.health == GPU_RESET_REQUIRED);
}

static void end_by_fault(struct job *j, struct reason_clause c)
{
    struct stop s = stop_by_rule(STOP_GPU_FAULT);
    struct reason why = {};
    c.gpu = off_gpu_home(j)->ordinal;
    reason_add(&why, &c);
    if (job_stop(j, &s, &why, NULL) == 0) /* else it is ending already */
        job_notify_reason(j, NOTIFICATION_FAULT, j->reason, &why);
    j->attempt->faulted = true;
    abandon(j);
}

static void fail(struct job *j)
{
    const struct pause_record *p = record_of(j);
    const struct gpu_record *m = gpus_find(j->daemon, off_gpu_home(j)->gpu_uuid);
    if (!commit_begin_write(j->daemon))
        return;
    if (m)
        pause_checks_bar(j->daemon, m, p->state.cause);
    end_by_fault(j, reason_named(REASON_PAUSE_FAILED, NULL, p->state.cause));
}

static void end_if_stranded(struct job *j)
{
    if (!j->paused_by_owner && has_dead_gpu(j) && commit_begin_write(j->daemon))
        end_by_fault(j, (struct reason_clause){ .code = REASON_GPU_FAILED });
}

static void stop_if_expired(struct job *j, struct now now)
{
    int64_t longest_us = job_default_time(j->daemon, &j->facts).longest_us;
    struct stop s = stop_by_rule(STOP_TIME_LIMIT);
    struct reason why = {};
    bool has_expired = longest_us && now.boot_us - record_of(j)->state.left_boot_us >= longest_us;
    if (has_expired && job_is_paused_for_other(j) && !j->paused_by_owner)
        job_end_pause_for_other(j, true); /* so it may run again */
    else if (has_expired)
        REASON_ADD(&why, REASON_PAUSE_EXPIRED, .length_us = longest_us);
    else if (j->deadline_wall_us && now.wall_us >= j->deadline_wall_us)
        REASON_ADD(&why, REASON_DEADLINE_LOST, .until_wall_us = j->deadline_wall_us);
    if (why.count)
        (void)job_stop(j, &s, &why, NULL); /* a failed write reloads the state */
}

static bool still_waits(const struct job *other)
{
    return other && (other->state == JOB_PENDING || job_is_released(other));
}

/* A pause for another job that cannot take place becomes the stop, if that job still waits. */
static void review_purpose(struct job *j)
{
    const struct pause_record *p = record_of(j);
    bool is_running = j->state == JOB_RUNNING;
    if (is_running && job_may_be_off_gpu(j))
        return;
    bool is_needed = is_running && still_waits(jobs_find(j->daemon, p->stop.for_job));
    if ((is_needed && wants_off_gpu(j)) || !commit_begin_write(j->daemon))
        return;
    job_end_pause_for_other(j, is_needed);
    if (is_running && !is_needed)
        off_gpu_finish(j);
}

/* ---- the next step ---- */

static enum pause_step next_step(const struct job *j)
{
    const struct pause_record *p = record_of(j);
    bool is_at_rest = !wants_suspended(j) && !job_may_be_off_gpu(j);
    struct pause_facts f = { .wants_off = !is_at_rest && !p->released && wants_off_gpu(j),
                             .has_news = has_news(j),
                             .released = p->released,
                             .away = p->away,
                             .asked_out = p->request.out,
                             .answered = pause_request_is_answered(j),
                             .out = p->state.out,
                             .failed = p->state.failed,
                             .has_new_time = p->state.off_us != j->off_gpu_us };
    return pause_next_step(&f);
}

static void take_step(struct job *j)
{
    switch (next_step(j)) {
    case PAUSE_STEP_NONE:
        break;
    case PAUSE_STEP_TELL:
        send_request(j);
        break;
    case PAUSE_STEP_ASK_OUT:
        ask_out(j);
        break;
    case PAUSE_STEP_REFUSED:
        take_refusal(j);
        break;
    case PAUSE_STEP_RELEASE:
        release(j);
        break;
    case PAUSE_STEP_RECLAIM:
        if (commit_begin_write(j->daemon))
            off_gpu_place(j, 0);
        break;
    case PAUSE_STEP_ASK_BACK:
        ask_back(j);
        break;
    case PAUSE_STEP_FINISH:
        finish(j);
        break;
    case PAUSE_STEP_FAIL:
        fail(j);
        break;
    }
}

/* After a restart, the driver's version and the job's files are not known at once. */
static bool can_act(const struct job *j, struct now now)
{
    const struct attempt *a = j->attempt;
    const struct daemon *d = j->daemon;
    bool knows_gpus = gpus_have_snapshot(d) || gpus_driver_error(d) || d->serving;
    bool is_alive = a->supervisor && a->started_boot_us && !a->exit_seen_boot_us;
    return is_alive && knows_gpus && a->pause->is_read && !a->pause->is_abandoned &&
           a->pause->changed_boot_us <= now.boot_us;
}

static bool waits_in_ram(const struct job *j)
{
    return job_is_away(j) && record_of(j)->request.out && j->state == JOB_RUNNING;
}

static void advance(struct job *j, struct now now)
{
    if (job_is_paused_for_other(j))
        review_purpose(j);
    if (waits_in_ram(j))
        stop_if_expired(j, now);
    if (waits_in_ram(j))
        end_if_stranded(j);
    if (job_is_released(j) && record_of(j)->state.out && !record_of(j)->is_abandoned)
        review_released(j);
    if (!record_of(j)->is_abandoned)
        take_step(j);
}

static bool is_returning(const struct job *j)
{
    const struct pause_record *p = record_of(j);
    return p && p->state.out && !p->request.out && !p->state.failed;
}

void pauses_tick(struct daemon *d)
{
    bool has_finished = false;
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        struct job *j = jobs_active(d, i);
        if (!record_of(j) && !j->paused_by_owner)
            continue;
        if (!pause_record_get(j)->is_read)
            pause_requests_look(j);
        bool was_away = job_is_away(j);
        if (can_act(j, clock_now()))
            advance(j, clock_now());
        has_finished = has_finished || (was_away && !job_is_away(j));
    }
    if (has_finished)
        relaunch_delayed_jobs(d);
}

static bool shares_gpu(const struct job *j, const struct job *returning)
{
    return job_share_index(j, off_gpu_home(returning)->gpu_uuid) != SIZE_MAX;
}

void pauses_prepare_launch(struct job *j)
{
    struct attempt *a = j->attempt;
    for (size_t i = 0; a && a->launch && i < jobs_active_count(j->daemon); i++) {
        const struct job *other = jobs_active(j->daemon, i);
        if (is_returning(other) && shares_gpu(j, other))
            a->launch = false; /* attempt_reconcile asks again */
    }
}
