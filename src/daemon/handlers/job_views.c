/* Builds the views of live and ended jobs, and keeps the strings that they borrow. */
#include "daemon/handlers/internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "daemon/handlers/history_worker.h"
#include "daemon/attempts/attempts.h"
#include "daemon/attempts/gpu_faults.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/paused.h"
#include "daemon/jobs/auto_sizing.h"
#include "daemon/jobs/stop.h"
#include "daemon/bookings/bookings.h"
#include "daemon/pauses/pauses.h"
#include "daemon/store/recovery/damage.h"
#include "daemon/queue/queue.h"
#include "daemon/queue/overtime.h"
#include "daemon/sharing/borrowing.h"
#include "daemon/sharing/mps_jobs.h"
#include "daemon/sharing/sharing.h"
#include "daemon/sharing/shim_manager.h"
#include "core/gpu/shared_gpu_capacity.h"
#include "daemon/store/preemptions.h"
#include "core/messages/reason.h"

void handlers_free_scratch(struct daemon *d)
{
    struct handlers *a = d->handlers;
    job_spec_done(&a->spec);
    placement_done(&a->place);
    config_warnings_done(&a->config_warnings);
    while (a->word_count)
        free(a->words[--a->word_count]);
}

const char *handlers_scratch_copy(struct daemon *d, const char *word)
{
    struct handlers *a = d->handlers;
    ARRAY_ROOM(a->words, a->word_alloc, a->word_count + 1);
    return a->words[a->word_count++] = text_dup(word);
}

/* Fills in the job's start estimate and expected placement. */
static void show_expected(struct daemon *d, const struct sched_explanation *x, struct now now,
                          struct job_view *v)
{
    int64_t at = x->expected_boot_us;
    if (at && at != INT64_MAX)
        v->expected_start_wall_us = at > now.boot_us ? reason_timestamp(at, now) : now.wall_us;
    if (x->expected_placement) {
        AUTO(text) struct text place = TEXT_INIT;
        placement_add_text(&place, x->expected_placement);
        v->expected_placement = handlers_scratch_copy(d, place.buf);
    }
}

/* Until the driver has answered, the scheduler sees a server without GPUs. */
static void explain_missing_driver(const struct daemon *d, struct reason *why)
{
    struct err e = ERR_INIT;
    struct reason_clause *first = why->clauses;
    if (gpus_have_snapshot(d) || !why->count || first->code != REASON_NO_GPU)
        return;
    (void)gpus_no_snapshot_error(d, &e); /* only its text is needed */
    text_fit(first->text, sizeof first->text, e.text);
}

void handlers_explain(struct daemon *d, const struct job *j, struct now now,
                      struct sched_explanation *ret)
{
    if (sched_estimate_starts(d->sched, gpus_cached_inventory(d), now))
        start_estimates_record(d, now);
    sched_explain(d->sched, gpus_cached_inventory(d), j->id, now, ret);
    explain_missing_driver(d, &ret->reason);
    recall_delay_start(d, ret);
    bookings_explain(d, &j->facts, now, ret);
}

/* Returns false if only the job's stored reason is available. */
static bool find_why(struct daemon *d, const struct job *j, struct now now, struct job_view *v)
{
    struct reason *why = &d->handlers->why;
    if (eligibility_reason(j, why))
        return true;
    if (j->reason && j->reason[0] && !gpus_have_snapshot(d))
        return false;
    struct sched_explanation x; /* large, and the build clears it here */
    handlers_explain(d, j, now, &x);
    if (eligibility_misses_deadline(j, &x, now, why))
        return true;
    show_expected(d, &x, now, v);
    *why = x.reason;
    return true;
}

static void show_why(struct daemon *d, const struct job *j, struct job_view *v)
{
    AUTO(text) struct text t = TEXT_INIT;
    struct now now = clock_now();
    if (!find_why(d, j, now, v))
        return;
    v->why = &d->handlers->why;
    struct reason_clause *first = d->handlers->why.clauses;
    if (v->why->count && first->code == REASON_HELD && v->reason) /* retry delay after a failure */
        text_fit(first->text, sizeof first->text, v->reason);
    jobs_name_array_tasks(d, &d->handlers->why);
    format_reason(&t, v->why, now);
    v->reason = t.len ? handlers_scratch_copy(d, t.buf) : NULL;
}

static int64_t start_wall(const struct attempt *a)
{
    return a ? a->started_wall_us : 0;
}

static const char *stored_reason(const struct job *j)
{
    return j->reason && j->reason[0] ? j->reason : NULL;
}

void handlers_show_preempted(struct daemon *d, uint64_t id, struct job_view *v)
{
    struct preempted_row row = {};
    if (!v->attempt || store_read_preempted(d->store, id, 0, &row, NULL) < 0 || !row.times)
        return;
    v->preempted = (struct job_preempted){ .times = row.times,
                                           .wall_us = row.wall_us,
                                           .by = row.by,
                                           .user = handlers_scratch_copy(d, row.user) };
}

/* For a job with a GPU share: the enforcement mode and its current memory use. */
static void show_sharing(const struct daemon *d, const struct job *j, struct job_view *v)
{
    const struct inventory_gpu *c = gpus_shared_by(d, &j->attempt->place);
    for (size_t i = 0; c && i < c->share_count; i++)
        if (c->shares[i].holder.kind == HOLDER_JOB && c->shares[i].holder.job_id == j->id) {
            v->sharing = sharing_job_text(c, j->id);
            v->share_used_bytes = c->shares[i].used_bytes;
            v->share_load = samples_of_share(j, c->gpu.uuid);
            v->share_borrowed_bytes = c->shares[i].borrowed_bytes;
            v->share_ceiling_bytes = c->shares[i].ceiling_bytes;
        }
}

/* Finds the most urgent warning. Only a recall takes precedence over a fault. */
static bool find_warning(const struct job *j, bool has_fault, struct now now, struct reason *why)
{
    if (has_fault)
        return recall_reason(j, why);
    if (sharing_warning(j, now, why) || recall_reason(j, why))
        return true;
    return overtime_warning(j, now, why) || idle_warning(j, now, why);
}

/* For a job that exceeds its share, is idle, must return borrowed memory, or waits for it. */
static void show_warning(struct daemon *d, const struct job *j, bool has_fault, struct job_view *v)
{
    AUTO(text) struct text t = TEXT_INIT;
    struct reason *why = &d->handlers->why;
    struct now now = clock_now();
    if (!find_warning(j, has_fault, now, why))
        return;
    v->why = why;
    jobs_name_array_tasks(d, why);
    v->expected_start_wall_us = why->clauses[0].from_wall_us;
    format_reason(&t, why, now);
    v->reason = handlers_scratch_copy(d, t.buf);
}

static void add_wait_for_gpu(struct daemon *d, const struct job *j, struct job_view *v)
{
    struct now now = clock_now();
    struct sched_explanation x;
    handlers_explain(d, j, now, &x);
    show_expected(d, &x, now, v);
    if (v->expected_start_wall_us)
        REASON_ADD(&d->handlers->why, REASON_PAUSE_CONTINUES,
                   .from_wall_us = v->expected_start_wall_us);
    else
        reason_join(&d->handlers->why, REASON_ALSO, &x.reason);
}

static void show_pause(struct daemon *d, const struct job *j, struct job_view *v)
{
    AUTO(text) struct text t = TEXT_INIT;
    struct reason *why = &d->handlers->why;
    if (!pauses_reason(j, why))
        return;
    if (job_is_released(j)) {
        v->needs_mem_bytes = j->attempt->pause->ram_bytes;
        v->needs_cpu_milli = 0;
    }
    if (job_is_released(j) && !j->paused_by_owner)
        add_wait_for_gpu(d, j, v);
    v->why = why;
    jobs_name_array_tasks(d, why);
    format_reason(&t, why, clock_now());
    v->reason = handlers_scratch_copy(d, t.buf);
}

static void show_suggestion(struct daemon *d, struct job_view *v)
{
    auto_free char *options = auto_sizing_suggestion(d, v);
    v->suggested_request = options ? handlers_scratch_copy(d, options) : NULL;
}

void handlers_view_live(struct daemon *d, const struct job *j, bool explain, struct job_view *v)
{
    const struct attempt *a = j->attempt;
    *v = (struct job_view){ .facts = j->facts,
                            .reason = stored_reason(j),
                            .attempt = j->attempts,
                            .runs_again = job_expects_rerun(j),
                            .paused = job_is_paused(j),
                            .tasks = request_tasks(&j->request),
                            .start_wall_us = start_wall(a),
                            .enforced = -1 };
    v->mem_bytes = v->cpu_milli = 0; /* add_spec fills in the requested amounts */
    node_count_job(d, j->id, &v->facts);
    if (j->waits)
        v->array_max = j->waits->array.running_max;
    if (a) {
        v->place = a->place;
        v->gpu_model = submit_placement_gpu_type(d, &a->place);
        v->exit = a->exit;
        v->enforced = a->isolation[0] ? a->enforced : -1;
        v->isolation = a->isolation[0] ? a->isolation : NULL;
        /* If isolation is off on this host, divvyd knows the cause better than the supervisor. */
        bool untried = a->isolation_why && d->isolation == ISOLATION_NONE;
        v->isolation_why = untried ? d->isolation_why : a->isolation_why;
        show_sharing(d, j, v);
        v->mem_bytes = a->mem_bytes;
        v->soft_mem = a->soft_mem;
        v->cpu_milli = a->cpu_milli;
        v->cpu_weight_milli = a->cpu_weight_milli;
        v->pids = a->pids;
        v->cpus = a->cpus;
    }
    job_why(j, &d->handlers->why);
    v->why = d->handlers->why.count ? &d->handlers->why : NULL;
    auto_free char *mps = mps_job_status_text(j);
    if (mps)
        v->reason = handlers_scratch_copy(d, mps);
    auto_free char *bypass = shim_bypass_text(j);
    if (bypass)
        v->reason = handlers_scratch_copy(d, bypass);
    auto_free char *fault = faults_warning(j);
    show_warning(d, j, fault != NULL, v);
    if (v->paused)
        show_pause(d, j, v);
    if (fault)
        v->reason = handlers_scratch_copy(d, fault);
    if (v->why)
        jobs_name_array_tasks(d, &d->handlers->why);
    if (j->state == JOB_PENDING && explain)
        show_why(d, j, v);
    handlers_show_preempted(d, j->id, v);
    show_suggestion(d, v);
}

struct find_row {
    struct daemon *daemon;
    struct job_view *view;
    bool found;
};

/* The row's strings are valid only during the callback, so the view gets scratch copies. */
static int take_row(const struct job_row *row, void *arg)
{
    struct find_row *f = arg;
    struct daemon *d = f->daemon;
    struct job_view *v = f->view;
    job_view_from_row(row, &d->handlers->why, v);
    v->user = handlers_scratch_copy(d, row->user);
    v->account = handlers_scratch_copy(d, row->account);
    v->qos = handlers_scratch_copy(d, row->qos);
    v->name = handlers_scratch_copy(d, row->name);
    v->reason = row->reason[0] ? handlers_scratch_copy(d, row->reason) : NULL;
    placement_done(&d->handlers->place);
    placement_copy(&row->last.place, &d->handlers->place);
    v->place = d->handlers->place;
    v->gpu_model = submit_placement_gpu_type(d, &d->handlers->place);
    f->found = true;
    handlers_show_preempted(d, row->id, v);
    v->rerun = store_rerun_of(d->store, &row->facts);
    show_suggestion(d, v);
    return 1;
}

static int fail_missing(struct daemon *d, uint64_t id, struct err *e)
{
    uint64_t last = 0;
    bool may_have_expired = store_last_job_id(d->store, &last, NULL) == 0 && id <= last;
    return err_set(e, -ENOENT, "there is no job %" PRIu64 "%s", id,
                   may_have_expired ? "; divvy history lists expired jobs, older ones with --from"
                                    : "");
}

int handlers_view_ended(struct daemon *d, uint64_t id, struct job_view *ret, struct err *e)
{
    struct find_row f = { .daemon = d, .view = ret };
    struct job_query q = { .id = id, .limit = 1 };
    int r = store_explain_damage(d->store, store_each_job(d->store, &q, take_row, &f, e), e);
    if (r >= 0 && !f.found)
        r = fail_missing(d, id, e);
    return r < 0 ? r : 0;
}
