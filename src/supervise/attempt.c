#include "supervise/attempt.h"

#include <inttypes.h>
#include <signal.h>
#include <stdckdint.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <fcntl.h>

#include "base/cleanup.h"
#include "base/killpoint.h"
#include "base/log.h"
#include "base/macros.h"
#include "base/proc.h"
#include "host/jobdir/stuck_file.h"
#include "supervise/mps/clients.h"
#include "supervise/exit_status.h"
#include "supervise/signals/signal_delivery.h"
#include "supervise/stops.h"
#include "supervise/signals/forwarders.h"

#define CLIENT_QUIT_US (5 * CLOCK_SECOND)
#define OOM_CHECK_US (CLOCK_SECOND / 100) /* from the OOM event to the kernel's kill */
#define STUCK_POLL_US CLOCK_SECOND
/* Delays creating a batch job's attach socket, since very short jobs rarely need it. */
#define LISTEN_DELAY_US (CLOCK_SECOND / 2)
#define LINGER_US CLOCK_SECOND /* for helpers that exit after their program, such as tee */
#define SAVE_NOW "so that it can save its work"
#define TOO_SLOW "because it has not ended in time"
#define CANNOT_SAVE "without time to save, because it is paused and cannot return to its GPU"

static int64_t boot_us(void)
{
    return clock_now().boot_us;
}

static void set_failure(struct attempt *a, enum exit_kind kind, const char *text)
{
    a->failure_kind = kind;
    text_fit(a->failure, sizeof a->failure, text);
}

/* ---- notes ------------------------------------------------------------- */

static void advise_client(struct attempt *a, struct job_note note)
{
    if (a->wants_advice && note.kind == JOB_NOTE_ADVICE)
        attach_note(&a->attach, note.text);
}

void attempt_add_note(struct attempt *a, const char *text, enum job_note_kind kind)
{
    attempt_put_note(a, (struct job_note){ .text = text, .kind = kind });
}

void attempt_put_note(struct attempt *a, struct job_note note)
{
    struct err e = ERR_INIT;
    if (!a->notes)
        a->notes = json_array();
    if (!job_notes_add(a->notes, note))
        return;
    if (jobdir_write_notes(a->dir, a->notes, &e) < 0)
        log_line(LOG_WARN, "cannot record a note: %s", e.text);
    advise_client(a, job_notes_at(a->notes, json_array_size(a->notes) - 1));
}

/* Divvy's Jupyter kernel reads the standard error of `divvy run`, and shows advice in the cell. */
static bool is_notebook_kernel(char *const *argv)
{
    return text_same(argv[1], "-m") && text_same(argv[2], "ipykernel_launcher");
}

static void advise_first_client(struct attempt *a)
{
    int streams[3];
    attach_streams(&a->attach, streams);
    a->wants_advice = isatty(streams[STDERR_FILENO]) || is_notebook_kernel(a->spec->job.argv);
    for (size_t i = 0; i < json_array_size(a->notes); i++)
        advise_client(a, job_notes_at(a->notes, i));
}

/* ---- termination ------------------------------------------------------- */

static void on_last_task_exit(struct attempt *a)
{
    job_execs_end(&a->execs); /* not part of the job, and its shell would ignore SIGTERM */
    pause_done(&a->pause);
    git_record_close(&a->git); /* without a cgroup, git would count as a process of the job */
    if (a->cut_short && a->stop == JOBDIR_STOP_NONE)
        stops_cut_short(a);
    if (a->stage <= STAGE_LINGERING) {
        a->stage = STAGE_LINGERING;
        a->ending.due_us = boot_us() + LINGER_US;
    } else if (a->stage == STAGE_TERMINATING && termination_spares_orphans(&a->ending)) {
        shell_guard_tasks_ended(&a->shell_guard, &a->tree);
    } else {
        a->stage = STAGE_CLEANUP;
        a->ending.due_us = boot_us();
    }
}

void attempt_await_exit(struct attempt *a)
{
    a->stage = STAGE_LINGERING;
    a->ending.due_us = boot_us() + a->spec->kill_grace_us;
}

void attempt_send_signals(struct attempt *a, int first_signal)
{
    a->stage = STAGE_TERMINATING;
    if (pause_is_out(&a->pause)) { /* its program could not save */
        a->ending.notice = (struct jobdir_notice){};
        first_signal = SIGKILL;
    }
    termination_begin(&a->ending, first_signal, boot_us());
    attempt_tick(a, a->ending.due_us);
}

void attempt_abort_held_tasks(struct attempt *a, enum exit_kind kind, const char *text)
{
    set_failure(a, kind, text);
    for (size_t i = 0; i < a->spec->task_count; i++)
        task_drop(&a->tasks[i].process);
    a->stage = STAGE_TERMINATING;
    termination_begin(&a->ending, SIGKILL, boot_us() + CLOCK_SECOND);
}

void attempt_terminate(struct attempt *a, enum jobdir_stop why, int first_signal)
{
    if (a->stage > STAGE_RUNNING)
        return; /* keep the first reason */
    a->stop = why;
    if (a->stage == STAGE_HELD) {
        attempt_abort_held_tasks(a, EXIT_NONE, "");
        return;
    }
    attempt_send_signals(a, first_signal);
}

static int64_t limit_at(const struct attempt *a);
static bool warn(struct attempt *a, int64_t until_us);

void attempt_end_grace(struct attempt *a, enum jobdir_stop why)
{
    if (a->stop == JOBDIR_STOP_NONE)
        a->stop = why;
    a->ending.due_us = boot_us();
    attempt_tick(a, a->ending.due_us);
}

/*
 * Kills the docker clients, which run outside the cgroup. A client whose container has not started
 * would still start it, and one whose container was killed long ago is hung. container_remove
 * removes anything that dockerd creates regardless.
 */
static void kill_docker_clients(struct attempt *a, int sig, int64_t now_us)
{
    bool not_started = sig == SIGTERM && !tree_populated(&a->tree);
    bool late = a->ending.killed_us && now_us - a->ending.killed_us >= CLIENT_QUIT_US;
    if (!job_container_is_docker(&a->spec->job.container) || !(not_started || late))
        return;
    for (size_t i = 0; i < a->spec->task_count; i++)
        if (a->tasks[i].running)
            (void)kill(a->tasks[i].process.pid, SIGKILL); /* it may have exited */
}

static bool is_outside_stopped_tasks(void *user, pid_t pid)
{
    const struct attempt *a = user;
    for (size_t i = 0; i < a->spec->task_count; i++)
        if (task_stop_covers(&a->tasks[i].stop, pid))
            return false;
    return true;
}

/* Processes that have outlived the tasks may still be saving after the same signal. */
static void signal_end(struct attempt *a, int sig, bool is_notice, int64_t now_us)
{
    const struct worker_signal request = { .signal = sig,
                                           .until_us = a->ending.due_us,
                                           .purpose =
                                               is_notice ? SIGNAL_ANNOUNCES_END : SIGNAL_ENDS_JOB,
                                           .resumes = a->running == 0,
                                           .chosen = is_outside_stopped_tasks,
                                           .user = a };
    shell_guard_signal(&a->shell_guard, &a->tree, &request, now_us);
}

/* Without a stop, SIGKILL only removes what the command has left behind, which has a note. */
static bool has_had_time(const struct attempt *a)
{
    return a->failure_kind == EXIT_NONE && (a->running > 0 || a->stop != JOBDIR_STOP_NONE);
}

static void send_next_signal(struct attempt *a, int64_t now_us)
{
    bool notice = a->ending.notice.signal, ends_grace = a->ending.in_grace;
    bool was_killed = a->ending.killed_us;
    if (!notice && !was_killed)
        mps_clients_terminate(a->spec, &a->tree, a->ending.signal);
    int sig = termination_next_signal(&a->ending, now_us, limit_at(a));
    if (!notice)
        kill_docker_clients(a, sig, now_us);
    a->shell_guard.contained = a->spec->job.container.image;
    a->shell_guard.terminal = a->spec->job.pty && a->tasks[0].running ? a->tasks[0].process.pid : 0;
    if (sig == SIGKILL) {
        tree_signal(&a->tree, sig);
        if (!was_killed && has_had_time(a))
            stops_log_signal(a, sig, pause_is_out(&a->pause) ? CANNOT_SAVE : TOO_SLOW);
    } else if (!notice || !a->notice_is_warning) {
        if (notice || ends_grace)
            stops_log_signal(a, sig, notice ? SAVE_NOW : "because its time to save is over");
        signal_end(a, sig, notice, now_us);
    } else if (!a->warned) {
        stops_log_signal(a, sig, SAVE_NOW);
        (void)warn(a, a->ending.due_us); /* the stop decides the result */
    }
}

/* Signals none. Prefers a process that is blocked to one that only waits to be reaped. */
static bool note_survivor(void *user, pid_t pid)
{
    pid_t *survivor = user;
    struct proc_stat stat;
    if (!*survivor || (proc_stat_of(pid, &stat) && stat.uninterruptible))
        *survivor = pid;
    return false;
}

static bool outlasts_sigkill(const struct attempt *a, int64_t now_us)
{
    bool was_killed = a->ending.killed_us && a->stage != STAGE_DONE;
    return was_killed && now_us - a->ending.killed_us >= JOBDIR_STUCK_WRITE_US;
}

/* A file server may block the process for hours. It then ends like any other. */
static void report_survivor(struct attempt *a, int64_t now_us)
{
    struct jobdir_stuck stuck = { .killed_boot_us = a->ending.killed_us };
    struct job_exit so_far;
    tree_signal_some(&a->tree, SIGKILL, note_survivor, &stuck.pid);
    exit_status_of_job(&a->tasks[MAX_OF(a->first_failed, 0)].exit, 1, -1, a->stop, &so_far);
    stuck.verdict = so_far.kind == EXIT_NONE ? JOB_FAILED : job_exit_final_state(&so_far);
    (void)jobdir_write_stuck(a->dir, &stuck, NULL); /* the next poll tries again */
    if (now_us - stuck.killed_boot_us >= JOBDIR_STUCK_AFTER_US)
        a->ending.due_us = now_us + STUCK_POLL_US;
}

static void kill_remaining(struct attempt *a, int64_t now_us)
{
    if (!tree_populated(&a->tree)) {
        a->stage = STAGE_DONE;
        return;
    }
    termination_begin(&a->ending, SIGKILL, now_us);
    send_next_signal(a, now_us);
    attempt_reap(a);
    if (!tree_populated(&a->tree))
        a->stage = STAGE_DONE;
}

/* ---- time --------------------------------------------------------------- */

static int64_t limit_at(const struct attempt *a)
{
    int64_t at;
    int64_t start_us = a->started.boot_us + a->pause.state.off_us;
    if (a->limit_us <= 0 || pause_is_out(&a->pause) || ckd_add(&at, start_us, a->limit_us))
        return 0;
    return at;
}

/* The warning signal is sent again if the new limit makes the earlier one premature. */
void attempt_set_limit(struct attempt *a, int64_t limit_us, int64_t lost_us)
{
    if (!limit_us || limit_us - lost_us > a->limit_us - a->lost_us)
        a->cut_short = false;
    a->lost_us = lost_us;
    if (a->limit_us == limit_us)
        return;
    a->limit_us = limit_us;
    a->reminded = false;
    bool is_near = limit_at(a) && limit_at(a) - a->spec->job.warning.before_us <= boot_us();
    if (!is_near)
        pause_end_saving(a);
    a->warned = a->warned && (!limit_at(a) || is_near);
}

/* When the time limit warning signal is due; 0: there is none, or it was sent. */
static int64_t warning_at(const struct attempt *a)
{
    int64_t limit = limit_at(a);
    const struct job_warn_signal *w = &a->spec->job.warning;
    if (!limit || !w->signal || a->warned || a->stage != STAGE_RUNNING)
        return 0;
    int64_t at = limit - w->before_us;
    return at > 0 ? at : 1;
}

/* When to warn an attached client of the time limit; 0: never, or it has been warned. */
static int64_t reminder_at(const struct attempt *a)
{
    const int64_t longest_us = 5 * CLOCK_MINUTE;
    int64_t lead_us = a->limit_us / 4 < longest_us ? a->limit_us / 4 : longest_us;
    bool wanted = a->spec->job.attached && a->stage == STAGE_RUNNING && !a->reminded;
    return wanted && limit_at(a) && lead_us >= CLOCK_SECOND ? limit_at(a) - lead_us : 0;
}

static int64_t stage_deadline(const struct attempt *a)
{
    switch (a->stage) {
    case STAGE_HELD:
        return a->started.boot_us + a->spec->attach_wait_us;
    case STAGE_RUNNING:
        return limit_at(a);
    case STAGE_LINGERING:
    case STAGE_TERMINATING:
    case STAGE_CLEANUP:
        return a->ending.due_us;
    case STAGE_DONE:
        break;
    }
    return 0;
}

static int64_t sooner(int64_t a_us, int64_t b_us)
{
    return b_us && (a_us == 0 || b_us < a_us) ? b_us : a_us;
}

int64_t attempt_deadline(const struct attempt *a)
{
    const int64_t times_us[] = { stage_deadline(a),  warning_at(a),
                                 reminder_at(a),     a->shell_guard.poll_us,
                                 a->workers.poll_us, a->oom_us,
                                 a->listen_at_us,    attach_deadline(&a->attach) };
    int64_t first_us = 0;
    for (size_t i = 0; i < ARRAY_LEN(times_us); i++)
        first_us = sooner(first_us, times_us[i]);
    return first_us;
}

void attempt_oom(struct attempt *a)
{
    a->oom_us = boot_us() + OOM_CHECK_US;
}

void attempt_open_attach_socket(struct attempt *a)
{
    const struct jobdir_spec *s = a->spec;
    struct err e = ERR_INIT;
    a->listen_at_us = 0;
    if (attach_listen(&a->attach, s->attach_socket, s->uid, s->gid, false, &e) < 0)
        log_line(LOG_WARN, "clients cannot attach to this job: %s", e.text);
    a->attach.no_client = true;
}

void attempt_exec(struct attempt *a)
{
    if (pause_is_out(&a->pause)) /* a new process could open the GPU that it has lent */
        attach_refuse_pending(&a->attach, "the job is paused, and has left its GPU");
    else if (a->stage == STAGE_RUNNING)
        job_execs_start(&a->execs, a->spec, &a->tree.cgroup, &a->attach);
    else
        attach_refuse_pending(&a->attach,
                              a->stage == STAGE_HELD
                                  ? "the job has not started yet: it is waiting for its client"
                                  : "the job is ending");
}

/* If a task dies of this signal, its other processes have until `until_us` to handle it. */
static bool deliver_signal(struct attempt *a, const struct job_signal *s, bool is_warning,
                           int64_t until_us)
{
    auto_free pid_t *shells = mem_new(a->spec->task_count * sizeof *shells);
    struct signal_targets targets = { .tree = &a->tree,
                                      .execs = &a->execs,
                                      .shells = shells,
                                      .contained = a->spec->job.container.image,
                                      .is_warning = is_warning,
                                      .workers = &a->workers,
                                      .until_us = until_us };
    for (size_t i = 0; i < a->spec->task_count; i++)
        if (a->tasks[i].running)
            shells[targets.count++] = a->tasks[i].process.pid;
    if (s->signal != SIGKILL)
        a->passed = (struct forwarded_signal){ s->signal, until_us };
    else if (s->step == JOB_SIGNAL_NO_STEP)
        mps_clients_terminate(a->spec, &a->tree, SIGKILL);
    return signal_deliver(s, &targets);
}

/* Sends the time limit warning signal (--signal). Returns false if no process was its target. */
static bool warn(struct attempt *a, int64_t until_us)
{
    const struct job_warn_signal *w = &a->spec->job.warning;
    a->warned = true;
    pause_let_save(a);
    return deliver_signal(
        a, &(struct job_signal){ .signal = w->signal, .to = w->to, .step = JOB_SIGNAL_NO_STEP },
        true, until_us);
}

/* SIGTERM asks a program to end, and many then exit with 0 although their work is unfinished. */
static void warn_of_limit(struct attempt *a, int64_t now_us)
{
    if (!stops_announce_limit(a, limit_at(a) - now_us))
        return;
    if (warn(a, limit_at(a)) && a->spec->job.warning.signal == SIGTERM)
        a->cut_short = true;
}

void attempt_signal(struct attempt *a, const struct job_signal *s)
{
    if (a->stage != STAGE_RUNNING)
        return;
    stops_log_signal(a, s->signal, "as requested");
    if (s->signal != SIGCONT || !pause_is_out(&a->pause))
        (void)deliver_signal(a, s, false,
                             boot_us() + a->spec->kill_grace_us); /* nobody awaits it */
}

void attempt_tick(struct attempt *a, int64_t now_us)
{
    if (a->listen_at_us && now_us >= a->listen_at_us)
        attempt_open_attach_socket(a);
    attach_tick(&a->attach, now_us);
    if (a->oom_us && now_us >= a->oom_us)
        stops_check_memory(a, now_us);
    if (a->shell_guard.poll_us && now_us >= a->shell_guard.poll_us)
        shell_guard_poll(&a->shell_guard, &a->tree, now_us);
    if (a->workers.poll_us && now_us >= a->workers.poll_us)
        worker_guard_poll(&a->workers, now_us);
    if (reminder_at(a) && now_us >= reminder_at(a))
        stops_remind_client(a, limit_at(a) - now_us);
    if (warning_at(a) && now_us >= warning_at(a))
        warn_of_limit(a, now_us);
    int64_t at = stage_deadline(a);
    if (at == 0 || now_us < at)
        return;
    if (a->stage == STAGE_HELD)
        stops_no_client(a);
    else if (a->stage == STAGE_RUNNING)
        stops_time_limit(a);
    else if (a->stage == STAGE_LINGERING)
        stops_leftovers(a);
    else if (a->stage == STAGE_CLEANUP || (a->running == 0 && a->ending.signal == SIGKILL))
        kill_remaining(a, now_us);
    else
        send_next_signal(a, now_us);
    if (outlasts_sigkill(a, now_us))
        report_survivor(a, now_us);
}

/* ---- the tasks ---------------------------------------------------------- */

static int64_t used_us(const struct rusage *u)
{
    return (int64_t)(u->ru_utime.tv_sec + u->ru_stime.tv_sec) * CLOCK_SECOND + u->ru_utime.tv_usec +
           u->ru_stime.tv_usec;
}

static bool is_outside_task_groups(void *user, pid_t pid)
{
    const struct attempt *a = user;
    for (size_t i = 0; i < a->spec->task_count; i++)
        if (getpgid(pid) == a->tasks[i].process.pid)
            return false;
    return true;
}

/* A client's signals reach only the tasks' process groups, so send SIGTERM to the others too. */
static void continue_termination(struct attempt *a)
{
    a->stage = STAGE_TERMINATING;
    const struct worker_signal request = { .signal = SIGTERM,
                                           .until_us = a->passed.until_us,
                                           .purpose = SIGNAL_ENDS_JOB,
                                           .resumes = true,
                                           .chosen = is_outside_task_groups,
                                           .user = a };
    if (a->passed.signal == SIGTERM)
        worker_guard_signal(&a->workers, &a->tree, &request, boot_us());
}

static bool is_in_task_groups(void *user, pid_t pid)
{
    return !is_outside_task_groups(user, pid);
}

static void forward_sigterm(struct attempt *a, int64_t now_us)
{
    const struct worker_signal request = { .signal = SIGTERM,
                                           .until_us = now_us + a->spec->kill_grace_us,
                                           .purpose = SIGNAL_REQUESTED,
                                           .chosen = is_in_task_groups,
                                           .user = a };
    worker_guard_signal(&a->workers, &a->tree, &request, now_us);
}

static void signal_task_groups(struct attempt *a, int sig, int64_t now_us)
{
    /* A container's runtime forwards the signal, and may run outside the tree. */
    if (sig == SIGTERM && !a->spec->job.container.image) {
        forward_sigterm(a, now_us);
        return;
    }
    for (size_t i = 0; i < a->spec->task_count; i++)
        if (a->tasks[i].running)
            forwarders_signal_group(a->tasks[i].process.pid, sig);
}

/* If only orphans are left, another terminating signal ends their grace period. */
void attempt_forward_signal(struct attempt *a, int sig)
{
    int64_t now_us = boot_us();
    bool ends = sig == SIGINT || sig == SIGTERM || sig == SIGQUIT;
    if (a->stage == STAGE_TERMINATING && a->running == 0 && ends) {
        a->ending.due_us = now_us;
        return;
    }
    bool is_repeated = sig == SIGTERM && a->ending.signal == SIGKILL;
    if (a->stage >= STAGE_RUNNING && !is_repeated)
        signal_task_groups(a, sig, now_us);
    a->passed = (struct forwarded_signal){ sig, now_us + a->spec->kill_grace_us };
}

static void task_ended(struct attempt *a, unsigned i, int status, const struct rusage *used)
{
    struct attempt_task *t = &a->tasks[i];
    struct now now = clock_now();
    t->running = false;
    a->running--;
    t->exit.task = (int)i;
    t->exit.ended_boot_us = now.boot_us;
    t->exit.ended_wall_us = now.wall_us;
    t->exit.cpu_us = used_us(used);
    if (a->spec->job.request.auto_mem) /* its largest process; a cgroup's figure replaces that */
        t->exit.mem_peak_bytes = (uint64_t)used->ru_maxrss << 10;
    (void)tree_usage(&a->tree, i, &t->exit); /* the next call handles OOM kills */
    stops_check_oom_kills(a, i);
    if (t->yield_until_us) /* its work is unfinished, even if it saved and exited with 0 */
        exit_status_of_task(W_EXITCODE(0, SIGKILL), 1, a->stop, &t->exit);
    else if (!task_report(&t->process, &t->exit))
        exit_status_of_task(status, t->oom_killed, a->stop, &t->exit);
    if (exit_status_is_failure(&t->exit) && a->first_failed < 0)
        a->first_failed = (int)i;
    bool last = a->running == 0,
         ends_others = exit_status_is_failure(&t->exit) && !a->spec->job.keep_going;
    if (a->stage == STAGE_RUNNING && (last || ends_others) &&
        termination_after_forwarded_signal(&a->ending, &a->passed, status))
        continue_termination(a);
    if (last)
        on_last_task_exit(a);
    a->must_end = a->must_end || ends_others;
}

void attempt_reap(struct attempt *a)
{
    for (;;) {
        int status;
        struct rusage used;
        pid_t pid = wait4(-1, &status, WNOHANG, &used);
        if (pid <= 0)
            break;
        if (job_execs_reaped(&a->execs, pid, status))
            continue;
        for (unsigned i = 0; i < a->spec->task_count; i++)
            if (a->tasks[i].running && a->tasks[i].process.pid == pid)
                task_ended(a, i, status, &used);
    }
    if (a->must_end) {
        a->must_end = false;
        stops_task_failed(a, (unsigned)a->first_failed);
    }
}

unsigned attempt_own_tasks(const struct jobdir_spec *s)
{
    return s->job.srun_tasks ? 1 : (unsigned)s->task_count;
}

void attempt_release(struct attempt *a)
{
    int dev_null = open("/dev/null", O_RDONLY | O_CLOEXEC);
    a->stage = STAGE_RUNNING;
    a->oom_us = boot_us() + CLOCK_SECOND;
    if (a->spec->job.attached)
        advise_first_client(a);
    for (unsigned i = 0; attempt_own_tasks(a->spec) > 1 && i < attempt_own_tasks(a->spec); i++)
        task_await(&a->tasks[i].process);
    for (unsigned i = 0; i < attempt_own_tasks(a->spec); i++) {
        int streams[3];
        bool attached = a->spec->job.attached;
        if (attached)
            attach_streams(&a->attach, streams);
        if (i > 0)
            streams[0] = dev_null; /* only task 0 gets stdin */
        struct err e = ERR_INIT;
        if (task_release(&a->tasks[i].process, attached ? streams : NULL, i == 0 && a->attach.pty,
                         &e) < 0)
            log_line(LOG_WARN, "task %u: %s", i, e.text); /* it already died and will be reaped */
    }
    if (dev_null >= 0)
        (void)close(dev_null); /* the tasks have their copies */
    attach_close_task_streams(&a->attach);
    if (a->spec->attach_socket && !a->spec->job.attached && !a->attach.path)
        a->listen_at_us = boot_us() + LISTEN_DELAY_US;
    KILLPOINT(SUPERVISE_LETGO);
}
