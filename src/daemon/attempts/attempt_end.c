/* Closes an attempt whose processes are gone: the job ends, or returns to the queue. */
#include "daemon/attempts/internal.h"

#include <errno.h>
#include <stdio.h>

#include "base/log.h"
#include "core/job/job_time.h"
#include "core/job/start/start_retry.h"
#include "core/sched/order/next_job.h"
#include "daemon/attempts/gpu_faults.h"
#include "daemon/attempts/oom_advice.h"
#include "daemon/attempts/recall_failure.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/auto_sizing.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/moved.h"
#include "daemon/jobs/notes/repeat_advice.h"
#include "daemon/jobs/retries.h"
#include "daemon/jobs/start_retries.h"
#include "daemon/jobs/stop.h"
#include "daemon/store/job_update.h"
#include "daemon/store/retries.h"

/* How long the end of an attempt may wait for a snapshot that shows its slices free. */
#define CLEAR_WAIT_US (30 * CLOCK_SECOND)

static bool names_cause(const struct reason *fault)
{
    return fault && fault->count;
}

/* An operator has allowed the longer limit for one run, and not for each retry. */
static int end_granted_limit(struct job *j, struct err *e)
{
    int64_t longest_us = job_default_time(j->daemon, &j->facts).longest_us;
    j->limit_granted = false;
    if (longest_us && job_limit_exceeds(&j->facts, longest_us))
        job_time_on_limit_stated(&j->facts, longest_us, 0);
    job_dequeue(j); /* the scheduler groups jobs by their length */
    job_enqueue(j);
    return store_set_attrs(j->daemon->store, &j->facts, j->notify_flags, j->why, e);
}

/* A retry gains nothing over a job that is submitted now, or over the rest of its sweep. */
static void send_to_back(struct job *j)
{
    struct daemon *d = j->daemon;
    struct err e = ERR_INIT;
    int r = retries_keep_place(j) ? 0 : store_add_retry(d->store, j->id, clock_now().wall_us, &e);
    if (r == 0 && j->next_wall_us)
        r = job_set_next(j, 0, false, &e);
    if (r == 0 && j->limit_granted)
        r = end_granted_limit(j, &e);
    if (r < 0)
        job_log(j, LOG_ERROR, "%s", e.text);
    struct sched_job scheduled = job_as_scheduled(j);
    sched_set_position(d->sched, &scheduled);
}

/* Requeues the job. Its directory is removed after the commit, or by the sweep at startup. */
static void requeue(struct job *j, const struct reason *fault, bool is_retry)
{
    uint32_t number = j->attempt->number;
    struct reason why = {};
    if (is_retry)
        retries_use_one(j);
    reason_add(&why, &(struct reason_clause){ .code = REASON_RETRIED,
                                              .count = is_retry ? j->retried : 0,
                                              .max = is_retry ? j->retries : 0 });
    if (names_cause(fault))
        reason_add(&why, &fault->clauses[0]);
    else
        reason_add_exit(&why, &j->attempt->exit, j->limit_us);
    bool has_new_cause = is_retry || names_cause(fault);
    bool was_stopped_for_rerun = j->next_run != NEXT_RUN_BY_EXIT;
    bool keeps_reason = was_stopped_for_rerun && !has_new_cause;
    moved_on_stopped(j);
    if (!job_transition(j, JOB_EV_REQUEUE, keeps_reason ? NULL : &why))
        return; /* a failed write reloads the state */
    if (is_retry)
        send_to_back(j);
    recall_delay_restart(j);
    j->leftover = number;
    job_defer_action(j);
}

/* Its try to start has failed for now, which is no result (start_retries.h). */
static bool tries_again(const struct job *j)
{
    return j->attempt->later && job_runs_again(j);
}

/*
 * The one place that decides what follows an attempt. A job that returns to the queue waits there for
 * as long as it is held.
 */
static void conclude(struct job *j, const struct reason *fault, bool is_retry)
{
    if (tries_again(j))
        start_retries_delay(j);
    else if (is_retry || job_runs_again(j))
        requeue(j, fault, is_retry);
    else /* a failed write reloads the state */
        (void)job_transition(j, JOB_EV_CLEARED, names_cause(fault) ? fault : NULL);
}

/* Another placement replaces one that is gone, so every job waits for that. */
static bool lacks_devices(const struct job *j, const struct err *why)
{
    if (recover_find_missing(j->daemon, &j->attempt->place))
        return true;
    return why->code == -ENODEV && start_retry_applies(&j->facts, clock_now().wall_us);
}

/* Divvy is being reinstalled, or its file system is away. Every pending job would fail in turn. */
static bool lacks_supervisor(const struct job *j)
{
    return access(j->daemon->paths.supervisor, X_OK) < 0 &&
           start_retry_applies(&j->facts, clock_now().wall_us);
}

void attempt_fail_start(struct job *j, const struct err *why)
{
    struct job_exit *x = &j->attempt->exit;
    struct now now = clock_now();
    *x = (struct job_exit){ .kind = EXIT_NOT_STARTED,
                            .value = 126,
                            .ended_boot_us = now.boot_us,
                            .ended_wall_us = now.wall_us };
    (void)snprintf(x->text, sizeof x->text, "%.*s", (int)sizeof x->text - 1, why->text);
    j->attempt->exit_seen_boot_us = now.boot_us;
    j->verdict = JOB_FAILED;
    bool may_wait = j->has_run && start_retry_applies(&j->facts, now.wall_us);
    if (may_wait || lacks_devices(j, why) || lacks_supervisor(j))
        start_retries_on_fault(j);
    if (!j->attempt->later)
        job_log(j, LOG_ERROR, "%s", why->text);
    if (job_transition(j, JOB_EV_EXITED, NULL)) /* a failed write reloads the state */
        conclude(j, NULL, false);               /* nothing ran, so there is nothing to clean up */
}

void attempt_start_failed(struct job *j, const struct err *why)
{
    auto_close int dir = -1;
    int r = jobdir_open(j->daemon->paths.jobs, j->id, j->attempt->number, &dir, NULL);
    if (j->state != JOB_STARTING || (r != -ENOENT && jobdir_state(dir, NULL) != JOBDIR_NEW))
        return; /* the job directory is more reliable than the service manager */
    attempt_fail_start(j, why);
}

/* Did it end because of other work, so that the same request may complete next time? */
static bool was_ended_by_others(const struct job *j, const struct reason *fault)
{
    if (!names_cause(fault))
        return j->verdict == JOB_PREEMPTED && j->attempt->stopped_by.rule == STOP_OVERTIME;
    switch (fault->clauses[0].code) {
    case REASON_CROWDED_OUT:
    case REASON_MPS_FAULT:
    case REASON_MPS_FAILED:
        return true;
    case REASON_MPS_FULL:
        return !j->attempt->mps.full.alone;
    default:
        return false;
    }
}

static void advise_rerun(const struct job *j, const struct reason *fault)
{
    if (was_ended_by_others(j, fault))
        repeat_advice_note(j);
    else
        oom_advise_rerun(j);
}

static void clear(struct job *j)
{
    struct reason fault = {};
    if (tries_again(j)) {
        recall_end_delays(j);
        conclude(j, NULL, false);
        return;
    }
    if (!auto_sizing_on_exit(j, &fault))
        faults_classify_exit(j, &fault);
    if (fault.count && fault.clauses[0].code == REASON_CROWDED_OUT) {
        j->attempt->reported_gpu_oom = true;  /* whatever its output says */
        (void)auto_sizing_on_exit(j, &fault); /* a->requeue has the result */
    }
    recall_end_delays(j);
    bool is_retry = !job_runs_again(j) && retries_apply(j);
    if (!is_retry && !job_runs_again(j)) {
        advise_rerun(j, &fault);
        moved_note_latest(j);
    }
    if (is_retry && !fault.count)
        job_why(j, &fault);
    conclude(j, &fault, is_retry);
}

/* The driver has not shown its placement without processes yet, and may still do so. */
static bool awaits_snapshot(const struct job *j, int64_t waited_us)
{
    const struct attempt *a = j->attempt;
    return !gpus_placement_is_vacant(j->daemon, &a->place, j->id, a->exit_seen_boot_us) &&
           waited_us <= CLEAR_WAIT_US;
}

void attempt_try_clear(struct job *j)
{
    struct attempt *a = j->attempt;
    int64_t waited = clock_now().boot_us - a->exit_seen_boot_us;
    bool has_exited = j->state == JOB_ENDING && a->exit_seen_boot_us;
    if (!has_exited || faults_exit_is_unexplained(j))
        return;
    bool superseded = recover_superseded(j);
    if (!superseded && awaits_snapshot(j, waited))
        driver_workers_refresh_since(gpus_driver_workers(j->daemon), a->exit_seen_boot_us);
    else if (superseded || gpu_cleanup_poll(j, waited))
        clear(j);
}

void attempts_release_ended(struct daemon *d)
{
    for (size_t i = jobs_active_count(d); i > 0; i--)
        if (i <= jobs_active_count(d))
            attempt_try_clear(jobs_active(d, i - 1));
}
