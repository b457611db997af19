/* The table of live jobs, and their state transitions. */
#include "daemon/jobs/internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/macros.h"
#include "core/sched/spare/spare_demand.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/auto_sizing.h"
#include "daemon/jobs/dependency_counts.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/off_gpu.h"
#include "daemon/jobs/readmission.h"
#include "daemon/jobs/saved_preemptions.h"
#include "daemon/jobs/saved_reservations.h"
#include "daemon/jobs/host_crash.h"
#include "daemon/jobs/start_retries.h"
#include "daemon/reconfig/reconfig.h"
#include "daemon/users/users.h"
#include "core/gpu/health_cause.h"
#include "core/job/charge.h"
#include "config/sched_policy.h"
#include "core/sched/node/dominant_share.h"
#include "daemon/store/gpu_records.h"
#include "core/messages/reason.h"
#include "core/sched/extension/time_extension.h"
#include "core/sched/moves/moves.h"
#include "daemon/store/job_update.h"
#include "daemon/store/retries.h"
#include "host/driver/host_memory.h"

static void job_free(struct job *j)
{
    if (j->attempt)
        attempt_free(j);
    if (j->moving)
        port_release(j);
    eligibility_remove_job(j);
    job_name_free(j);
    free(j->reason);
    json_decref(j->why);
    job_storage_free(&j->daemon->jobs->storage, j);
}

void job_forget(struct job *j)
{
    struct jobs *jobs = j->daemon->jobs;
    job_log_forget(j);
    (void)map_remove(&jobs->all, j->id); /* known to exist */
    job_free(j);
    if (!jobs->all.count)
        job_storage_shrink(&jobs->storage);
}

void jobs_done(struct daemon *d)
{
    struct job *j;
    for (size_t i = 0; (j = map_next(&d->jobs->all, &i));)
        job_free(j);
    map_done(&d->jobs->all);
    map_done(&d->jobs->auto_owners);
    job_storage_done(&d->jobs->storage);
    eligibility_done(d);
    sweeps_done(d->jobs);
    start_retries_done(d->jobs);
    saved_reservations_done(d);
    json_decref(d->jobs->callers.all);
    d->jobs->callers = (struct caller_watch){};
    d->jobs->crash_watch = (struct crash_watch){};
    job_counts_done(d);
    free(d->jobs->active);
    d->jobs->active = NULL;
    d->jobs->active_count = d->jobs->active_alloc = 0;
    sched_free(d->sched);
    d->sched = NULL;
}

struct job *jobs_add(struct daemon *d, const struct job_row *row)
{
    struct job *j = job_storage_alloc(&d->jobs->storage);
    *j = (struct job){ .facts = row->facts,
                       .daemon = d,
                       .charged_gpu_us = (double)row->charged_ppm_us / PPM,
                       .expected_wall_us = row->expected_wall_us,
                       .notify_flags = (uint8_t)row->notify_flags,
                       .verdict = row->verdict,
                       .next_run = (uint8_t)row->next_run,
                       .attempts = row->last.attempt };
    j->user = intern(d, row->user);
    j->account = intern(d, row->account);
    j->qos = intern(d, row->qos);
    job_name_store(j, row->name);
    if (row->reason && row->reason[0])
        j->reason = text_dup(row->reason);
    j->why = json_incref(row->why);
    map_put(&d->jobs->all, j->id, j);
    job_counts_add(j);
    jobs_queue(j);
    sweeps_add_job(j);
    start_retries_add_job(j);
    eligibility_add_job(j, row->array_id);
    return j;
}

/* Start of charging on this boot's clock, even if the attempt was placed in an earlier boot. */
static int64_t charged_since(const struct attempt *a, int64_t placed_wall_us, struct now now)
{
    int64_t since = a->started_boot_us ? a->started_boot_us : a->placed_boot_us;
    int64_t age = a->started_wall_us ? now.wall_us - placed_wall_us : 0;
    return since ? since : now.boot_us - (age > 0 ? age : 0);
}

/* Loads an attempt that was active when the previous divvyd exited. */
static void load_attempt(struct job *j, const struct attempt_row *row)
{
    bool this_boot = strcmp(row->boot_id, clock_boot_id()) == 0;
    struct attempt *a = attempt_new(j, row->attempt, &row->place);
    port_reserve(j);
    a->placed_boot_us = this_boot ? row->placed_boot_us : 0;
    int64_t started_us = row->started_boot_us + j->off_gpu_us;
    a->started_boot_us = this_boot ? started_us : 0;
    a->started_wall_us = row->started_wall_us;
    a->exit = row->exit;
    a->stopped_by = row->stop;
    a->samples = row->samples;
    a->samples.sampled_boot_us = this_boot ? row->samples.sampled_boot_us : 0;
    if (!this_boot && row->started_boot_us && row->samples.sampled_boot_us > started_us)
        a->ran_before_reboot_us = row->samples.sampled_boot_us - started_us;
    a->idle.cpu_us = -1;
    a->fault = row->fault;
    a->fault.boot_us = this_boot ? row->fault.boot_us : 0;
    a->samples_peak_saved = row->samples.mem_peak_bytes;
    a->since_boot_us = charged_since(a, row->placed_wall_us, clock_now());
}

static int load_job(const struct job_row *row, void *arg)
{
    struct job *j = jobs_add(arg, row);
    if (j->state != JOB_PENDING)
        load_attempt(j, &row->last);
    else if (j->moving)
        port_reserve(j);
    return 0;
}

/* Returns 1 at the first job that is too old to count. */
static int load_recent_job(const struct job_row *row, void *arg)
{
    const struct daemon *d = arg;
    struct sched_job job = { .facts = row->facts,
                             .submit_us = jobs_submit_boot_us(row->submit_wall_us) };
    if (job.submit_us + SPARE_HISTORY_US <= clock_now().boot_us)
        return 1;
    if (job_state_ended(row->state) && !row->tenant)
        sched_restore_ended(d->sched, &job, row->last.attempt > 0);
    return 0;
}

/* A colleague's last job can lie behind all tasks of a large sweep. */
static int load_recent_jobs(struct daemon *d, struct err *e)
{
    enum { RECENT_JOBS_MAX = 50000 };
    const struct job_query latest = { .limit = RECENT_JOBS_MAX };
    int r = store_each_job(d->store, &latest, load_recent_job, d, e);
    return r < 0 ? r : 0;
}

static void restore_in_scheduler(struct job *j)
{
    job_start_in_scheduler(j, j->attempt->since_boot_us);
    job_restore_needs(j);
    if (j->state == JOB_ENDING || job_is_paused_for_other(j))
        sched_mark_leaving(j->daemon->sched, j->id);
    share_records_correct_service(j);
}

static int load_records(struct job *j, struct err *e)
{
    int r = pause_record_load(j, e);
    if (r >= 0)
        r = share_records_load(j, e);
    if (r < 0)
        return r;
    if (job_is_away(j))
        off_gpu_reschedule(j);
    else
        restore_in_scheduler(j);
    return 0;
}

static int count_queue_gpu(const struct gpu_row *row, void *arg)
{
    *(uint32_t *)arg += row->pool == POOL_QUEUE;
    return 0;
}

static void adapt_to_personal_queue(struct sched_policy *policy)
{
    policy->dominant_charge = false;
    policy->smallest_gpu_first = false;
    if (!policy->service_gpus)
        policy->service_gpus = UINT32_MAX; /* there is nobody to leave GPUs to */
}

int jobs_load(struct daemon *d, struct err *e)
{
    struct sched_policy policy = policy_from_config(&d->config);
    d->jobs->host_memory_bytes = host_memory_bytes(d->paths.driver_root);
    node_policy(d, &policy);
    if (d->personal)
        adapt_to_personal_queue(&policy);
    d->sched = sched_new(&policy);
    policy_load(d->sched, &d->config);
    saved_preemptions_restore(d);
    uint32_t gpus = 0; /* jobs that have ended meanwhile are charged before the first snapshot */
    int r = store_each_gpu(d->store, count_queue_gpu, &gpus, e);
    sched_expect_gpus(d->sched, gpus);
    if (r == 0)
        r = accounts_usage_load(d, e);
    if (r == 0)
        r = start_estimates_load(d, e);
    d->jobs->next_wall_us = d->jobs->next_retry_wall_us = INT64_MAX;
    if (r == 0)
        r = eligibility_load(d, e);
    if (r == 0)
        r = store_each_live_job(d->store, load_job, d, e);
    for (size_t i = 0; r == 0 && i < d->jobs->active_count; i++)
        r = load_records(d->jobs->active[i], e);
    if (r == 0 && policy.long_jobs.spare_auto)
        r = load_recent_jobs(d, e);
    readmission_request_all(d);
    gpus_changed(d);
    return r;
}

void jobs_name_array_tasks(const struct daemon *d, struct reason *r)
{
    for (struct reason_clause *c = r->clauses; c < r->clauses + r->count; c++) {
        uint64_t id = c->holder.kind == HOLDER_JOB ? c->holder.job_id : c->job;
        const struct job *j = id ? jobs_find(d, id) : NULL;
        if (!j)
            continue;
        c->array_id = j->array_id;
        c->array_index = j->array_index;
    }
}

static int label_row(const struct job_row *row, void *label)
{
    *(struct job_label *)label = job_label(&row->facts);
    return 0;
}

struct job_label jobs_label(const struct daemon *d, uint64_t id)
{
    const struct job *j = jobs_find(d, id);
    struct job_label label = j ? job_label(&j->facts) : job_label_of(id, 0, 0);
    struct job_query q = { .id = id, .limit = 1 };
    if (!j && id)
        (void)store_each_job(d->store, &q, label_row, &label, NULL); /* the ID will do */
    return label;
}

int job_write(struct job *j, enum job_state state, enum job_state verdict, const struct reason *why,
              struct now now, struct err *e)
{
    struct daemon *d = j->daemon;
    AUTO(text) struct text words = TEXT_INIT;
    struct reason named = {};
    if (why)
        named = *why;
    jobs_name_array_tasks(d, &named); /* the jobs may be gone when the reason is read */
    format_reason(&words, &named, now);
    struct now at = now;
    if (j->attempt && job_state_ended(state))
        at.wall_us = ledger_ended_wall_us(j->attempt, now);
    int r = store_set_state(d->store, j->id, state, verdict, why ? words.buf : NULL, at, e);
    if (r < 0 || !why)
        return r;
    auto_json json_t *facts = why->count ? reason_to_json(&named) : NULL;
    if (facts || j->why || state == JOB_PREPARING) /* its port and resource needs have changed */
        r = store_set_why(d->store, &j->facts, facts, e);
    if (r < 0)
        return r;
    free(j->reason);
    j->reason = text_take(&words);
    json_decref(j->why);
    j->why = take_ptr(facts);
    return 0;
}

/* If the wall clock was set while the job ran, recomputes the start time on the new clock. */
static void correct_start_time(struct job *j, struct now now)
{
    struct err e = ERR_INIT;
    struct attempt *a = j->attempt;
    struct now at = { .boot_us = a->started_boot_us - j->off_gpu_us };
    at.wall_us = now.wall_us - (now.boot_us - at.boot_us);
    int64_t off_us = at.wall_us - a->started_wall_us;
    if (!a->started_boot_us || (off_us > -CLOCK_SECOND && off_us < CLOCK_SECOND))
        return;
    a->started_wall_us = at.wall_us;
    if (store_attempt_started(j->daemon->store, j->id, a->number, at, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
}

static bool has_changed_time(const struct job *j)
{
    bool has_used_time = j->spent_us || j->earlier_run_us;
    return has_used_time || j->extended_us || share_time_applies(&j->facts);
}

static void reset_time_limit(struct job *j)
{
    struct err e = ERR_INIT;
    job_time_on_requeued(&j->facts);
    job_time_on_bound(&j->facts, job_pending_bound_us(j));
    struct sched_job scheduled = job_as_scheduled(j);
    sched_change_time_limit(j->daemon->sched, &scheduled);
    if (store_set_attrs(j->daemon->store, &j->facts, j->notify_flags, j->why, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
}

/* The next attempt has not been paused. */
static void forget_time_off(struct job *j)
{
    struct err e = ERR_INIT;
    j->off_gpu_us = j->left_wall_us = 0;
    if (store_set_why(j->daemon->store, &j->facts, j->why, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
}

/* The scheduler does not know a job that was stuck or away, and only takes a running one back into the queue. */
static void return_to_scheduler(struct job *j, struct now now)
{
    jobs_queue(j);
    sched_start(j->daemon->sched, j->id, NULL, 0, now.boot_us);
}

/* Closes the attempt of a job that was requeued or has ended. */
static void leave_attempt(struct job *j, struct now now)
{
    struct daemon *d = j->daemon;
    struct err e = ERR_INIT;
    struct attempt *a = j->attempt;
    bool is_unscheduled = off_gpu_close(j) || a->stuck_boot_us;
    int64_t end = a->exit.ended_boot_us ? a->exit.ended_boot_us : now.boot_us;
    if (a->stuck_boot_us)
        end = a->stuck_boot_us;
    int64_t resized = a->started_boot_us + (a->shares ? a->shares->booked_us : 0);
    if (a->faulted) /* time lost to a fault is not charged, back to the last resize */
        end = resized;
    if (a->started_wall_us && !a->started_boot_us) /* nor is an attempt lost in a reboot */
        end = a->since_boot_us;
    uint64_t charge = a->shares ? (uint64_t)(a->shares->booked.held * PPM) : 0;
    if (a->started_boot_us && end > resized)
        charge += charge_dominant_ppm(&a->place) * (uint64_t)(end - resized);
    share_records_delete(j);
    correct_start_time(j, now);
    enum job_state outcome = j->state == JOB_PENDING ? JOB_PENDING : j->verdict;
    const struct job_exit *x = a->exit.kind == EXIT_NONE ? NULL : &a->exit;
    struct now ended = { .boot_us = now.boot_us, .wall_us = ledger_ended_wall_us(a, now) };
    if (store_end_attempt(d->store, j->id, a->number, outcome, x, charge, ended, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
    if (ledger_add_attempt(j, outcome, now, &e) < 0)
        log_line(LOG_ERROR, "cannot record the history of job %" PRIu64 ": %s", j->id, e.text);
    if (a->pause && j->state == JOB_PENDING)
        forget_time_off(j);
    if (is_unscheduled && j->state == JOB_PENDING)
        return_to_scheduler(j, now);
    if (j->state == JOB_PENDING && !j->moving && has_changed_time(j))
        reset_time_limit(j);
    if (j->state == JOB_PENDING)
        sched_requeue(d->sched, j->id, is_unscheduled ? now.boot_us : end);
    else
        sched_end(d->sched, j->id, end);
    job_save_usage(j, now);
    gpus_changed(d);
}

static void notify_transition(struct job *j, enum job_event ev)
{
    if (j->state != JOB_RUNNING && ev != JOB_EV_REQUEUE && !job_state_ended(j->state))
        return;
    struct reason why;
    job_why(j, &why);
    job_notify_reason(j,
                      j->state == JOB_RUNNING ? NOTIFICATION_START
                      : ev == JOB_EV_REQUEUE  ? NOTIFICATION_REQUEUE
                                              : NOTIFICATION_END,
                      j->reason, &why);
}

/* These events can be recovered from the job directory and release nothing: commit lazily. */
static bool is_recorded_in_job_dir(enum job_event ev)
{
    return ev == JOB_EV_STARTED || ev == JOB_EV_EXITED;
}

/* These events make the previous reason obsolete. */
static bool clears_reason(enum job_event ev)
{
    return ev == JOB_EV_PLACE || ev == JOB_EV_STARTED || ev == JOB_EV_EXITED;
}

/* An operator puts a job first of all for one start, or it could requeue itself for more. */
static void use_up_operators_choice(struct job *j)
{
    struct err e = ERR_INIT;
    if (j->next_of_all && job_set_next(j, j->next_wall_us, false, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
}

int job_set_next_run(struct job *j, enum job_next_run next_run, struct err *e)
{
    struct daemon *d = j->daemon;
    if (j->next_run == next_run || j->next_run == NEXT_RUN_NEVER)
        return 0;
    if (!commit_begin_write(d))
        return commit_write_error(d, e);
    int r = store_set_next_run(d->store, j->id, next_run, e);
    if (r < 0)
        return r;
    j->next_run = (uint8_t)next_run;
    api_job_changed(d->api, j->id);
    return 0;
}

/* The next attempt has a verdict of its own, and a requeue counts for one run. */
static void reset_outcome(struct job *j)
{
    struct err e = ERR_INIT;
    j->verdict = JOB_PENDING; /* as stored */
    if (job_set_next_run(j, NEXT_RUN_BY_EXIT, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
}

/* Tells those who wait for the job, or keep records of it, about its new state. */
static void propagate_state(struct job *j)
{
    start_retries_on_state_change(j);
    if (j->state == JOB_PENDING) {
        j->daemon->jobs->auto_sized_for = 0;
        readmission_request(j);
        eligibility_schedule_times(j);
        eligibility_on_hold_change(j);
    } else if (j->state == JOB_RUNNING || job_state_ended(j->state)) {
        eligibility_on_state_change(j);
        failure_limit_apply(j);
    }
    if (j->state == JOB_RUNNING)
        start_estimates_on_start(j);
    if (j->state == JOB_RUNNING && j->resumable)
        j->daemon->schedule = true; /* it can move from now on */
}

/* These are saved with the new attempt's other attributes. */
static void forget_warnings(struct job *j)
{
    if (!j->moving)
        j->time_warned_us = 0;
    j->window_stop_us = j->waiting_stop_us = 0;
    j->missed_busy_sample = j->load_joint = false;
}

/* A move leads from `ending` through `pending` to `running`. Any other event ends it (moved.h). */
static void follow_move(struct job *j, enum job_event ev, enum job_state to)
{
    bool lost_slice = ev == JOB_EV_UNREADY && !sched_move_member(j->daemon->sched, j->id);
    bool breaks_off = lost_slice || ev == JOB_EV_EXITED || ev == JOB_EV_VANISHED;
    if (j->moving && lost_slice)
        job_log(j, LOG_NOTE, "requeued: " JOB_NOT_MOVED);
    if (breaks_off || to == JOB_RUNNING || job_state_ended(to))
        j->moving = false;
    if (to == JOB_PENDING && !j->moving)
        j->moved_down = false;
    if (!j->moving && !j->attempt)
        port_release(j);
}

/* An attempt whose exec fails has a start time too. */
static bool has_started_program(const struct attempt *a)
{
    return a->started_wall_us && a->exit.kind != EXIT_NOT_STARTED;
}

static int write_event(struct job *j, enum job_event ev, enum job_state to,
                       const struct reason *why, struct now now, struct err *e)
{
    static const struct reason nothing; /* too large to clear on every call */
    if (!why && clears_reason(ev))
        why = &nothing;
    if (ev == JOB_EV_PLACE)
        forget_warnings(j);
    if (j->resumable)
        follow_move(j, ev, to);
    if (ev == JOB_EV_REQUEUE && has_started_program(j->attempt)) {
        j->has_run = true;
        j->past_run_us += job_attempt_run_us(j, now);
    }
    bool has_new_facts = j->resumable || ev == JOB_EV_REQUEUE;
    int r = job_write(j, to, to == JOB_ENDING ? j->verdict : JOB_PENDING, why, now, e);
    return r < 0 || !has_new_facts ? r : store_set_why(j->daemon->store, &j->facts, j->why, e);
}

bool job_transition(struct job *j, enum job_event ev, const struct reason *why)
{
    struct daemon *d = j->daemon;
    struct err e = ERR_INIT;
    struct now now = clock_now();
    enum job_state to = j->state;
    if (!(is_recorded_in_job_dir(ev) ? commit_begin_lazy_write(d) : commit_begin_write(d)))
        return false;
    if (job_next_state(j->state, ev, j->verdict, &to, &e) < 0) {
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
        return false;
    }
    bool ends_move = ev == JOB_EV_STARTED && j->moving;
    if (write_event(j, ev, to, why, now, &e) < 0) {
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
        return false;
    }
    job_counts_remove(j);
    j->state = to;
    job_counts_add(j);
    dependency_counts_forget(d, j->id);
    bool withdrawn = ev == JOB_EV_REQUEUE && j->retry_delayed; /* nothing ran */
    bool is_announced = !withdrawn && !j->moving;
    if (is_announced)
        job_log_transition(j, ev);
    if (is_announced && !ends_move)
        notify_transition(j, ev);
    if (to == JOB_RUNNING || job_state_ended(to))
        host_crash_on_state_change(j);
    if (job_state_ended(to)) {
        d->jobs->ended[to]++;
        if (!j->attempt) {
            sched_remove(d->sched, j->id);
            d->schedule = true; /* its reservation is released */
        }
        job_defer_action(j);
    }
    if (j->attempt && (job_state_ended(to) || to == JOB_PENDING))
        leave_attempt(j, now);
    if (to == JOB_PENDING && j->attempt)
        attempt_free(j);
    else if (job_state_ended(to) && j->attempt)
        attempt_retire(j);
    if (to == JOB_PENDING)
        reset_outcome(j);
    if (ev == JOB_EV_REQUEUE && is_announced)
        use_up_operators_choice(j);
    propagate_state(j);
    api_job_changed(d->api, j->id);
    return true;
}

void job_ready(struct job *j)
{
    if (job_is_kept_by_command(j))
        (void)job_unplace(j); /* a failed write reloads the state */
    else if (!job_begin_memory_wait(j))
        job_launch(j);
}

bool job_unplace(struct job *j)
{
    const struct reason nothing = {};
    if (job_awaits_memory(j))
        job_end_memory_wait(j);
    return job_transition(j, JOB_EV_UNREADY, &nothing);
}

/* Tests and benchmarks are given their GPU, and judge it themselves. */
static bool has_closed_gpu(const struct job *j)
{
    const struct placement *p = &j->attempt->place;
    for (size_t i = 0; !j->gpu_test && !j->tenant && i < p->count; i++) {
        const struct inventory_gpu *c =
            inventory_gpu_by_uuid(gpus_cached_inventory(j->daemon), p->items[i].gpu_uuid);
        if (c && !health_accepts_jobs(c->health.state) && !health_cause_is_cuda(&c->part))
            return true;
    }
    return false;
}

/* A job that was preempted, or whose GPU failed, while it was preparing gives up its placement. */
void job_launch(struct job *j)
{
    if (j->attempt->preempted_for || has_closed_gpu(j)) {
        (void)job_unplace(j); /* a failed write reloads the state */
    } else if (job_transition(j, JOB_EV_READY, NULL)) {
        j->attempt->launch = true;
        job_defer_action(j);
    }
}
