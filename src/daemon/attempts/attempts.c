/* An attempt's job directory: creates it, follows it, and passes requests to the supervisor. */
#include "daemon/attempts/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>

#include "base/disk_space.h"
#include "base/file.h"
#include "base/killpoint.h"
#include "base/log.h"
#include "daemon/attempts/pause_requests.h"
#include "daemon/attempts/systemd_units.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/moved.h"
#include "daemon/jobs/off_gpu.h"
#include "daemon/jobs/start_retries.h"
#include "daemon/jobs/stop.h"
#include "daemon/jobs/stuck.h"
#include "host/jobdir/pytorch_hook.h"
#include "daemon/gpus/fault_quarantine.h"
#include "daemon/jobs/notes/notes.h"
#include "daemon/jobs/notes/task_record.h"

/* How long a supervisor may take to acquire its lock before another one is started. */
#define LAUNCH_WAIT_US (5 * CLOCK_SECOND)

/* ---- starting ---- */

static int on_dir(sd_event_source *, const struct inotify_event *ev, void *user)
{
    struct job *j = user;
    if (ev->len && ev->name[0] == '.')
        return 0; /* a temporary file; a write that keeps failing must not trigger itself */
    if (jobdir_lock_closed(ev))
        j->attempt->launched_boot_us = 0;
    attempt_reconcile(j); /* whatever the event was */
    return 0;
}

static void watch_dir(struct job *j, const char *path)
{
    struct attempt *a = j->attempt;
    if (a->watch)
        return;
    int r = sd_event_add_inotify(j->daemon->event, &a->watch, path, IN_MOVED_TO | IN_CLOSE_WRITE,
                                 on_dir, j);
    if (r < 0 && !a->unwatched) {
        log_line(LOG_INFO, "cannot watch %s; polling it twice a second: %s", path, strerror(-r));
        j->daemon->poll_soon = true;
    }
    a->unwatched = r < 0;
}

void attempt_watch(struct job *j)
{
    auto_free char *path = jobdir_path(j->daemon->paths.jobs, j->id, j->attempt->number);
    watch_dir(j, path);
}

static int launch(struct job *j, struct err *e)
{
    struct daemon *d = j->daemon;
    struct jobdir_spec spec = {};
    auto_free char *dir = jobdir_path(d->paths.jobs, j->id, j->attempt->number);
    KILLPOINT(LAUNCH);
    int r = attempt_fill_spec(j, &spec, e);
    if (r == 0)
        r = jobdir_create(d->paths.jobs, &spec, e);
    if (r == -EEXIST && recover_corrupt_dir(d, j->id, spec.attempt))
        r = jobdir_create(d->paths.jobs, &spec, e);
    bool has_directory = r >= 0 || r == -EEXIST;
    if (has_directory)
        job_add_launch_notes(j, &spec);
    jobdir_spec_done(&spec);
    if (!has_directory)
        return r;
    KILLPOINT(FOLDER_MADE);
    watch_dir(j, dir);
    j->attempt->launched_boot_us = clock_now().boot_us;
    r = 0;
    if (d->units)
        systemd_units_start(j);
    else
        r = launcher_start(d, dir, e);
    KILLPOINT(SUPERVISOR_MADE);
    return r;
}

/* ---- following the job directory ---- */

/* Did divvyd itself stop the job, with this verdict? */
static bool was_stopped(const struct job *j, enum job_state why, const struct job_exit *x)
{
    return j->state == JOB_ENDING && j->verdict == why && x->kind == EXIT_CANCELLED;
}

static void take_exit(struct job *j, const struct job_exit *x, enum job_event ev)
{
    struct err e = ERR_INIT;
    struct daemon *d = j->daemon;
    /* Only a loss needs a reason. A cancellation keeps the one that names who requested it. */
    struct reason loss = {};
    if (job_exit_final_state(x) == JOB_LOST)
        reason_add_exit(&loss, x, 0);
    const struct reason *why = x->kind == EXIT_CANCELLED ? NULL : &loss;
    struct now now = clock_now();
    j->attempt->exit = *x;
    off_gpu_on_exit(j, x->ended_boot_us);
    samples_fill_exit(j);
    j->attempt->exit_seen_boot_us = now.boot_us;
    if (j->state == JOB_ENDING && j->verdict == JOB_OOM && x->kind == EXIT_OOM)
        why = NULL;                    /* keep the reason, which has its usage and its limit */
    if (was_stopped(j, JOB_FAILED, x)) /* its slice is gone */
        j->attempt->exit.kind = EXIT_INTERRUPTED;
    else if (was_stopped(j, JOB_TIMEOUT, x)) /* its pause has lasted too long */
        j->attempt->exit.kind = EXIT_TIMEOUT;
    else if (!was_stopped(j, JOB_PREEMPTED, x) && !was_stopped(j, JOB_OOM, x))
        j->verdict = job_exit_final_state(x);
    if (j->state != JOB_ENDING) {
        if (!job_transition(j, ev, why))
            return;
    } else if (commit_begin_lazy_write(d) &&
               job_write(j, JOB_ENDING, j->verdict, why, now, &e) < 0) {
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
    }
    attempt_try_clear(j);
}

/* The limits that are enforced for every task. */
static int enforced_limits(const struct jobdir_started *s)
{
    int all = s->task_count ? ~0 : 0;
    for (size_t i = 0; i < s->task_count; i++)
        all &= (s->tasks[i].memory_enforced ? JOB_ENFORCES_MEMORY : 0) |
               (s->tasks[i].cpu_enforced ? JOB_ENFORCES_CPU : 0) |
               (s->tasks[i].cpus_enforced ? JOB_ENFORCES_CPUS : 0) |
               (s->tasks[i].pids_enforced ? JOB_ENFORCES_PIDS : 0);
    return all;
}

static void take_limits(struct attempt *a, const struct jobdir_started *s)
{
    a->enforced = enforced_limits(s);
    a->gpu_memory_enforced = s->task_count;
    for (size_t i = 0; i < s->task_count; i++)
        a->gpu_memory_enforced = a->gpu_memory_enforced && s->tasks[i].gpus_enforced;
    if (!s->task_count)
        return;
    a->mem_bytes = s->tasks[0].mem_bytes;
    a->soft_mem = s->tasks[0].soft_mem;
    a->cpu_milli = s->tasks[0].cpu_milli;
    a->cpu_weight_milli = s->tasks[0].cpu_weight_milli;
    a->pids = s->tasks[0].pids;
    a->cpus = s->tasks[0].cpus[0] ? text_dup(s->tasks[0].cpus) : NULL;
}

static void take_pids(struct attempt *a, const struct jobdir_started *s)
{
    a->task_pids = mem_new(s->task_count * sizeof *a->task_pids);
    for (size_t i = 0; i < s->task_count; i++)
        a->task_pids[a->task_pid_count++] = s->tasks[i].process.pid;
}

static void mark_running(struct job *j)
{
    struct reason why = {};
    task_record_on_start(j);
    if (j->moving)
        moved_describe(j, &why);
    (void)job_transition(j, JOB_EV_STARTED, &why); /* a failed write reloads the state */
}

static void take_started(struct job *j, int dir)
{
    struct err e = ERR_INIT;
    struct daemon *d = j->daemon;
    struct attempt *a = j->attempt;
    struct jobdir_started s = {};
    job_import_notes(j, dir);
    task_record_import_git(j, dir);
    if (a->supervisor || jobdir_read_started(dir, &s, &e) < 0)
        return; /* already read, or not written yet */
    bool this_boot = strcmp(s.boot_id, clock_boot_id()) == 0;
    a->supervisor = s.supervisor.pid;
    a->takes_pause = s.takes_pause;
    a->started_boot_us = this_boot ? s.boot_us + j->off_gpu_us : 0;
    a->started_wall_us = s.wall_us;
    memcpy(a->isolation, s.isolation, sizeof a->isolation);
    if (s.isolation_reason[0])
        a->isolation_why = text_dup(s.isolation_reason);
    take_limits(a, &s);
    gpu_memory_limits_learn(d, a);
    take_pids(a, &s);
    output_names_on_start(j, &s);
    struct now at = { .boot_us = a->started_boot_us, .wall_us = s.wall_us };
    if (j->state == JOB_STARTING && commit_begin_lazy_write(d) &&
        store_attempt_started(d->store, j->id, a->number, at, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
    if (j->state == JOB_STARTING)
        mark_running(j);
    KILLPOINT(STARTED_READ);
    gpus_invalidate(d);
    jobdir_started_done(&s);
}

/* The attempt started in an earlier boot, or may have without the start reaching the disk. */
static bool lost_in_reboot(const struct attempt *a)
{
    return a->started_wall_us ? !a->started_boot_us : !a->placed_boot_us;
}

static void take_vanished(struct job *j, int dir, const char *why)
{
    struct now now = clock_now();
    bool went_down = lost_in_reboot(j->attempt);
    struct job_exit x = { .kind = went_down ? EXIT_INTERRUPTED : EXIT_LOST,
                          .ended_boot_us = now.boot_us,
                          .ended_wall_us = now.wall_us };
    if (went_down && j->state == JOB_ENDING && j->verdict == JOB_CANCELLED)
        x.kind = EXIT_CANCELLED; /* it was asked to stop, and has stopped */
    if (went_down)
        why = "the machine went down while it was running";
    (void)snprintf(x.text, sizeof x.text, "%s", why); /* may truncate */
    if (j->state != JOB_ENDING) {
        struct reason lost = {};
        reason_add_exit(&lost, &x, 0);
        j->verdict = JOB_LOST;
        if (!job_transition(j, JOB_EV_VANISHED, &lost))
            return;
        if (!went_down)
            job_stop_log(j, STOP_SUPERVISOR_LOST, &lost);
    }
    if (dir >= 0 && !orphans_clear(j, dir)) {
        stuck_check(j, dir, now.boot_us);
        j->daemon->poll_soon |= !job_is_stuck(j);
        return;
    }
    take_exit(j, &x, JOB_EV_VANISHED);
}

/* Quarantines only the job's GPUs. The rest of the node stays in service. */
static void quarantine_place(struct job *j, const char *why)
{
    const struct placement *p = &j->attempt->place;
    auto_free char *words = text_fmt("#%s: %s", job_label(&j->facts).text, why);
    for (size_t i = 0; i < p->count; i++)
        if (i == 0 || strcmp(p->items[i].gpu_uuid, p->items[i - 1].gpu_uuid) != 0)
            gpus_quarantine_for_fault(j->daemon, p->items[i].gpu_uuid, QUARANTINE_SCRIPT, words);
}

/* Quarantines the job's GPUs if its prolog or epilog failed. */
static void quarantine_after_exit(struct job *j, const struct jobdir_exit *x)
{
    if (x->prolog[0])
        quarantine_place(j, x->prolog);
    if (x->epilog[0])
        quarantine_place(j, x->epilog);
    /* A job without GPUs has no other placement to try. */
    if (x->prolog[0] && j->attempt->place.count && j->verdict != JOB_CANCELLED)
        (void)job_rerun_after_rule(j, STOP_PROLOG_FAULT); /* clear acts on it */
}

static void log_own_stops(const struct job *j, const struct jobdir_exit *x)
{
    for (size_t i = 0; i < x->stop_count; i++) {
        struct stop s = stop_by_rule(stop_rule_parse(x->stops[i].rule));
        job_log(j, s.author == STOP_BY_FAULT ? LOG_WARN : LOG_NOTE, "%s", x->stops[i].text);
    }
}

static void take_end(struct job *j, int dir)
{
    struct err e = ERR_INIT;
    struct jobdir_exit x = {};
    take_started(j, dir);
    if (jobdir_read_exit(dir, &x, &e) < 0) {
        take_vanished(j, dir, e.text);
        return;
    }
    KILLPOINT(EXIT_READ);
    stuck_check(j, dir, x.job.ended_boot_us); /* divvyd may have been down meanwhile */
    log_own_stops(j, &x);
    if (x.job.kind == EXIT_INTERRUPTED)
        systemd_units_suspect_shutdown(j->daemon);
    if (x.later && j->verdict == JOB_CANCELLED)
        x.job.kind = EXIT_CANCELLED; /* a failed try is no result that it could keep */
    job_stop_settle(j, &x.job);      /* first, or it would withdraw the reruns below */
    quarantine_after_exit(j, &x);
    j->attempt->reported_gpu_oom = x.gpu_oom;
    if (x.later && j->verdict != JOB_CANCELLED)
        start_retries_on_fault(j);
    take_exit(j, &x.job, JOB_EV_EXITED);
    jobdir_exit_done(&x);
}

/* Ends an attempt that was stopped before a supervisor claimed it. */
static void take_unstarted(struct job *j, int dir)
{
    struct now now = clock_now();
    struct job_exit x = { .kind = EXIT_CANCELLED,
                          .ended_boot_us = now.boot_us,
                          .ended_wall_us = now.wall_us };
    auto_close int lock = -1;
    /* A supervisor that is still starting reads `stop` once it has the lock. */
    if (dir >= 0 && (jobdir_stop(dir, JOBDIR_STOP_CANCEL, NULL, NULL) < 0 ||
                     jobdir_claim(dir, &lock, NULL) < 0))
        return; /* a supervisor holds the lock and will report the exit */
    job_stop_settle(j, &x);
    take_exit(j, &x, JOB_EV_EXITED);
}

/* A supervisor was launched recently and may not have taken its lock yet. */
static bool supervisor_is_starting(const struct attempt *a)
{
    return a->launched_boot_us && clock_now().boot_us - a->launched_boot_us < LAUNCH_WAIT_US;
}

/* The slice vanished (e.g. in a reboot) before a supervisor claimed the attempt: fail it. */
static void give_up_start(struct job *j, int dir, const struct placement_item *gone)
{
    struct err e = ERR_INIT;
    AUTO(text) struct text where = TEXT_INIT;
    auto_close int lock = -1;
    if (dir >= 0 && (jobdir_stop(dir, JOBDIR_STOP_CANCEL, NULL, NULL) < 0 ||
                     jobdir_claim(dir, &lock, NULL) < 0))
        return; /* a supervisor holds the lock and will report the exit */
    allocation_add_text(&where, &gone->part);
    (void)err_set(&e, -ENODEV, "%s was gone before it started", where.buf);
    attempt_fail_start(j, &e);
}

static void relaunch(struct job *j, int dir)
{
    if (!gpus_have_snapshot(j->daemon))
        return; /* tasks cannot be bound until the GPUs are known */
    if (supervisor_is_starting(j->attempt))
        return; /* checked again every few seconds */
    const struct placement_item *gone = recover_find_missing(j->daemon, &j->attempt->place);
    if (gone) {
        give_up_start(j, dir, gone);
        return;
    }
    j->attempt->launch = true;
    job_defer_action(j);
}

/*
 * No supervisor has claimed the attempt. For an attached job that is certain only within the boot
 * in which it was placed, because its `started` file may not have reached the disk.
 */
static void reconcile_new(struct job *j, int dir)
{
    bool lost = j->attached && !j->attempt->placed_boot_us;
    if (j->state == JOB_STARTING && !lost)
        relaunch(j, dir);
    else if (j->state == JOB_ENDING && !j->attempt->started_wall_us)
        take_unstarted(j, dir);
    else if (dir >= 0 || job_runs_again(j) || !recover_unknown_end(j))
        take_vanished(j, dir, "its job directory is missing");
}

void attempt_reconcile(struct job *j)
{
    struct err e = ERR_INIT;
    struct attempt *a = j->attempt;
    auto_close int dir = -1;
    bool placed = j->state == JOB_STARTING || j->state == JOB_RUNNING || j->state == JOB_ENDING;
    if (!a || !placed || a->launch || commit_stalled_us(j->daemon))
        return;
    if (a->exit_seen_boot_us) {
        attempt_try_clear(j);
        return;
    }
    int r = jobdir_open(j->daemon->paths.jobs, j->id, a->number, &dir, &e);
    if (r == -ENOENT) {
        reconcile_new(j, -1);
        return;
    }
    if (r == 0 && !a->watch) /* the state was reloaded */
        attempt_watch(j);
    r = r < 0 ? r : jobdir_state(dir, &e);
    if (r >= 0)
        pause_requests_read(j, dir);
    switch (r) {
    case JOBDIR_NEW:
        reconcile_new(j, dir);
        break;
    case JOBDIR_STARTING:
        break;
    case JOBDIR_STARTED_ALIVE:
        take_started(j, dir);
        stuck_check(j, dir, clock_now().boot_us);
        if (a->stop || a->limit)
            job_defer_action(j);
        break;
    case JOBDIR_STARTED_DEAD:
        take_started(j, dir);
        take_vanished(j, dir, "its supervisor died");
        break;
    case JOBDIR_ENDED:
        take_end(j, dir);
        break;
    default:
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
    }
}

/* ---- after the commit ---- */

static void write_stop(struct job *j)
{
    struct err e = ERR_INIT;
    auto_close int dir = -1;
    struct jobdir_notice notice;
    enum jobdir_stop how = job_stop_request(j, &notice);
    j->attempt->stop = false;
    KILLPOINT(STOP);
    int r = jobdir_open(j->daemon->paths.jobs, j->id, j->attempt->number, &dir, &e);
    if (r == 0)
        r = jobdir_stop(dir, how, &notice, &e);
    KILLPOINT(STOP_WRITTEN);
    j->attempt->stop = disk_is_full_error(r); /* attempt_reconcile tries again */
    if (r < 0 && r != -ENOENT)
        log_line(LOG_ERROR, "job %" PRIu64 " cannot be stopped: %s", j->id, e.text);
}

/* Sends the new time limit, shortened if necessary to meet the job's deadline. */
static void write_limit(struct job *j)
{
    struct err e = ERR_INIT;
    auto_close int dir = -1;
    struct attempt *a = j->attempt;
    int64_t from_wall_us =
        a->started_wall_us ? a->started_wall_us + j->off_gpu_us : clock_now().wall_us;
    int r = jobdir_open(j->daemon->paths.jobs, j->id, a->number, &dir, &e);
    if (r == 0)
        r = jobdir_write_limit(dir,
                               eligibility_time_limit(j, job_attempt_limit_us(j), from_wall_us),
                               j->extended_us, &e);
    a->limit = disk_is_full_error(r); /* attempt_reconcile tries again */
    if (r < 0 && r != -ENOENT)
        log_line(LOG_ERROR, "job %" PRIu64 " keeps its old time limit: %s", j->id, e.text);
}

/* The directory goes last: it shows the next divvyd that cleanup is unfinished. */
int attempt_remove_files(struct daemon *d, uint64_t job_id, uint32_t attempt, struct err *e)
{
    auto_free char *attach = attempt_attach_path(d, job_id, attempt);
    (void)unlink(attach); /* left only by a supervisor that was killed */
    auto_free char *containers = container_dir_path(d, job_id, attempt);
    (void)file_remove_tree(AT_FDCWD, containers, NULL); /* likewise */
    pytorch_hook_remove(d->paths.attach, job_id, attempt);
    char *gone = NULL;
    int r = jobdir_move_to_trash(d->paths.jobs, job_id, attempt, &gone, e);
    if (r < 0)
        return r == -ENOENT ? 0 : r;
    trash_add(&d->trash, gone);
    return 0;
}

/* The supervisor removes the cgroup itself, unless it is killed just after the job ends. */
void attempt_remove_remnants(void *user, uint64_t job_id, uint32_t attempt)
{
    struct daemon *d = user;
    const struct job *j = jobs_find(d, job_id);
    if (j && j->attempt && j->attempt->number == attempt)
        return; /* a withdrawn try's number, and so its cgroup, is in use again */
    AUTO(cgroup) struct cgroup c = CGROUP_INIT;
    const char *root = systemd_units_cgroup_root(d);
    auto_free char *name = text_fmt("%" PRIu64 ".%u", job_id, attempt);
    if (root[0] == '/' && cgroup_open(&d->cgroup_host, root, name, &c, NULL) == 0)
        gpu_memory_limits_remove(d, &c);
}

static void forget(struct job *j)
{
    struct err e = ERR_INIT;
    struct daemon *d = j->daemon;
    KILLPOINT(FOLDER_REMOVE);
    if (j->attempts && attempt_remove_files(d, j->id, j->attempts, &e) < 0)
        log_line(LOG_WARN, "job %" PRIu64 ": %s", j->id, e.text);
    KILLPOINT(FOLDER_REMOVED);
    job_forget(j);
}

void attempt_run_actions(struct job *j)
{
    struct err e = ERR_INIT;
    struct attempt *a = j->attempt;
    if (j->leftover && attempt_remove_files(j->daemon, j->id, j->leftover, &e) < 0)
        log_line(LOG_WARN, "job %" PRIu64 ": %s", j->id, e.text);
    j->leftover = 0;
    if (job_state_ended(j->state)) {
        forget(j);
        return;
    }
    if (!a)
        return;
    a->launch = a->launch && (!job_uses_mps(j) || a->mps.ready); /* else it waits for its server */
    if (a->launch) {
        a->launch = false;
        int r = launch(j, &e);
        if (r < 0 && !disk_is_full_error(r)) { /* then attempt_reconcile tries again */
            attempt_fail_start(j, &e);
            return;
        }
    }
    if (a->limit)
        write_limit(j);
    if (a->pause && a->pause->is_unwritten)
        pause_requests_write(j);
    if (a->stop && !pause_requests_delay_stop(j))
        write_stop(j);
}
