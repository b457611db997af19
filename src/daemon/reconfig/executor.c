/* Executes MIG plans through the `act` worker, one step at a time, journaling before and after. */
#include "daemon/reconfig/reconfig.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/killpoint.h"
#include "base/log.h"
#include "daemon/gpus/gpus.h"
#include "daemon/reconfig/mode_services.h"
#include "daemon/reconfig/blockers.h"
#include "daemon/reconfig/dependent_plans.h"
#include "daemon/daemon.h"
#include "core/metrics/daemon_metrics.h"
#include "core/gpu/predict_step.h"
#include "daemon/gpus/fault_quarantine.h"

#define META_INTERRUPTED "interrupted_steps"

struct reconfig_state {
    struct reconfig **open; /* borrowed from their owners */
    size_t count, alloc;
    struct reconfig *current;     /* owner of the step that is running or about to be sent */
    char gpu[GPU_UUID_SIZE];      /* the GPU of that step */
    bool send;                    /* after the commit: send the step */
    bool release_asked, released; /* whether `watch` was asked to release NVML, and has */
    bool unsure;                  /* the outcome of a step is unknown */
    int64_t lost_boot_us;         /* only a later snapshot can show that outcome */
    bool paused;
    struct metrics_steps counted;
    struct plan interrupted; /* steps to examine when their unresponsive GPU answers again */
    struct reconfig cleanup; /* destroys the empty GPU instances that they left */
};

void reconfig_open(struct daemon *d)
{
    d->reconfig = mem_new(sizeof *d->reconfig);
}

static void end_cleanup(struct daemon *d, struct reconfig *c)
{
    reconfig_forget(d, c);
    apply_done(&c->apply);
    *c = (struct reconfig){};
}

static bool is_cleanup(const struct journal_row *row, void *)
{
    return !row->job_id && strcmp(row->who, JOURNAL_OWNER_CLEANUP) == 0;
}

static int load_interrupted(struct daemon *d, struct err *e)
{
    auto_free char *text = NULL;
    auto_json json_t *json = NULL;
    plan_done(&d->reconfig->interrupted);
    int r = store_meta(d->store, META_INTERRUPTED, &text, e);
    if (r < 0 || !text)
        return r;
    r = json_parse(text, strlen(text), "the interrupted MIG steps", &json, e);
    return r < 0 ? r : plan_from_json(json, &d->reconfig->interrupted, e);
}

int reconfig_load(struct daemon *d, struct err *e)
{
    int r = reconfig_resume(d, &d->reconfig->cleanup, is_cleanup, NULL, end_cleanup, e);
    return r < 0 ? r : load_interrupted(d, e);
}

void reconfig_unload(struct daemon *d)
{
    if (d->reconfig)
        end_cleanup(d, &d->reconfig->cleanup);
}

void reconfig_close(struct daemon *d)
{
    if (!d->reconfig)
        return;
    plan_done(&d->reconfig->interrupted);
    free(d->reconfig->open); /* their owners have already removed the entries */
    free(d->reconfig);
    d->reconfig = NULL;
}

void reconfig_reset_state(struct daemon *d)
{
    struct reconfig_state *all = d->reconfig;
    all->current = NULL;
    all->send = all->paused = false;
    all->unsure = true;
    all->lost_boot_us = clock_now().boot_us;
}

/* Marks the step's GPU as changing, since snapshots may show an intermediate state. */
static void set_current(struct daemon *d, struct reconfig *c)
{
    struct reconfig_state *all = d->reconfig;
    struct gpu_record *m = all->current ? gpus_find(d, all->gpu) : NULL;
    if (m)
        m->changing = false;
    all->current = c;
    if (!c)
        return;
    memcpy(all->gpu, apply_next(&c->apply)->gpu_uuid, sizeof all->gpu);
    if ((m = gpus_find(d, all->gpu)))
        m->changing = true;
}

static char *journal_text(const struct apply *a)
{
    auto_json json_t *j = apply_to_json(a);
    return json_dumps(j, JSON_COMPACT);
}

static void log_write_error(int r, const struct err *e)
{
    if (r < 0)
        log_line(LOG_ERROR, "cannot write the reconfiguration journal: %s", e->text);
}

static void write_journal(struct daemon *d, struct reconfig *c, enum journal_state state)
{
    struct err e = ERR_INIT;
    if (!commit_begin_write(d))
        return; /* the transaction failed, so the state is reloaded */
    auto_free char *text = journal_text(&c->apply);
    const char *note = c->apply.stuck[0] ? c->apply.stuck : c->apply.failure;
    log_write_error(store_set_step(d->store, c->plan_id, 0, state, text, note, &e), &e);
}

/* ---- open reconfigurations ---- */

static void add_open(struct daemon *d, struct reconfig *c)
{
    struct reconfig_state *all = d->reconfig;
    c->open = true;
    ARRAY_ROOM(all->open, all->alloc, all->count + 1);
    all->open[all->count++] = c;
}

void reconfig_forget(struct daemon *d, struct reconfig *c)
{
    struct reconfig_state *all = d->reconfig;
    c->open = false;
    if (all->current == c)
        set_current(d, NULL);
    for (size_t i = 0; i < all->count; i++)
        if (all->open[i] == c) {
            memmove(&all->open[i], &all->open[i + 1],
                    (all->count - i - 1) * sizeof(struct reconfig *));
            all->count--;
            return;
        }
}

struct reconfig *reconfig_next(const struct daemon *d, size_t *i)
{
    return *i < d->reconfig->count ? d->reconfig->open[(*i)++] : NULL;
}

const struct metrics_steps *reconfig_step_metrics(const struct daemon *d)
{
    return &d->reconfig->counted;
}

bool reconfig_outcome_unknown(const struct daemon *d)
{
    return d->reconfig->unsure;
}

void reconfig_pause(struct daemon *d, bool pause)
{
    d->reconfig->paused = pause;
}

/* If a GPU cannot be reset, enabling MIG is deferred to the next boot, but disabling it is not. */
static bool turns_off(const struct plan *p)
{
    for (size_t i = 0; i < p->count; i++)
        if (p->steps[i].kind == STEP_MIG_OFF)
            return true;
    return false;
}

void reconfig_begin_job(struct daemon *d, struct reconfig *c, const struct plan *p, uint64_t job_id,
                        uint32_t attempt, reconfig_finished_fn *over)
{
    struct err e = ERR_INIT;
    *c = (struct reconfig){ .job_id = job_id, .over = over };
    apply_init(&c->apply, p);
    c->apply.resets = turns_off(p) ? APPLY_RESET_REQUIRED : APPLY_RESET_OR_DEFER;
    add_open(d, c);
    auto_free char *text = journal_text(&c->apply);
    const char *steps[] = { text };
    log_write_error(
        store_add_plan(d->store, job_id, attempt, "", steps, 1, clock_now(), &c->plan_id, &e), &e);
}

/* Takes ownership of `a` if it returns true. */
static bool begin(struct daemon *d, struct reconfig *c, const struct apply *a, const char *who,
                  reconfig_finished_fn *over)
{
    struct err e = ERR_INIT;
    struct reconfig new = { .apply = *a, .over = over };
    if (!commit_begin_write(d))
        return false;
    auto_free char *text = journal_text(&new.apply);
    const char *steps[] = { text };
    int r = store_add_plan(d->store, 0, 0, who, steps, 1, clock_now(), &new.plan_id, &e);
    log_write_error(r, &e);
    if (r < 0)
        return false;
    *c = new;
    add_open(d, c);
    return true;
}

bool reconfig_adopt(struct daemon *d, struct reconfig *c, const struct apply *a, const char *who,
                    reconfig_finished_fn *over)
{
    bool begun = begin(d, c, a, who, over);
    d->reconfig->unsure = d->reconfig->unsure || begun;
    return begun;
}

bool reconfig_begin_for(struct daemon *d, struct reconfig *c, const struct plan *p, const char *who,
                        reconfig_finished_fn *over)
{
    struct apply a;
    apply_init(&a, p);
    a.resets = APPLY_RESET_OR_DEFER;
    bool begun = begin(d, c, &a, who, over);
    if (!begun)
        apply_done(&a);
    return begun;
}

bool reconfig_needs_exclusive_access(const struct daemon *d)
{
    const struct reconfig *c;
    for (size_t i = 0; (c = reconfig_next(d, &i));)
        if (apply_will_need_release(&c->apply))
            return true;
    return false;
}

bool reconfig_for_job_on_gpu(const struct daemon *d, const char *gpu_uuid)
{
    const struct reconfig *c;
    for (size_t i = 0; (c = reconfig_next(d, &i));)
        if (c->job_id && apply_touches(&c->apply, gpu_uuid))
            return true;
    return false;
}

struct find_plan {
    struct reconfig *cut;
    reconfig_match_fn *mine;
    void *arg;
    bool found;
    int code;
    struct err *e;
};

static int find_plan(const struct journal_row *row, void *arg)
{
    struct find_plan *f = arg;
    auto_json json_t *json = NULL;
    if (!f->mine(row, f->arg))
        return 0;
    f->code = json_parse(row->step, strlen(row->step), "the journal", &json, f->e);
    if (f->code == 0)
        f->code = apply_from_json(json, &f->cut->apply, f->e);
    f->found = f->code == 0;
    f->cut->plan_id = row->plan_id;
    return 1; /* each owner has one at a time */
}

int reconfig_resume(struct daemon *d, struct reconfig *c, reconfig_match_fn *mine, void *arg,
                    reconfig_finished_fn *over, struct err *e)
{
    struct find_plan f = { .cut = c, .mine = mine, .arg = arg, .e = e };
    int r = store_each_open_step(d->store, find_plan, &f, e);
    if (r < 0 || f.code < 0)
        return r < 0 ? r : f.code;
    if (!f.found)
        return 0;
    c->over = over;
    add_open(d, c);
    d->reconfig->unsure = true;
    return 1;
}

static void close_plan(struct daemon *d, struct reconfig *c)
{
    struct err e = ERR_INIT;
    reconfig_forget(d, c);
    if (commit_begin_write(d))
        log_write_error(store_close_plan(d->store, c->plan_id, clock_now(), &e), &e);
}

void reconfig_fill_placement(const struct daemon *d, const struct reconfig *c, struct placement *p)
{
    for (size_t i = 0; i < p->count; i++) {
        struct placement_item *item = &p->items[i];
        for (size_t k = 0; item->kind == ALLOCATION_SLICE && k < c->apply.plan.count; k++) {
            const struct mig_step *s = &c->apply.plan.steps[k];
            if (s->kind != STEP_CI_CREATE || strcmp(s->gpu_uuid, item->gpu_uuid) != 0 ||
                s->start != item->start || s->profile_id != item->profile_id)
                continue;
            item->gi = s->gi;
            item->ci = s->ci;
            memcpy(item->uuid, s->uuid, sizeof item->uuid);
            item->generation = gpus_slice_generation(d, s->gpu_uuid, s->gi, s->ci);
        }
    }
}

/* What the GPUs of a plan that could not be rolled back have is unknown until the next snapshot. */
static void quarantine_gpus(struct daemon *d, const struct apply *a)
{
    bool was_abandoned = a->rollback_at < a->rollback.count || !a->code; /* by fail_as_unknown */
    enum quarantine_cause cause = was_abandoned ? QUARANTINE_UNKNOWN_STEP : QUARANTINE_ROLLBACK;
    for (size_t i = 0; i < a->plan.count; i++)
        gpus_quarantine_for_fault(d, a->plan.steps[i].gpu_uuid, cause, a->stuck);
}

/* Records the outcome for its GPUs, so that the next plan takes it into account. */
static void record_outcome(struct daemon *d, const struct apply *a)
{
    if (a->state == APPLY_STUCK)
        quarantine_gpus(d, a);
    else if (a->state == APPLY_DONE)
        blockers_on_plan_done(d, &a->plan);
}

void reconfig_record_failure(struct daemon *d, const struct apply *a)
{
    if (a->reset_failed && a->code == -ENOTSUP)
        gpus_block_mig_mode_change(d, a->plan.steps[a->at].gpu_uuid); /* it would fail again */
    else if (a->code && a->code != -ECANCELED)
        blockers_on_plan_failed(d, a);
}

/* Also records a failure, so that the requeued job can be placed on another GPU. */
static void record_job_outcome(struct daemon *d, const struct apply *a)
{
    if (a->state == APPLY_DONE && a->deferred.count)
        return; /* that GPU needs a reboot first */
    record_outcome(d, a);
    if (a->state != APPLY_DONE)
        reconfig_record_failure(d, a);
}

static void save_interrupted(struct daemon *d)
{
    struct err e = ERR_INIT;
    auto_json json_t *json = plan_to_json(&d->reconfig->interrupted);
    auto_free char *text = json_dumps(json, JSON_COMPACT);
    if (text && commit_begin_write(d))
        log_write_error(store_set_meta(d->store, META_INTERRUPTED, text, &e), &e);
}

static void remember_interrupted(struct daemon *d, const struct apply *a)
{
    size_t before = d->reconfig->interrupted.count;
    for (size_t i = 0; i < a->plan.count; i++) {
        const struct mig_step *s = &a->plan.steps[i];
        bool begun = i <= a->at && (s->kind == STEP_GI_CREATE || s->kind == STEP_CI_CREATE);
        if (begun || s->kind == STEP_GI_DESTROY)
            plan_add_step(&d->reconfig->interrupted, s);
    }
    if (d->reconfig->interrupted.count != before)
        save_interrupted(d);
}

static void finish_if_done(struct daemon *d, struct reconfig *c)
{
    if (apply_next(&c->apply))
        return;
    if (c->apply.state == APPLY_STUCK && c != &d->reconfig->cleanup) /* a cleanup is not retried */
        remember_interrupted(d, &c->apply);
    if (c->job_id)
        record_job_outcome(d, &c->apply);
    else
        record_outcome(d, &c->apply);
    close_plan(d, c);
    if (!c->job_id || c->apply.state != APPLY_DONE || c->apply.deferred.count)
        gpus_changed(d);
    driver_workers_refresh(gpus_driver_workers(d));
    c->over(d, c);
}

bool reconfig_affects_gpu(const struct daemon *d, const char *gpu_uuid)
{
    const struct reconfig *c;
    for (size_t i = 0; (c = reconfig_next(d, &i));)
        if (!gpu_uuid || apply_touches(&c->apply, gpu_uuid))
            return true;
    return false;
}

void reconfig_predict_gpu(const struct daemon *d, struct gpu *c)
{
    const struct reconfig *cut;
    for (size_t i = 0; (cut = reconfig_next(d, &i));) {
        const struct apply *a = &cut->apply;
        bool going = a->state == APPLY_RUNNING;
        const struct plan *p = going ? &a->plan : &a->rollback;
        for (size_t k = going ? a->at : a->rollback_at; k < p->count; k++)
            if (strcmp(p->steps[k].gpu_uuid, c->uuid) == 0)
                gpu_predict_step(c, &p->steps[k]);
    }
}

void reconfig_unlock(struct daemon *d)
{
    for (size_t i = 0; i < gpus_cached_inventory(d)->gpu_count; i++) {
        const struct inventory_gpu *c = &gpus_cached_inventory(d)->gpus[i];
        struct gpu_record *m = gpus_find(d, c->gpu.uuid);
        if (m && m->row.pool != POOL_QUEUE && m->lock.fd >= 0 && inventory_gpu_unneeded(c) &&
            !reconfig_affects_gpu(d, m->row.uuid))
            gpu_lock_done(&m->lock);
    }
}

static struct reconfig *oldest_runnable(const struct daemon *d)
{
    struct reconfig *oldest = NULL;
    struct reconfig *c;
    for (size_t i = 0; (c = reconfig_next(d, &i));)
        if (!c->apply.in_progress && apply_next(&c->apply) &&
            (!oldest || c->plan_id < oldest->plan_id))
            oldest = c;
    return oldest;
}

/*
 * A step on an unresponsive GPU would only time out and cost us the `act` worker. If it did complete,
 * it would be recorded against a snapshot without the GPU's other slices. A GPU that has hung since
 * divvyd started is not `silent`, because the workers know only its index.
 */
static bool fail_if_unresponsive(struct daemon *d, struct reconfig *c)
{
    const struct gpu_record *m = gpus_find(d, apply_next(&c->apply)->gpu_uuid);
    if (!m || (!m->silent && m->last.health != GPU_UNRESPONSIVE))
        return false;
    apply_begin(&c->apply);
    apply_result(&c->apply, -ENODEV, NULL, "the GPU does not respond to the driver");
    write_journal(d, c, JOURNAL_FAILED);
    finish_if_done(d, c);
    return true;
}

/* Rolls back a cancelled plan. That of a job completes if later plans may need it. */
static void undo_cancelled(const struct daemon *d, struct reconfig *c)
{
    if (c->cancelled && !(c->job_id && reconfig_has_dependents(d, c)))
        apply_cancel(&c->apply, c->job_id ? "the job was cancelled" : "the change was cancelled");
}

/* Ends a plan before its first step if it is no longer needed or possible. No GPU is blocked. */
static bool drop_if_obsolete(struct daemon *d, struct reconfig *c)
{
    undo_cancelled(d, c);
    if (reconfig_is_outdated(d, c))
        apply_cancel(&c->apply, "the GPU's layout is not as planned, so nothing was changed");
    if (apply_next(&c->apply))
        return false;
    write_journal(d, c, JOURNAL_PLANNED);
    finish_if_done(d, c);
    return true;
}

void reconfig_prepare(struct daemon *d)
{
    struct reconfig_state *all = d->reconfig;
    if (all->current || all->unsure || all->paused)
        return;
    struct reconfig *c = oldest_runnable(d);
    if (!c || drop_if_obsolete(d, c) ||
        (apply_needs_release(apply_next(&c->apply)) && !mode_services_all_stopped(d)))
        return;
    if (!commit_begin_write(d) || fail_if_unresponsive(d, c))
        return;
    apply_begin(&c->apply);
    write_journal(d, c, JOURNAL_SENT);
    set_current(d, c);
    all->send = true;
    all->release_asked = all->released = false;
}

bool reconfig_prepared(const struct daemon *d)
{
    return d->reconfig->send;
}

void reconfig_send(struct daemon *d)
{
    struct reconfig_state *all = d->reconfig;
    struct err e = ERR_INIT;
    if (!all->send || !all->current)
        return;
    if (!driver_workers_can_step(
            gpus_driver_workers(d))) { /* `watch` may use the driver again in the meantime */
        all->release_asked = all->released = false;
        return;
    }
    const struct mig_step *s = apply_next(&all->current->apply);
    if (apply_needs_release(s) && !all->released) {
        if (!all->release_asked) {
            all->release_asked = true;
            driver_workers_release(gpus_driver_workers(d));
        }
        return; /* reconfig_on_driver_released comes next */
    }
    KILLPOINT(STEP_SEND);
    int r = driver_workers_step(gpus_driver_workers(d), s, &e);
    KILLPOINT(STEP_SENT);
    if (r == 0)
        all->send = false;
    else if (r != -EPIPE && r != -EBUSY)
        reconfig_on_step_result(d, r, NULL, &e);
}

void reconfig_on_driver_released(struct daemon *d)
{
    d->reconfig->released = true;
    reconfig_send(d);
}

/* After a release, `watch` stays idle until the next snapshot request. */
static void take_back_release(struct daemon *d)
{
    struct reconfig_state *all = d->reconfig;
    if (all->release_asked)
        driver_workers_refresh(gpus_driver_workers(d));
    all->release_asked = all->released = false;
}

void reconfig_on_step_result(struct daemon *d, int code, const struct mig_step *done,
                             const struct err *why)
{
    struct reconfig_state *all = d->reconfig;
    struct reconfig *c = all->current;
    KILLPOINT(STEP_RESULT);
    set_current(d, NULL);
    all->send = false;
    take_back_release(d);
    if (!c || code == -ETIMEDOUT) {
        all->unsure = true;
        all->lost_boot_us = clock_now().boot_us;
        driver_workers_refresh(gpus_driver_workers(d));
        return;
    }
    const struct mig_step *step = apply_next(&c->apply);
    if (step)
        (code == 0 ? all->counted.done : all->counted.failed)[step->kind]++;
    apply_result(&c->apply, code, done, why->text);
    if (code == 0)
        gpus_step_done(d, done, c->job_id);
    undo_cancelled(d, c);
    write_journal(d, c, code == 0 ? JOURNAL_DONE : JOURNAL_FAILED);
    finish_if_done(d, c);
}

/* The outcome of a step on an unresponsive GPU cannot be determined. */
static void fail_as_unknown(struct daemon *d, struct reconfig *c, const struct err *why)
{
    struct apply *a = &c->apply;
    a->state = APPLY_STUCK;
    a->in_progress = false;
    (void)snprintf(a->stuck, sizeof a->stuck, "%s", why->text); /* may truncate */
    finish_if_done(d, c);
}

static void recover_one(struct daemon *d, struct reconfig *c, const struct snapshot *s)
{
    struct err e = ERR_INIT;
    struct apply *a = &c->apply;
    const struct mig_step *step = apply_next(a);
    struct mig_step done;
    struct gpu *gpu = step ? snapshot_gpu(s, step->gpu_uuid) : NULL;
    bool happened = gpu && a->in_progress && apply_step_happened(step, gpu, &done) == 1;
    c->guessed = c->guessed || (happened && step->kind == STEP_RESET);
    int r = apply_recover(a, s, &e);
    if (r == -ENODEV) {
        fail_as_unknown(d, c, &e);
        return;
    }
    if (r < 0)
        log_line(LOG_WARN, "job %" PRIu64 ": after an interruption: %s", c->job_id, e.text);
    if (happened) {
        d->reconfig->counted.done[done.kind]++;
        gpus_step_done(d, &done, c->job_id);
    }
    undo_cancelled(d, c);
    write_journal(d, c, happened ? JOURNAL_DONE : JOURNAL_PLANNED);
    finish_if_done(d, c);
    KILLPOINT(CUT_RECOVERED);
}

/* The outcome is known soon if a worker of an earlier divvyd is still executing the step. */
static bool awaits_switch(const struct daemon *d)
{
    for (size_t i = 0; i < gpus_count(d); i++)
        if (gpus_at(d, i)->switching && reconfig_affects_gpu(d, gpus_at(d, i)->row.uuid))
            return true;
    return false;
}

void reconfig_recover(struct daemon *d)
{
    struct snapshot s = { .taken = gpus_snapshot_time(d) };
    struct reconfig_state *all = d->reconfig;
    if (!all->unsure || gpus_snapshot_time(d).boot_us <= all->lost_boot_us)
        return;
    if (awaits_switch(d) || !commit_begin_write(d))
        return;
    all->unsure = false;
    for (size_t i = 0; i < gpus_count(d); i++)
        if (gpus_at(d, i)->seen)
            gpu_copy(&gpus_at(d, i)->last, snapshot_add_gpu(&s));
    for (size_t i = all->count; i > 0; i--) /* finished entries leave the list */
        if (i <= all->count && all->open[i - 1] != all->current)
            recover_one(d, all->open[i - 1], &s);
    snapshot_done(&s);
}

/* A completed slice is recorded as Divvy's own; an empty GPU instance is added to `cleanup`. */
static void examine_interrupted(struct daemon *d, const struct gpu *gpu, const struct mig_step *s,
                                struct plan *cleanup)
{
    struct mig_step step = *s;
    if (s->kind == STEP_CI_CREATE) {
        if (apply_step_happened(s, gpu, &step) != 1)
            return;
        gpus_step_done(d, &step, 0);
        const struct slice *made = gpu_slice(gpu, step.gi, step.ci);
        if (made) /* an earlier snapshot may have taken it for another program's */
            gpus_claim_slice(d, gpus_find(d, gpu->uuid), made, 0);
        return;
    }
    for (size_t i = 0; i < gpu->slice_count; i++) {
        const struct slice *left = &gpu->slices[i];
        if (left->ci != NOT_AN_INSTANCE || left->start != s->start ||
            left->profile_id != s->profile_id)
            continue;
        step.kind = STEP_GI_DESTROY;
        step.gi = left->gi;
        plan_add_step(cleanup, &step);
    }
}

void reconfig_clean_up(struct daemon *d)
{
    struct reconfig_state *all = d->reconfig;
    AUTO(plan) struct plan cleanup = {};
    size_t kept = 0;
    if (all->unsure || all->paused || all->cleanup.open)
        return;
    for (size_t i = 0; i < all->interrupted.count; i++) {
        struct err e = ERR_INIT;
        const struct mig_step *s = &all->interrupted.steps[i];
        struct gpu_record *m = gpus_find(d, s->gpu_uuid);
        if (!m || !gpus_is_working(m) || reconfig_affects_gpu(d, s->gpu_uuid))
            all->interrupted.steps[kept++] = *s;
        else if (gpus_lock_for_change(d, m, &e) >= 0) /* else another program manages it now */
            examine_interrupted(d, &m->last, s, &cleanup);
    }
    if (kept < all->interrupted.count) {
        all->interrupted.count = kept;
        save_interrupted(d);
    }
    if (cleanup.count &&
        reconfig_begin_for(d, &all->cleanup, &cleanup, JOURNAL_OWNER_CLEANUP, end_cleanup))
        gpus_changed(d);
}

void reconfig_cancel(struct daemon *d, struct reconfig *c)
{
    c->cancelled = true;
    if (c->apply.in_progress)
        return; /* wait for the step's result first */
    undo_cancelled(d, c);
    write_journal(d, c, JOURNAL_PLANNED);
    finish_if_done(d, c);
}
