#include "host/apply/apply.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "host/apply/mig_journal.h"
#include "base/killpoint.h"
#include "base/text.h"
#include "base/parse/json_fields.h"

static const char *const state_names[] = { "going", "going back", "done", "rolled back", "stuck" };

const char *apply_state_name(enum apply_state s)
{
    return state_names[s];
}

void apply_init(struct apply *a, const struct plan *p)
{
    memset(a, 0, sizeof *a);
    plan_copy(p, &a->plan);
    a->state = p->count ? APPLY_RUNNING : APPLY_DONE;
}

void apply_done(struct apply *a)
{
    plan_done(&a->plan);
    plan_done(&a->rollback);
    plan_done(&a->deferred);
}

/* The current step of the plan or the rollback; NULL when finished. */
static struct mig_step *current_step(struct apply *a)
{
    if (a->state == APPLY_RUNNING)
        return &a->plan.steps[a->at];
    if (a->state == APPLY_ROLLING_BACK)
        return &a->rollback.steps[a->rollback_at];
    return NULL;
}

const struct mig_step *apply_next(const struct apply *a)
{
    if (a->state != APPLY_RUNNING && a->state != APPLY_ROLLING_BACK)
        return NULL;
    return a->reset_next ? &a->reset : current_step((struct apply *)a);
}

void apply_begin(struct apply *a)
{
    a->in_progress = true;
}

bool apply_needs_release(const struct mig_step *s)
{
    return mig_step_may_reset(s) || (s->kind == STEP_VGPU && s->vgpu.operation == VGPU_SET_VFS);
}

bool apply_will_need_release(const struct apply *a)
{
    const struct plan *list = a->state == APPLY_RUNNING ? &a->plan : &a->rollback;
    const struct mig_step *next = apply_next(a);
    bool needs = next && apply_needs_release(next);
    for (size_t i = a->state == APPLY_RUNNING ? a->at : a->rollback_at; next && i < list->count;
         i++)
        needs = needs || apply_needs_release(&list->steps[i]);
    return needs;
}

bool apply_touches(const struct apply *a, const char *gpu_uuid)
{
    const struct plan *list = a->state == APPLY_RUNNING ? &a->plan : &a->rollback;
    size_t from = a->state == APPLY_RUNNING ? a->at : a->rollback_at;
    if (!apply_next(a))
        return false;
    for (size_t i = from; i < list->count; i++)
        if (strcmp(list->steps[i].gpu_uuid, gpu_uuid) == 0)
            return true;
    return false;
}

static void finish_rollback_if_done(struct apply *a)
{
    if (a->rollback_at == a->rollback.count)
        a->state = a->stuck[0] ? APPLY_STUCK : APPLY_ROLLED_BACK;
}

static bool was_deferred(const struct apply *a, const struct mig_step *s)
{
    for (size_t i = 0; i < a->deferred.count; i++)
        if (a->deferred.steps[i].kind == s->kind &&
            strcmp(a->deferred.steps[i].gpu_uuid, s->gpu_uuid) == 0)
            return true;
    return false;
}

/* Starts a rollback of the first `count` steps, in reverse order. */
static void start_rollback(struct apply *a, size_t count)
{
    for (size_t i = count; i > 0; i--) {
        const struct mig_step *s = &a->plan.steps[i - 1];
        struct mig_step reverse[MIG_STEP_REVERSE_MAX];
        bool stored =
            (a->reset_next && i - 1 == a->at) || (mig_step_changes_mode(s) && was_deferred(a, s));
        size_t n = mig_step_reverse(s, stored, reverse);
        for (size_t k = 0; k < n; k++)
            plan_add_step(&a->rollback, &reverse[k]);
    }
    a->state = APPLY_ROLLING_BACK;
    a->reset_next = false;
    finish_rollback_if_done(a);
}

static void fail(struct apply *a, int code, const char *text)
{
    AUTO(text) struct text what = TEXT_INIT;
    const struct mig_step *s = apply_next(a);
    /* Also undo the failed step if its mode is already pending, or if it may have taken effect. */
    bool this_one = a->reset_next || code == -EIO;
    mig_step_add_text(&what, s);
    a->code = code;
    a->reset_failed = a->reset_next;
    if (text && text[0])
        (void)snprintf(a->failure, sizeof a->failure, "%.*s", ERR_TEXT_MAX - 1, text);
    else
        (void)snprintf(a->failure, sizeof a->failure, "cannot %s: %s", what.buf, strerror(-code));
    start_rollback(a, a->at + this_one);
}

/*
 * A rollback step failed. Drop the remaining ones for that GPU and continue with other GPUs. If MIG
 * stays on for lack of a reset, "off" must not stay pending: the GPU would take no job until then.
 */
static void record_rollback_failure(struct apply *a, int code, const char *text)
{
    AUTO(text) struct text all = TEXT_INIT;
    struct mig_step failed = a->rollback.steps[a->rollback_at];
    size_t keep = a->rollback_at;
    if (a->stuck[0])
        text_addf(&all, "%s; ", a->stuck);
    text_addf(&all, "gpu%u " APPLY_TEXT_NOT_RESTORED ": ", failed.ordinal);
    if (text && text[0]) {
        text_add(&all, text);
    } else {
        text_add(&all, "cannot ");
        mig_step_add_text(&all, &failed);
        text_addf(&all, ": %s", strerror(-code));
    }
    (void)snprintf(a->stuck, sizeof a->stuck, "%s", all.buf);
    if (a->reset_next && failed.kind == STEP_MIG_OFF) {
        a->rollback.steps[keep].kind = STEP_MIG_STORE;
        a->rollback.steps[keep++].was_pending = true;
    }
    for (size_t i = a->rollback_at + 1; i < a->rollback.count; i++)
        if (strcmp(a->rollback.steps[i].gpu_uuid, failed.gpu_uuid) != 0)
            a->rollback.steps[keep++] = a->rollback.steps[i];
    a->rollback.count = keep;
    a->reset_next = false;
    finish_rollback_if_done(a);
}

static void step_done(struct apply *a, const struct mig_step *done)
{
    struct mig_step *s = current_step(a);
    if (done && !a->reset_next)
        *s = *done;
    a->reset_next = false;
    if (a->state == APPLY_RUNNING) {
        if (++a->at == a->plan.count)
            a->state = APPLY_DONE;
        return;
    }
    a->rollback_at++;
    finish_rollback_if_done(a);
}

static bool destroys(const struct mig_step *s)
{
    return s->kind == STEP_GI_DESTROY || s->kind == STEP_CI_DESTROY;
}

/* The instance was already destroyed, by a GPU reset or another program. */
static bool gone_already(const struct mig_step *s, int code)
{
    return destroys(s) && code == -ENOENT;
}

/*
 * Returns true if a failed rollback step can be ignored: its result already holds, or it no longer
 * applies because a reset disabled MIG or the VFs, or removed the GPU instance.
 */
static bool undone_already(const struct apply *a, const struct mig_step *s, int code)
{
    if (a->state != APPLY_ROLLING_BACK)
        return false;
    if (destroys(s))
        return code == -ESTALE;
    if (s->kind == STEP_VGPU)
        return code == -ENXIO;
    if (s->kind == STEP_CI_CREATE && (code == -ENOENT || code == -ESTALE))
        return true;
    return (s->kind == STEP_GI_CREATE || s->kind == STEP_CI_CREATE) &&
           (code == -EEXIST || code == -ENXIO);
}

static void schedule_reset(struct apply *a, const struct mig_step *done)
{
    struct mig_step *s = current_step(a);
    if (done)
        *s = *done;
    a->reset = *s;
    a->reset.kind = STEP_RESET;
    a->reset.was_pending = s->kind == STEP_MIG_ON; /* the mode that the reset will activate */
    a->reset_next = true;
}

/* Defers the current mode step, now pending, and all later steps on its GPU until a reboot. */
static void defer_gpu(struct apply *a, const struct mig_step *done, const char *text)
{
    struct mig_step *s = current_step(a);
    size_t keep = a->at + 1;
    if (done && !a->reset_next)
        *s = *done;
    plan_add_step(&a->deferred, s);
    for (size_t i = keep; i < a->plan.count; i++) {
        struct mig_step *later = &a->plan.steps[i];
        if (strcmp(later->gpu_uuid, s->gpu_uuid) == 0)
            plan_add_step(&a->deferred, later);
        else
            a->plan.steps[keep++] = *later;
    }
    a->plan.count = keep;
    (void)snprintf(a->reboot, sizeof a->reboot, "%s", text ? text : "");
    a->reset_next = false;
    if (++a->at == a->plan.count)
        a->state = APPLY_DONE;
}

static bool should_defer(const struct apply *a, const struct mig_step *s, int code)
{
    if (a->state != APPLY_RUNNING)
        return false;
    return (a->resets == APPLY_RESET_NEVER && code == -EAGAIN && mig_step_changes_mode(s)) ||
           (a->resets == APPLY_RESET_OR_DEFER && code == -ENOTSUP && s->kind == STEP_RESET &&
            a->reset_next);
}

void apply_result(struct apply *a, int code, const struct mig_step *done, const char *text)
{
    const struct mig_step *s = apply_next(a);
    if (!s)
        return;
    a->in_progress = false;
    if (code >= 0)
        step_done(a, done);
    else if (gone_already(s, code) || undone_already(a, s, code))
        step_done(a, NULL);
    else if (should_defer(a, s, code))
        defer_gpu(a, done, text);
    else if (code == -EAGAIN && mig_step_changes_mode(s))
        schedule_reset(a, done);
    else if (a->state == APPLY_RUNNING)
        fail(a, code, text);
    else
        record_rollback_failure(a, code, text);
}

void apply_cancel(struct apply *a, const char *why)
{
    if (a->state != APPLY_RUNNING)
        return;
    a->code = -ECANCELED;
    (void)snprintf(a->failure, sizeof a->failure, "%s", why);
    start_rollback(a, a->at + a->reset_next);
}

int apply_run(struct apply *a, struct driver *d, struct journal *j, struct err *e)
{
    return apply_run_with(a, d, j, NULL, NULL, e);
}

int apply_run_with(struct apply *a, struct driver *d, struct journal *j, apply_before_fn before,
                   void *arg, struct err *e)
{
    const struct mig_step *s;
    int code = 0;
    while ((s = apply_next(a))) {
        struct err failed = ERR_INIT;
        struct mig_step done = *s;
        code = j ? journal_begin(j, s, e) : 0;
        if (code < 0)
            return code;
        apply_begin(a);
        bool ask = before && a->state == APPLY_RUNNING && !a->reset_next;
        int result = ask ? before(a, s, arg, &failed) : 0;
        KILLPOINT(APPLY_BEGUN);
        if (result >= 0)
            result = driver_step(d, s, &done, &failed);
        KILLPOINT(APPLY_DONE);
        code = j ? journal_result(j, result, &done, failed.text, e) : 0;
        if (code < 0)
            return code;
        KILLPOINT(APPLY_JOURNALED);
        apply_result(a, result, &done, failed.text);
    }
    if (a->state == APPLY_DONE)
        return 0;
    if (a->state == APPLY_ROLLED_BACK)
        return err_set(e, a->code, "%s; everything is as it was before", a->failure);
    return err_set(e, -ENOTRECOVERABLE, "%s; the rollback failed too: %s", a->failure, a->stuck);
}
