#include "daemon/jobs/stop.h"

#include <errno.h>

#include "core/messages/reason.h"
#include "core/messages/stop.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/auto_sizing.h"
#include "daemon/jobs/internal.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/notes/repeat_advice.h"
#include "daemon/jobs/retries.h"
#include "daemon/store/preemptions.h"

/* NOLINTNEXTLINE(misc-redundant-expression): two modules define these independently */
static_assert(QOS_GRACE_MAX_US <= JOBDIR_GRACE_MAX_US,
              "supervisors must accept any QOS grace period");

/* The most that a job's --signal delays whoever needs its resources in overtime. */
#define OVERTIME_GRACE_US (5 * CLOCK_MINUTE)

/* ---- the decision ---- */

static bool is_cancelled(const struct job *j)
{
    return j->next_run == NEXT_RUN_NEVER;
}

/* A job whose submission cannot be read is not started a second time. */
static struct stop_subject subject_of(const struct job *j)
{
    AUTO(job_spec) struct job_spec spec = {};
    struct preempted_row preempted = {};
    struct store *store = j->daemon->store;
    bool known = store_run_spec(store, j->id, &spec, NULL) == 0;
    (void)store_read_preempted(store, j->id, 0, &preempted, NULL); /* then none is excused */
    return (struct stop_subject){ .cancelled = is_cancelled(j),
                                  .interactive = j->attached,
                                  .replica = job_is_replica(&j->facts),
                                  .no_requeue = !known || spec.no_requeue,
                                  .requeue_on_fault = spec.requeue_on_fault,
                                  .has_retries = j->retries > 0,
                                  .attempts = j->attempts - j->retried - j->moves,
                                  .preemptions = preempted.times };
}

static struct stop_decision decide(const struct job *j, const struct stop *s)
{
    struct stop_subject subject = subject_of(j);
    return stop_decide(s, &subject);
}

bool job_would_rerun(const struct job *j, const struct stop *s)
{
    return decide(j, s).reruns;
}

bool job_runs_again(const struct job *j)
{
    if (is_cancelled(j))
        return false;
    bool was_stopped_for_rerun = j->next_run != NEXT_RUN_BY_EXIT;
    return was_stopped_for_rerun || j->attempt->requeue;
}

bool job_has_stopped_for_move(const struct job *j)
{
    const struct attempt *a = j->attempt;
    bool was_stopped = a->exit.kind == EXIT_CANCELLED && a->started_boot_us;
    return was_stopped && a->stopped_by.rule == STOP_MOVE && j->next_run == NEXT_RUN_AFTER_STOP;
}

static bool is_requeued_or_retried(const struct job *j)
{
    return job_runs_again(j) || retries_apply(j);
}

/* Judging by how the attempt ends, does the job get another with more GPU memory? */
static bool expects_larger_size(const struct job *j)
{
    return auto_sizing_may_rerun(j) && j->verdict != JOB_COMPLETED;
}

bool job_expects_rerun(const struct job *j)
{
    if (j->state != JOB_ENDING || is_cancelled(j))
        return false;
    return is_requeued_or_retried(j) || expects_larger_size(j);
}

/* Changes what divvyd has decided at a stop, but never what somebody has asked for. */
static void revise_rerun(struct job *j, enum job_next_run next_run)
{
    struct err e = ERR_INIT;
    if (j->next_run != NEXT_RUN_REQUESTED && job_set_next_run(j, next_run, &e) < 0)
        job_log(j, LOG_ERROR, "%s", e.text);
}

bool job_rerun_after(struct job *j, const struct stop *s)
{
    bool reruns = job_would_rerun(j, s);
    if (s->final) /* its cause can become known after the job was stopped for a rerun */
        revise_rerun(j, NEXT_RUN_BY_EXIT);
    j->attempt->requeue = j->attempt->requeue || reruns;
    return reruns;
}

bool job_rerun_after_rule(struct job *j, enum stop_rule rule)
{
    struct stop s = stop_by_rule(rule);
    return job_rerun_after(j, &s);
}

/* ---- the sentence ---- */

/* A reason may begin with what happens to the job, which the sentence says in its own words. */
static bool begins_with_action(const struct reason *why)
{
    if (why->count <= 1)
        return false;
    switch (why->clauses[0].code) {
    case REASON_CANCELLED:
    case REASON_REQUEUED:
    case REASON_RETRIED:
        return true;
    default:
        return false;
    }
}

/* A forecast: this rerun is decided when the job has ended. */
static bool will_get_more_gpu_memory(const struct job *j)
{
    struct stop rerun = stop_by_rule(STOP_AUTO_SIZE);
    return gpus_have_snapshot(j->daemon) && job_would_rerun(j, &rerun) && auto_sizing_may_rerun(j);
}

static bool announces_rerun(const struct job *j, enum stop_rule rule)
{
    if (is_requeued_or_retried(j))
        return true;
    return rule == STOP_GPU_SHARE && will_get_more_gpu_memory(j);
}

static void add_sentence(struct text *t, const struct job *j, enum stop_rule rule,
                         const struct reason *why)
{
    AUTO(text) struct text words = TEXT_INIT;
    struct reason cause = {};
    for (size_t i = begins_with_action(why) ? 1 : 0; i < why->count; i++)
        reason_add(&cause, &why->clauses[i]);
    jobs_name_array_tasks(j->daemon, &cause);
    format_reason(&words, &cause, clock_now());
    bool reruns = announces_rerun(j, rule);
    format_stop(t, rule, words.len ? words.buf : job_state_name(j->verdict), reruns);
    if (!reruns && (rule == STOP_OVERTIME || rule == STOP_MPS_FAULT))
        repeat_advice_add(t, j);
}

void job_stop_log(const struct job *j, enum stop_rule rule, const struct reason *why)
{
    AUTO(text) struct text sentence = TEXT_INIT;
    add_sentence(&sentence, j, rule, why);
    job_log(j, stop_by_rule(rule).author == STOP_BY_FAULT ? LOG_WARN : LOG_NOTE, "%s",
            sentence.buf);
}

/* ---- stopping ---- */

/* The supervisor gets the request after the commit. A later one cuts a grace period short. */
static int request_stop(struct job *j, const struct stop *s, struct err *e)
{
    if (!commit_begin_write(j->daemon))
        return commit_write_error(j->daemon, e);
    int r = store_set_stop(j->daemon->store, j->id, j->attempt->number, s, e);
    if (r < 0)
        return r;
    j->attempt->stopped_by = *s;
    j->attempt->stop = true;
    job_defer_action(j);
    return 0;
}

static void log_stop(const struct job *j)
{
    struct reason why;
    job_why(j, &why);
    job_stop_log(j, j->attempt->stopped_by.rule, &why);
}

int job_stop(struct job *j, const struct stop *s, const struct reason *why, struct err *e)
{
    if (!job_is_under_way(j))
        return err_set(e, -EBUSY, "job %s is not running", job_label(&j->facts).text);
    struct stop_decision decision = decide(j, s);
    if (!decision.allowed)
        return err_set(e, -ECANCELED, "nobody needs job %s to stop", job_label(&j->facts).text);
    enum job_next_run rerun = s->rule == STOP_REQUEUE ? NEXT_RUN_REQUESTED : NEXT_RUN_AFTER_STOP;
    int r = decision.reruns ? job_set_next_run(j, rerun, e) : 0;
    if (r < 0)
        return r;
    j->verdict = stop_final_state(s->rule);
    j->moving = s->rule == STOP_MOVE;
    if (!job_transition(j, JOB_EV_STOP, why))
        return commit_write_error(j->daemon, e);
    sched_mark_leaving(j->daemon->sched, j->id);
    gpus_changed(j->daemon); /* its allocations are about to be released */
    r = request_stop(j, s, e);
    if (r == 0)
        log_stop(j);
    return r;
}

/* It may be in a long grace period. */
static bool is_being_preempted(const struct job *j)
{
    bool awaits_exit = j->state == JOB_ENDING && !j->attempt->exit_seen_boot_us;
    if (!awaits_exit)
        return false;
    bool last_stop_preempts = stop_final_state(j->attempt->stopped_by.rule) == JOB_PREEMPTED;
    return j->verdict == JOB_PREEMPTED || last_stop_preempts;
}

static struct jobdir_notice notice_of_qos(const struct qos *q)
{
    if (!q || q->preempt != PREEMPT_SIGNAL)
        return (struct jobdir_notice){};
    return (struct jobdir_notice){ .signal = q->signal, .grace_us = q->grace_us };
}

/*
 * A preemption begins with the signal of the job's QOS. A stop in overtime takes the place of the time
 * limit, so it begins with the job's --signal. A recall has had its own notice.
 */
static struct jobdir_notice notice_of(const struct job *j)
{
    switch (j->attempt->stopped_by.rule) {
    case STOP_OVERTIME:
        return (struct jobdir_notice){ .grace_us = OVERTIME_GRACE_US };
    case STOP_PREEMPTION:
        return notice_of_qos(divvyd_config_qos(&j->daemon->config, j->qos));
    default:
        return (struct jobdir_notice){};
    }
}

enum jobdir_stop job_stop_request(const struct job *j, struct jobdir_notice *ret_notice)
{
    AUTO(text) struct text sentence = TEXT_INIT;
    struct reason why;
    job_why(j, &why);
    add_sentence(&sentence, j, j->attempt->stopped_by.rule, &why);
    *ret_notice = notice_of(j);
    ret_notice->job_cancelled = is_cancelled(j);
    text_fit(ret_notice->note, sizeof ret_notice->note, sentence.buf);
    if (is_being_preempted(j))
        return JOBDIR_STOP_PREEMPT;
    return j->verdict == JOB_OOM ? JOBDIR_STOP_MEMORY : JOBDIR_STOP_CANCEL;
}

/* ---- the outcome ---- */

static void forget_preemption(const struct job *j)
{
    struct err e = ERR_INIT;
    struct daemon *d = j->daemon;
    if (j->verdict != JOB_PREEMPTED || !commit_begin_write(d))
        return;
    if (store_remove_preempted(d->store, j->id, j->attempt->number, &e) < 0)
        job_log(j, LOG_ERROR, "%s", e.text);
}

void job_stop_settle(struct job *j, const struct job_exit *x)
{
    const struct stop *s = &j->attempt->stopped_by;
    if (s->rule == STOP_NONE)
        return;
    struct stop_subject subject = subject_of(j);
    subject.ended_first = stop_came_too_late(s->rule, x);
    subject.never_ran = x->kind == EXIT_CANCELLED && !j->attempt->started_wall_us;
    struct stop_decision decision = stop_decide(s, &subject);
    bool stop_is_void = subject.ended_first && !decision.allowed;
    if (stop_is_void) {
        job_log(j, LOG_NOTE, "it had ended before the stop reached it, and keeps its result");
        forget_preemption(j);
        revise_rerun(j, NEXT_RUN_BY_EXIT);
    } else if (subject.never_ran && decision.reruns) {
        revise_rerun(j, NEXT_RUN_AFTER_STOP);
    }
}

/* ---- commands ---- */

static void name_requester(struct reason *why, enum reason_code code, const char *who)
{
    struct reason_clause by = { .code = code };
    text_fit(by.user, sizeof by.user, who);
    reason_add(why, &by);
}

static struct stop command_of(const struct job *j, enum stop_rule rule, const char *who)
{
    struct stop s = stop_by_rule(rule);
    bool by_hand = rule == STOP_CANCEL || rule == STOP_REQUEUE;
    if (by_hand && !text_same(who, j->user))
        s.author = STOP_BY_ADMINISTRATOR;
    return s;
}

static int refuse_rerun(const struct job *j, struct err *e)
{
    if (j->attached)
        return err_set(e, -EINVAL,
                       "job %s was started with divvy run and cannot be requeued, because its "
                       "terminal would close",
                       job_label(&j->facts).text);
    return err_set(e, -EINVAL, "job %s was submitted with --no-requeue", job_label(&j->facts).text);
}

static int requeue_ending(struct job *j, const struct stop *s, const char *who, struct err *e)
{
    int r = job_set_next_run(j, NEXT_RUN_REQUESTED, e);
    if (r < 0)
        return r;
    if (!is_being_preempted(j)) {
        job_log(j, LOG_NOTE, "requeued by %s while it was ending", who);
        return 0;
    }
    job_log(j, LOG_NOTE, "requeued by %s, which ends its grace period", who);
    return request_stop(j, s, e);
}

int job_requeue(struct job *j, const char *who, struct err *e)
{
    struct stop s = command_of(j, STOP_REQUEUE, who);
    struct reason why = {};
    if (is_cancelled(j))
        return err_set(e, -EBUSY, "job %s is ending for good, because it was cancelled",
                       job_label(&j->facts).text);
    if (!job_would_rerun(j, &s))
        return refuse_rerun(j, e);
    if (j->state == JOB_ENDING)
        return requeue_ending(j, &s, who, e);
    if (!job_is_under_way(j))
        return err_set(e, -EBUSY, "job %s is %s; only running jobs can be requeued",
                       job_label(&j->facts).text, job_state_name(j->state));
    name_requester(&why, REASON_REQUEUED, who);
    return job_stop(j, &s, &why, e);
}

/* Records the cancellation at once, because the MIG step in progress may outlive this divvyd. */
static bool cancel_preparing(struct job *j, const struct reason *why)
{
    struct daemon *d = j->daemon;
    struct err e = ERR_INIT;
    if (!commit_begin_write(d))
        return false;
    if (job_awaits_memory(j)) {
        job_end_memory_wait(j);
        j->verdict = JOB_CANCELLED;
        return job_transition(j, JOB_EV_DROP, why);
    }
    if (job_write(j, JOB_PREPARING, JOB_CANCELLED, why, clock_now(), &e) < 0) {
        job_log(j, LOG_ERROR, "%s", e.text);
        return false;
    }
    if (j->attempt->reconfig.open)
        reconfig_cancel(d, &j->attempt->reconfig);
    return true;
}

static bool mark_cancelled(struct job *j, const struct reason *why)
{
    struct err e = ERR_INIT;
    if (!commit_begin_write(j->daemon))
        return false;
    j->verdict = JOB_CANCELLED;
    if (job_write(j, JOB_ENDING, j->verdict, why, clock_now(), &e) < 0) {
        job_log(j, LOG_ERROR, "%s", e.text);
        return false;
    }
    return true;
}

/* A job that was ending anyway keeps its result, unless this ends its grace period. */
static bool cancel_ending(struct job *j, const struct stop *s, const struct reason *why,
                          bool loses_rerun)
{
    bool ends_grace = s->rule == STOP_CANCEL && is_being_preempted(j);
    if (!loses_rerun && !ends_grace)
        return true;
    if (!mark_cancelled(j, why) || request_stop(j, s, NULL) < 0)
        return false;
    log_stop(j);
    return true;
}

bool job_cancel(struct job *j, enum stop_rule rule, const char *who, struct err *e)
{
    struct stop s = command_of(j, rule, who);
    return job_cancel_for(j, &s, who, "", "", e);
}

bool job_cancel_for(struct job *j, const struct stop *stop, const char *who, const char *purpose,
                    const char *text, struct err *e)
{
    struct stop s = *stop;
    struct reason why = {};
    bool loses_rerun = job_expects_rerun(j);
    bool done;
    name_requester(&why, REASON_CANCELLED, who);
    text_fit(why.clauses[0].text, sizeof why.clauses[0].text, text);
    text_fit(why.clauses[0].name, sizeof why.clauses[0].name, purpose);
    if (j->state != JOB_PENDING && job_set_next_run(j, NEXT_RUN_NEVER, e) < 0)
        return false;
    if (j->state == JOB_PENDING) {
        j->verdict = JOB_CANCELLED;
        done = job_transition(j, JOB_EV_DROP, &why);
    } else if (j->state == JOB_PREPARING) {
        done = cancel_preparing(j, &why);
    } else if (j->state == JOB_ENDING) {
        done = cancel_ending(j, &s, &why, loses_rerun);
    } else {
        done = job_stop(j, &s, &why, NULL) == 0;
    }
    if (!done)
        commit_write_error(j->daemon, e);
    return done;
}

bool job_withdraw(struct job *j, enum withdrawal how, struct err *e)
{
    struct stop s = stop_by_rule(STOP_CANCEL);
    return job_cancel_for(j, &s, j->user, withdrawal_name(how), "", e);
}
