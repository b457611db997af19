#include "supervise/stops.h"

#include <inttypes.h>
#include <signal.h>

#include "base/cleanup.h"
#include "base/macros.h"
#include "core/messages/markers.h"
#include "core/messages/stop.h"
#include "supervise/signals/leftovers.h"
#include "supervise/output_file.h"
#include "supervise/signals/signal_delivery.h"

#define WORSE_DIVISOR 2                    /* pressure is worse once the available RAM has halved */
#define YIELD_CHECK_US (CLOCK_SECOND / 10) /* while a task saves on a host that is short of RAM */
#define AT_LIMIT_PART 0.95                 /* a peak above this part of a limit has reached it */
/* The workers of a server that has crashed have nothing to save, and delay its replacement. */
#define REPLICA_LEFTOVERS_US CLOCK_SECOND
/* A script that goes on for longer without its container has not ended with it. */
#define DOCKER_AFTERMATH_US CLOCK_MINUTE
#define DOCKER_STOPPED "Docker was stopped or restarted while the job's container was running"

/* ---- the sentence ---- */

/* For the other rules, `divvy run` prints the result when the job has ended, or it is gone. */
static bool is_sent_to_client(enum stop_rule rule)
{
    return rule == STOP_LEFTOVERS || rule == STOP_TASK_FAILED || rule == STOP_HOST_OOM;
}

static void add_sentence(struct text *t, const struct attempt *a, enum stop_rule rule,
                         const char *cause)
{
    if (a->spec->job.notify_only)
        format_hook_stop(t, rule, cause);
    else
        format_stop(t, rule, cause, rule == STOP_TIME_LIMIT && a->spec->reruns_at_limit);
}

static void tell(struct attempt *a, enum stop_rule rule, const char *cause)
{
    AUTO(text) struct text t = TEXT_INIT;
    add_sentence(&t, a, rule, cause);
    if (!a->spec->job.attached)
        output_note_add(a->spec, t.buf);
    else if (is_sent_to_client(rule))
        attach_note(&a->attach, t.buf);
}

static void record(struct attempt *a, enum stop_rule rule, const char *cause)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (a->stop_count == JOBDIR_STOPS_MAX)
        return;
    add_sentence(&t, a, rule, cause);
    ARRAY_ROOM(a->stops, a->stop_alloc, a->stop_count + 1);
    struct jobdir_own_stop *s = &a->stops[a->stop_count++];
    text_fit(s->rule, sizeof s->rule, stop_rule_name(rule));
    text_fit(s->text, sizeof s->text, t.buf);
}

static void explain(struct attempt *a, enum stop_rule rule, const char *cause)
{
    tell(a, rule, cause);
    record(a, rule, cause);
}

/* A request that only ends a grace period has no news. An attached client asks divvyd instead. */
static void pass_on_note(const struct attempt *a, enum jobdir_stop why, const char *note)
{
    if (note[0] && why != a->stop && !a->spec->job.attached)
        output_note_add(a->spec, note);
}

/* ---- terminating ---- */

/* A process can take seconds to release its memory and its GPU, and only then is it reaped. */
static bool all_tasks_exit(const struct attempt *a)
{
    for (size_t i = 0; i < a->spec->task_count; i++)
        if (a->tasks[i].running && !signal_target_is_exiting(a->tasks[i].process.pid))
            return false;
    return true;
}

enum verdict {
    TOO_LATE, /* the job has ended, or is being stopped for another reason */
    BEGINS,
    ENDS_GRACE, /* the job has had a notice signal, and now gets SIGTERM */
};

/*
 * Decides what a stop does. Ask again after writing to the output, since the tasks can end
 * meanwhile. They must not be paused instead: any thread of a process that resumes can take the
 * next signal, and Python runs its handler only once the main thread wakes up.
 */
static enum verdict prepare_stop(struct attempt *a, bool has_notice)
{
    attempt_reap(a);
    if (a->stage == STAGE_TERMINATING && a->ending.in_grace)
        return has_notice ? TOO_LATE : ENDS_GRACE;
    if (a->stage == STAGE_HELD)
        return BEGINS;
    if (a->stage != STAGE_RUNNING)
        return TOO_LATE;
    if (!all_tasks_exit(a))
        return BEGINS;
    attempt_await_exit(a);
    return TOO_LATE;
}

static void begin_stop(struct attempt *a, enum verdict v, enum jobdir_stop why, int first_signal)
{
    if (v == ENDS_GRACE)
        attempt_end_grace(a, why);
    else if (v == BEGINS)
        attempt_terminate(a, why, first_signal);
}

/* JOBDIR_STOP_NONE leaves the result to the tasks. */
static enum jobdir_stop result_of(enum stop_rule rule)
{
    switch (rule) {
    case STOP_TIME_LIMIT:
        return JOBDIR_STOP_TIMEOUT;
    case STOP_CLIENT_LOST:
        return JOBDIR_STOP_CANCEL;
    case STOP_SHUTDOWN:
        return JOBDIR_STOP_EXTERNAL;
    default:
        return JOBDIR_STOP_NONE;
    }
}

/* With srun or --keep-going, the other tasks do not depend on one that must give up RAM. */
static bool tasks_are_independent(const struct jobdir_spec *s)
{
    return s->task_count > 1 && (s->job.keep_going || s->job.srun_tasks);
}

static void stop_job(struct attempt *a, enum stop_rule rule, const char *cause)
{
    if (prepare_stop(a, false) == TOO_LATE)
        return;
    explain(a, rule, cause);
    enum verdict v = prepare_stop(a, false);
    begin_stop(a, v, result_of(rule), rule == STOP_CLIENT_LOST ? SIGHUP : SIGTERM);
}

void stops_apply(struct attempt *a, enum stop_rule rule, const char *cause)
{
    switch (rule) {
    case STOP_RAM_LIMIT:
    case STOP_HOST_OOM: /* the kernel has acted */
        explain(a, rule, cause);
        break;
    case STOP_DEFAULT_RAM: /* it applies during a grace period too */
        explain(a, rule, cause);
        if (a->ending.in_grace)
            attempt_end_grace(a, JOBDIR_STOP_NONE);
        else if (!tasks_are_independent(a->spec))
            attempt_terminate(a, JOBDIR_STOP_NONE, SIGTERM);
        break;
    case STOP_LEFTOVERS: /* stops_leftovers has told the user */
        record(a, rule, cause);
        if (job_is_replica(&a->spec->job.facts))
            a->ending.kill_grace_us = MIN_OF(a->ending.kill_grace_us, REPLICA_LEFTOVERS_US);
        attempt_send_signals(a, SIGTERM);
        break;
    case STOP_CLIENT_LOST:
    case STOP_TASK_FAILED: /* neither shortens a grace period */
        if (a->stage <= STAGE_RUNNING)
            stop_job(a, rule, cause);
        break;
    default:
        stop_job(a, rule, cause);
    }
}

void stops_obey(struct attempt *a, enum jobdir_stop why, const struct jobdir_notice *request)
{
    const struct job_warn_signal *w = &a->spec->job.warning;
    struct jobdir_notice n = *request;
    bool is_warning = !n.signal && n.grace_us;
    if (is_warning) {
        n.signal = w->signal;
        n.grace_us = MIN_OF(n.grace_us, w->before_us);
    }
    if (prepare_stop(a, n.signal) == TOO_LATE)
        return;
    pass_on_note(a, why, n.note);
    enum verdict v = prepare_stop(a, n.signal);
    if (a->stage == STAGE_RUNNING) {
        a->ending.notice = n;
        a->notice_is_warning = is_warning;
    }
    begin_stop(a, v, why, SIGTERM);
}

/* ---- signals ---- */

static const char *name_of(int sig)
{
    switch (sig) {
    case SIGKILL:
        return "KILL";
    case SIGSTOP:
        return "STOP";
    case SIGTSTP:
        return "TSTP";
    default:
        return signal_to_name(sig);
    }
}

void stops_log_signal(const struct attempt *a, int sig, const char *why)
{
    const char *name = name_of(sig);
    auto_free char *signal = name ? text_fmt("SIG%s", name) : text_fmt("signal %d", sig);
    auto_free char *line = text_fmt(MARKER_JOB_NOTICE " gets %s, %s", signal, why);
    if (!a->spec->job.attached)
        output_note_add(a->spec, line);
}

static void add_time_left(struct text *t, int64_t left_us)
{
    text_add_duration(t, (MAX_OF(left_us, 0) + CLOCK_SECOND - 1) / CLOCK_SECOND * CLOCK_SECOND);
}

bool stops_announce_limit(struct attempt *a, int64_t left_us)
{
    AUTO(text) struct text why = TEXT_INIT;
    if (prepare_stop(a, true) == TOO_LATE)
        return false;
    text_add(&why, "because it reaches its time limit in ");
    add_time_left(&why, left_us);
    stops_log_signal(a, a->spec->job.warning.signal, why.buf);
    return prepare_stop(a, true) != TOO_LATE;
}

void stops_cut_short(struct attempt *a)
{
    AUTO(text) struct text t = TEXT_INIT;
    text_add(&t, "it has ended after the SIGTERM for its time limit of ");
    text_add_limit(&t, a->spec->job.earlier_run_us + a->limit_us);
    explain(a, STOP_TIME_LIMIT, t.buf);
    a->stop = JOBDIR_STOP_TIMEOUT;
}

void stops_remind_client(struct attempt *a, int64_t left_us)
{
    AUTO(text) struct text t = TEXT_INIT;
    text_add(&t, MARKER_JOB_NOTICE " will be stopped at its time limit in ");
    add_time_left(&t, left_us);
    text_addf(&t, "; save your work, or extend it: divvy change %" PRIu64 " --time +1h",
              a->spec->job_id);
    attach_note(&a->attach, t.buf);
    a->reminded = true;
}

/* ---- causes ---- */

void stops_no_client(struct attempt *a)
{
    static const char cause[] = "no client attached; divvy run has exited";
    stops_apply(a, STOP_CLIENT_LOST, cause);
    a->failure_kind = EXIT_NOT_STARTED;
    text_fit(a->failure, sizeof a->failure, cause);
}

void stops_time_limit(struct attempt *a)
{
    AUTO(text) struct text t = TEXT_INIT;
    text_add(&t, "it reached its time limit of ");
    text_add_limit(&t, a->spec->job.earlier_run_us + a->limit_us);
    stops_apply(a, STOP_TIME_LIMIT, t.buf);
}

void stops_task_failed(struct attempt *a, unsigned task)
{
    const struct job_exit *x = &a->tasks[task].exit;
    AUTO(text) struct text t = TEXT_INIT;
    text_addf(&t, "its task %u ", task);
    if (x->kind == EXIT_CODE)
        text_addf(&t, "exited with status %d", x->value);
    else if (x->kind == EXIT_SIGNAL)
        text_addf(&t, "was killed by signal %d", x->value);
    else
        text_add(&t, x->kind == EXIT_OOM ? "ran out of RAM" : "could not be started");
    stops_apply(a, STOP_TASK_FAILED, t.buf);
}

void stops_leftovers(struct attempt *a)
{
    bool has_gpu = a->spec->job.request.kind != REQUEST_NOTHING;
    AUTO(leftovers) struct leftovers left = leftovers_find(&a->tree, has_gpu);
    if (!left.count) {
        attempt_send_signals(a, SIGKILL);
        return;
    }
    for (size_t next = 0; next < left.count;) {
        auto_free char *note = leftovers_note(&left, &next);
        attempt_add_note(a, note, JOB_NOTE_ADVICE);
    }
    auto_free char *list = leftovers_list(&left);
    if (leftovers_use_gpu(&left) && !a->wants_advice) /* a terminal has just had the note */
        tell(a, STOP_LEFTOVERS, list);
    stops_apply(a, STOP_LEFTOVERS, list);
}

/* ---- Docker ---- */

static void end_after_docker_stop(struct attempt *a)
{
    explain(a, STOP_SHUTDOWN, DOCKER_STOPPED);
    a->stop = JOBDIR_STOP_EXTERNAL;
    a->failure_kind = EXIT_INTERRUPTED;
    text_fit(a->failure, sizeof a->failure, DOCKER_STOPPED);
    if (a->stage <= STAGE_LINGERING) /* with live-restore, a container outlives its client */
        attempt_send_signals(a, SIGTERM);
}

void stops_check_docker(struct attempt *a)
{
    if (a->stop != JOBDIR_STOP_NONE || a->failure_kind != EXIT_NONE) {
        docker_watch_done(&a->docker); /* the result is settled */
        return;
    }
    bool stopped = docker_watch_poll(&a->docker, a->spec, a->running);
    if (stopped && job_container_is_docker(&a->spec->job.container)) {
        end_after_docker_stop(a);
        return;
    }
    int64_t now_us = clock_now().boot_us;
    if (stopped) {
        a->docker_stopped_us = now_us;
        attempt_add_note(a, DOCKER_STOPPED "; that container's work may be incomplete",
                         JOB_NOTE_ADVICE);
    }
    bool is_recent = a->docker_stopped_us && now_us - a->docker_stopped_us < DOCKER_AFTERMATH_US;
    if (is_recent && a->running == 0)
        end_after_docker_stop(a);
}

/* ---- RAM ---- */

static void add_subject(struct text *t, const struct attempt *a, unsigned task)
{
    if (a->spec->task_count > 1)
        text_addf(t, "its task %u", task);
    else
        text_add(t, "it");
}

static bool reached_own_limit(const struct jobdir_started_task *limits, uint64_t peak_bytes)
{
    if (!limits->mem_bytes || limits->soft_mem)
        return false;
    if (!peak_bytes) /* unknown */
        return true;
    return (double)peak_bytes >= AT_LIMIT_PART * (double)limits->mem_bytes;
}

/* A cgroup counts the kills by the host's OOM killer together with those at its own limit. */
static void explain_oom_kill(struct attempt *a, unsigned task, uint64_t peak_bytes)
{
    const struct jobdir_started_task *limits = &a->started.tasks[task];
    AUTO(text) struct text t = TEXT_INIT;
    if (!reached_own_limit(limits, peak_bytes)) {
        text_add(&t, "the host ran out of RAM for jobs, and the kernel chose ");
        add_subject(&t, a, task);
        stops_apply(a, STOP_HOST_OOM, t.buf);
        return;
    }
    add_subject(&t, a, task);
    text_add(&t, " exceeded its RAM limit of ");
    text_add_size(&t, limits->mem_bytes);
    stops_apply(a, STOP_RAM_LIMIT, t.buf);
}

void stops_check_oom_kills(struct attempt *a, unsigned task)
{
    struct attempt_task *t = &a->tasks[task];
    struct job_exit usage = {};
    if (!tree_usage(&a->tree, task, &usage))
        return;
    tree_kill_task(&a->tree, task);
    if (t->oom_killed)
        return;
    t->oom_killed = true; /* saved, because dockerd removes the cgroup with the counter */
    explain_oom_kill(a, task, usage.mem_peak_bytes);
}

static double available_part(const struct jobdir_spec *s)
{
    return 1 - soft_memory_host_used_part(s->driver_root);
}

static void begin_yield(struct attempt *a, unsigned task, int64_t now_us)
{
    struct attempt_task *t = &a->tasks[task];
    AUTO(text) struct text cause = TEXT_INIT;
    t->yield_until_us = now_us + a->spec->kill_grace_us;
    t->yield_available_part = available_part(a->spec);
    if (a->first_failed < 0 && !tasks_are_independent(a->spec))
        a->first_failed = (int)task; /* another task may exit first */
    text_add(&cause, "the host is short of RAM, and ");
    add_subject(&cause, a, task);
    text_add(&cause, " uses more than is reserved for it");
    stops_apply(a, STOP_DEFAULT_RAM, cause.buf);
    if (a->stage == STAGE_RUNNING) /* the other tasks go on */
        task_stop_begin(&t->stop, &a->tree, task, now_us, t->yield_until_us);
}

/* The grace period ends early once half of the host's remaining RAM is used up too. */
static void continue_yield(struct attempt *a, unsigned task, int64_t now_us)
{
    struct attempt_task *t = &a->tasks[task];
    if (t->stop.workers.poll_us)
        worker_guard_poll(&t->stop.workers, now_us);
    bool worse = available_part(a->spec) < t->yield_available_part / WORSE_DIVISOR;
    if (worse || now_us >= t->yield_until_us)
        tree_kill_task(&a->tree, task);
    else
        a->oom_us = now_us + YIELD_CHECK_US;
}

static void check_task_memory(struct attempt *a, unsigned task, int64_t now_us)
{
    stops_check_oom_kills(a, task);
    if (!a->tasks[task].yield_until_us && tree_must_yield_memory(&a->tree, task))
        begin_yield(a, task, now_us);
}

void stops_check_memory(struct attempt *a, int64_t now_us)
{
    attempt_reap(a);
    /* divvyd has counted the copy of a paused job's GPU memory. */
    bool has_copy = pause_is_out(&a->pause);
    a->oom_us = has_copy ? 0 : tree_check_memory(&a->tree, a->spec->driver_root);
    if (pause_tick(a))
        a->oom_us = now_us + CLOCK_SECOND;
    for (unsigned i = 0; i < a->spec->task_count; i++) {
        struct attempt_task *t = &a->tasks[i];
        if (t->running || a->spec->job.srun_tasks)
            check_task_memory(a, i, now_us);
        if (t->yield_until_us)
            continue_yield(a, i, now_us);
    }
}
