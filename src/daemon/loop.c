/* The event loop. Each iteration decides, commits, and only then responds and starts jobs. */
#include "daemon/daemon.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/signalfd.h>
#include <systemd/sd-daemon.h>

#include "base/killpoint.h"
#include "base/location/id_prefix.h"
#include "base/log.h"
#include "daemon/handlers/handlers.h"
#include "daemon/handlers/history_worker.h"
#include "daemon/attempts/attempts.h"
#include "daemon/attempts/ram_growth.h"
#include "daemon/attempts/systemd_units.h"
#include "daemon/attempts/user_sessions.h"
#include "daemon/benchmarks/benchmarks.h"
#include "daemon/bookings/bookings.h"
#include "daemon/gpus/gpus.h"
#include "daemon/ignored_gpus.h"
#include "daemon/reconfig/reconfig.h"
#include "daemon/reconfig/mode_services.h"
#include "daemon/reconfig/blockers.h"
#include "daemon/reconfig/outside_users.h"
#include "daemon/events/events.h"
#include "daemon/filter/filter.h"
#include "daemon/health/cuda_check.h"
#include "daemon/health/health.h"
#include "daemon/jobs/callers.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/jobs.h"
#include "daemon/jobs/readmission.h"
#include "daemon/jobs/saved_reservations.h"
#include "daemon/jobs/host_crash.h"
#include "daemon/jobs/start_retries.h"
#include "daemon/layouts/layouts.h"
#include "daemon/leases/leases.h"
#include "daemon/store/recovery/damage.h"
#include "daemon/telemetry/idle_waiting.h"
#include "daemon/telemetry/load_history.h"
#include "daemon/maintenance/maintenance.h"
#include "daemon/maintenance/windows.h"
#include "daemon/offers/offers.h"
#include "daemon/pauses/pauses.h"
#include "daemon/users/users.h"
#include "daemon/queue/mig_advice.h"
#include "daemon/queue/mig_restore.h"
#include "daemon/queue/moves.h"
#include "daemon/queue/overtime.h"
#include "daemon/queue/queue.h"
#include "daemon/queue/time_extension.h"
#include "daemon/queue/time_warnings.h"
#include "daemon/services/services.h"
#include "daemon/sharing/borrowing.h"
#include "daemon/sharing/lost_time.h"
#include "daemon/sharing/mps_client_counts.h"
#include "daemon/sharing/mps_jobs.h"
#include "daemon/sharing/mps_servers.h"
#include "daemon/sharing/arbiters.h"
#include "daemon/sharing/sharing.h"
#include "daemon/sharing/shim_manager.h"
#include "daemon/unmanaged/slice_access.h"
#include "daemon/unmanaged/unmanaged.h"
#include "daemon/housekeeping/housekeeping.h"
#include "daemon/vgpu/vgpus.h"

#define ROUNDS_MAX 64

/* For the submitter's record of job numbers; 0 on a server with a range of its own. */
static uint64_t next_job_id(struct daemon *d)
{
    uint64_t next = 0;
    if (!d->config.first_job_id)
        (void)submit_next_job_id(d, &next, NULL); /* The jobs are accepted in any case. */
    return next;
}

static void respond_submitted(struct daemon *d, const struct deferred_reply *o)
{
    auto_free char *size_hint = submit_size_hint(d, o->id);
    api_respond_submitted(o->request, o->id, next_job_id(d), submit_gpu_types(d, o->id), o->note,
                          size_hint);
}

static void send_reply(struct daemon *d, struct deferred_reply *o)
{
    switch (o->kind) {
    case DEFERRED_SUBMITTED:
        id_prefix_set_server(api_client_server_name(o->request));
        submit_note_size(d, o->id, &o->note);
        mig_advice_note_submitted(d, o->id, &o->note);
        submit_note_share(d, o->id, &o->note);
        submit_note_lease(d, o->id, &o->note);
        bookings_note_obstacles(d, o->id, true, &o->note);
        id_prefix_set_server(NULL);
        respond_submitted(d, o);
        break;
    case DEFERRED_BATCH: /* the jobs' GPU types are known only after scheduling */
        json_put(o->json, "cards", submit_gpu_types_of(d, json_object_get(o->json, "ids")));
        json_put_u64(o->json, "next_job_id", next_job_id(d));
        mig_advice_note_batch(d, o->json);
        submit_put_size_hint(d, o->json);
        api_respond_json(o->request, take_ptr(o->json));
        break;
    case DEFERRED_OK:
        api_respond_ok(o->request, o->note);
        break;
    case DEFERRED_JSON:
        api_respond_json(o->request, take_ptr(o->json));
        break;
    case DEFERRED_JOBS:
        api_respond_jobs(o->request, take_ptr(o->jobs));
        break;
    case DEFERRED_ERROR:
        api_respond_error(o->request, &o->err);
        break;
    }
}

/* ---- event dispatch, in dependency order ---- */

void daemon_on_snapshot(struct daemon *d, struct snapshot *take)
{
    gpus_apply_snapshot(d, take);
    vgpus_rebind(d);
    process_owners_resolve(d);
    unmanaged_snapshot(d);   /* track processes that belong to no job */
    maintenance_snapshot(d); /* check the driver version */
    layouts_snapshot(d);     /* detect lost persistent layouts */
    idle_accounting_update(d, gpus_snapshot_time(d));
    if (!vgpus_are_rebinding(d))
        reconfig_recover(d); /* resolve steps whose result was lost */
    reconfig_clean_up(d);
    if (!reconfig_outcome_unknown(d))
        gpus_reconcile(d); /* otherwise the step's slice would look manually created */
    recover_slices(d);     /* stop jobs whose slice is gone */
    health_snapshot(d);    /* read health indicators */
    outside_users_snapshot(d);
    samples_take(d);
    load_history_snapshot(d);
    sharing_snapshot(d); /* enforce the memory limits of GPU shares */
    mps_client_counts_snapshot(d);
    attempts_release_ended(d); /* release GPUs that ended jobs have vacated */
    vgpus_snapshot(d);         /* start and end the leases of VMs */
    leases_snapshot(d);        /* end leases whose process has exited */
    services_snapshot(d);      /* detect hung replicas */
    filter_snapshot(d);
    gpu_cleanup_record_baseline(d);
    idle_waiting_snapshot(d);
    ignored_gpus_snapshot(d);
}

/* Runs at startup and after a failed commit. */
int daemon_load_state(struct daemon *d, struct err *e)
{
    int r = gpus_load(d, e);
    if (r == 0)
        r = reconfig_load(d, e);
    if (r == 0)
        r = jobs_load(d, e);
    if (r == 0)
        ram_growth_load(d);
    if (r == 0)
        lost_time_load(d);
    if (r == 0)
        r = job_slices_resume(d, e);
    if (r == 0)
        r = offers_load(d, e);
    if (r == 0)
        r = layouts_load(d, e);
    if (r == 0)
        r = leases_load(d, e);
    if (r == 0)
        r = vgpus_load(d, e);
    if (r == 0)
        r = unmanaged_load(d, e);
    if (r == 0)
        r = health_load(d, e);
    if (r == 0)
        r = maintenance_load(d, e);
    if (r == 0)
        r = services_load(d, e);
    if (r == 0)
        r = benchmarks_load(d, e);
    if (r == 0)
        r = bookings_load(d, e);
    if (r == 0)
        r = outside_users_load(d, e);
    if (r == 0)
        r = mig_restore_load(d, e);
    if (r == 0)
        r = moves_load(d, e);
    if (r == 0)
        r = maintenance_windows_load(d, bookings_list_overlapping, e);
    if (r == 0)
        overtime_load(d);
    return store_explain_damage(d->store, r, e);
}

/* Reverse order of daemon_load_state. */
void daemon_unload_state(struct daemon *d)
{
    maintenance_windows_done(d);
    moves_done(d);
    mig_restore_done(d);
    bookings_done(d);
    benchmarks_done(d);
    services_done(d);
    maintenance_done(d);
    health_done(d);
    unmanaged_done(d);
    vgpus_done(d);
    leases_done(d);
    layouts_done(d);
    offers_done(d);
    jobs_done(d);
    reconfig_unload(d);
    gpus_done(d);
}

/* Marks the holders in a new inventory. Unmanaged processes get what is left. */
static void mark_allocations(struct daemon *d)
{
    jobs_mark_allocations(d);
    pauses_mark_gpus(d);
    leases_mark_allocations(d);
    unmanaged_mark_allocations(d);
}

/* Lets each module annotate the new inventory. */
static void mark_inventory(struct daemon *d)
{
    sharing_mark(d);
    mps_servers_mark(d);
    mps_client_counts_mark(d);
    leases_mark_pod_limits(d);
    offers_mark(d);
    layouts_mark(d);
    benchmarks_mark(d);
    health_mark(d);
    maintenance_mark(d);
    bookings_mark(d);
    vgpus_mark(d);
    blockers_mark(d);
    outside_users_mark(d);
    mig_restore_mark(d);
    reconfig_unlock(d);
}

const struct inventory_callbacks daemon_inventory_callbacks = {
    .expect = reconfig_predict_gpu,
    .hold = mark_allocations,
    .mark = mark_inventory,
};

/* ---- event loop ---- */

/*
 * This iteration's writes were lost, so the in-memory state is wrong. Discard it and reload it, as
 * at startup. Running jobs are not affected.
 */
static void reload_after_failed_commit(struct daemon *d, const struct err *why)
{
    struct err e = ERR_INIT;
    commit_log(d, "cannot save the latest changes: ", why);
    leases_on_commit_failed(d, why);
    vgpus_on_commit_failed(d, why);
    deferred_replies_send(d, send_reply, why);
    notify_discard(d->notify);
    users_on_commit_failed(d);
    events_on_commit_failed(d);
    api_notify_events(d->api);
    mode_services_on_commit_failed(d);
    job_log_on_commit_failed(d);
    jobs_drop_deferred(d);
    reconfig_reset_state(d);
    commit_stall(d, why);
    struct health_tracker *ill = health_detach(d);
    daemon_unload_state(d);
    int r = daemon_load_state(d, &e);
    health_restore(d, ill);
    if (r < 0) {
        log_line(LOG_ERROR, "cannot read the database either; exiting: %s", e.text);
        (void)sd_event_exit(d->event, EXIT_FAILURE); /* cannot fail on our own loop */
        return;
    }
    gpus_forget_snapshot(d);
    driver_workers_refresh(gpus_driver_workers(d));
}

/* Each module names the MPS servers that it needs. The others are stopped after the commit. */
static void require_mps_servers(struct daemon *d)
{
    mps_servers_begin(d);
    mps_jobs_tick(d);
    leases_require_mps_servers(d);
}

static void run_deferred_actions(struct daemon *d)
{
    struct job *j;
    while ((j = jobs_take_deferred(d))) {
        pauses_prepare_launch(j);
        cuda_checks_prepare_launch(j);
        sharing_prepare_launch(j);
        services_prepare_launch(j);
        shim_prepare_launch(j);
        attempt_run_actions(j);
    }
    shim_update(d);
    ceilings_enforce(d);
}

static void tick_before_scheduling(struct daemon *d)
{
    offers_expire(d);
    leases_tick(d);
    unmanaged_tick(d);
    health_tick(d);
    maintenance_tick(d);
    benchmarks_tick(d);
    if (!maintenance_driver_released(d) && !maintenance_versions_unchecked(d))
        layouts_tick(d);
    vgpus_tick(d);
    cuda_checks_tick(d);
    callers_tick(d);
    readmission_tick(d);
    eligibility_check_times(d);
    start_retries_tick(d);
    host_crash_tick(d);
    node_tick(d);
    maintenance_windows_expire(d);
    bookings_tick(d);
    eligibility_tick(d);
    moves_restore(d);
    saved_reservations_restore(d);
    resize_tick(d);
    ram_growth_tick(d);
}

/* Returns true if there may be more work to do without waiting. */
static bool run_round(struct daemon *d)
{
    struct err e = ERR_INIT;
    bool stalled = commit_stalled_us(d) != 0;
    if (!stalled)
        tick_before_scheduling(d);
    services_tick(d);
    if (!stalled && d->schedule && !d->batch_pending) {
        leases_reallocate(d); /* before jobs can take the GPUs that the leases just had */
        jobs_schedule(d);
        services_scheduled(d);
        benchmarks_scheduled(d);
        bookings_scheduled(d);
    }
    if (!stalled) {
        time_extension_tick(d);
        lost_time_tick(d);
        time_warnings_tick(d);
        overtime_tick(d);
        borrowing_tick(d);
        pauses_tick(d);
        require_mps_servers(d);
        mig_restore_tick(d);
        mode_services_tick(d);
        if (!cuda_checks_delay_reconfig(d))
            reconfig_prepare(d);
    }
    owner_hooks_submit(d);
    user_sessions_tick(d);
    handlers_tick(d);
    if (!stalled)
        events_tick(d);
    if (commit_due(d)) {
        KILLPOINT(COMMIT);
        int64_t begun_us = clock_now().boot_us;
        int r = store_commit(d->store, &e);
        duration_histogram_add(&d->commits, clock_now().boot_us - begun_us);
        if (r < 0) {
            reload_after_failed_commit(d, &e);
            api_run(d->api); /* send the errors now: the next event may be far off */
            return deferred_reply_count(d) > 0;
        }
        KILLPOINT(COMMITTED);
        layouts_committed(d);
    }
    if (!store_in_transaction(d->store))
        notify_run(d->notify);
    services_committed(d);
    filter_update(d);
    slice_access_update(d);
    bool answered = deferred_reply_count(d) > 0;
    deferred_replies_send(d, send_reply, NULL);
    housekeeping_before_launch(d);
    run_deferred_actions(d);
    if (!stalled)
        mps_servers_end(d);
    if (reconfig_prepared(d))
        cdi_update(d); /* remove a slice from the specification before destroying it */
    reconfig_send(d);
    bool again = !stalled && mode_services_run(d);
    history_worker_tick(d);
    if (answered || api_has_pending_responses(d->api))
        api_run(d->api);
    return again || commit_due(d) || deferred_reply_count(d) || jobs_have_deferred(d) ||
           ((d->schedule || eligibility_is_stale(d)) && !stalled && !d->batch_pending);
}

static void set_timer(sd_event_source *s, int64_t at_us)
{
    if (at_us == INT64_MAX) {
        (void)sd_event_source_set_enabled(s, SD_EVENT_OFF); /* cannot fail on a valid source */
        return;
    }
    (void)sd_event_source_set_time(s, (uint64_t)(at_us > 0 ? at_us : 0)); /* likewise */
    (void)sd_event_source_set_enabled(s, SD_EVENT_ONESHOT);               /* likewise */
}

static void set_timers(struct daemon *d)
{
    struct now now = clock_now();
    int64_t api_us = api_timeout_us(d->api, now);
    if (sd_event_source_get_pending(d->api_timer) <= 0) /* setting it would cancel its turn */
        set_timer(d->api_timer, api_us < 0 ? INT64_MAX : now.boot_us + api_us);
    int64_t wake = sched_wake_us(d->sched);
    int64_t stalled_us = commit_stalled_us(d);
    if (stalled_us)
        wake = stalled_us;
    else if (d->batch_pending)
        wake = now.boot_us;
    else if (reconfig_prepared(d)) /* the `act` worker is restarting */
        wake = now.boot_us + CLOCK_SECOND / 5;
    set_timer(d->wake_timer, wake);
    int64_t due = commit_due_us(d), offer = offers_next_us(d);
    struct now service = services_next(d);
    due = !stalled_us && service.boot_us < due ? service.boot_us : due;
    int64_t warning = time_warnings_next_us(d), extension = time_extension_next_us(d);
    warning = extension < warning ? extension : warning;
    due = !stalled_us && warning < due ? warning : due;
    set_timer(d->commit_timer, offer < due ? offer : due);
    int64_t window = maintenance_windows_next_us(d);
    int64_t lease = leases_next_us(d);
    int64_t booking = bookings_next_us(d);
    int64_t moment = eligibility_next_us(d);
    moment = window < moment ? window : moment;
    moment = lease < moment ? lease : moment;
    moment = booking < moment ? booking : moment;
    moment = service.wall_us < moment ? service.wall_us : moment;
    set_timer(d->wall_timer, stalled_us ? INT64_MAX : moment);
    if (d->poll_soon)
        set_timer(d->poll_timer, now.boot_us + CLOCK_SECOND / 10);
    d->poll_soon = false;
}

/*
 * A slow NVML start is normal without persistence mode, so it extends the wait, within systemd's
 * default start timeout. Not while jobs run: their users must be able to stop them.
 */
static bool waits_for_driver_start(const struct daemon *d, int64_t now_us)
{
    int64_t starting_us = gpus_driver_workers(d)->starting_boot_us;
    return !gpus_have_snapshot(d) && !jobs_active_count(d) && starting_us &&
           now_us - starting_us < 3 * CLOCK_SECOND && now_us < d->serve_boot_us + CLOCK_MINUTE;
}

/*
 * Until the GPUs are known, clients wait in the socket's backlog instead of being told that there
 * are none. The wait is bounded, so that a hung driver can be reported.
 */
static void serve_when_known(struct daemon *d)
{
    if (d->serving)
        return;
    int64_t now_us = clock_now().boot_us;
    bool late = now_us > d->serve_boot_us && !waits_for_driver_start(d, now_us);
    bool known = users_groups_resolved(d) && users_owners_resolved(d) &&
                 (gpus_have_snapshot(d) || gpus_driver_error(d)) && !cuda_checks_pause_queue(d);
    if (!known && !late)
        return;
    d->serving = true;
    (void)sd_event_source_set_enabled(d->api_io, SD_EVENT_ON); /* cannot fail on a valid source */
    log_line(LOG_NOTE, "divvyd " DIVVY_VERSION " listens on %s", d->paths.socket);
    (void)sd_notify(0, "READY=1"); /* there may be no service manager */
}

static int on_iteration(sd_event_source *, void *user)
{
    struct daemon *d = user;
    handlers_free_scratch(d);
    d->batch_pending = false;
    for (int i = 0; i < ROUNDS_MAX && run_round(d); i++)
        ;
    (void)gpus_current_inventory(d);
    job_log_reservations(d);
    arbiters_update(d);
    gpus_emit_changes(d);
    bool changed = handlers_may_have_changes(d);
    if (events_publish(d) || changed)
        api_notify_events(d->api);
    cdi_update(d);
    serve_when_known(d);
    housekeeping_release_memory(d);
    set_timers(d);
    return 0;
}

/* Another event may have left a change uncommitted. No client must see what a crash could undo. */
static void serve_requests(struct daemon *d)
{
    if (commit_due(d))
        (void)on_iteration(NULL, d); /* it cannot fail */
    api_run(d->api);
}

static int on_api(sd_event_source *, int, uint32_t, void *user)
{
    struct daemon *d = user;
    serve_requests(d);
    return 0;
}

static int on_api_timer(sd_event_source *, uint64_t, void *user)
{
    struct daemon *d = user;
    if (d->serving)
        serve_requests(d);
    return 0;
}

static int on_wake(sd_event_source *, uint64_t, void *user)
{
    struct daemon *d = user;
    d->schedule = true;
    return 0;
}

/* Only wakes the loop, which reads the clock. The wall timer also follows clock changes. */
static int on_deadline(sd_event_source *, uint64_t, void *)
{
    return 0;
}

#define POLL_US (5 * CLOCK_SECOND)
#define UNWATCHED_POLL_US (CLOCK_SECOND / 2) /* used when no inotify instance is available */

static bool has_unwatched_attempt(const struct daemon *d)
{
    for (size_t i = 0; i < jobs_active_count(d); i++)
        if (jobs_active(d, i)->attempt->unwatched)
            return true;
    return false;
}

/* Periodic fallback for changes in job directories that inotify may have missed. */
static int on_poll(sd_event_source *s, uint64_t, void *user)
{
    struct daemon *d = user;
    for (size_t i = jobs_active_count(d); i > 0; i--)
        if (i <= jobs_active_count(d))
            attempt_reconcile(jobs_active(d, i - 1));
    recover_orphans(d);
    systemd_units_poll(d);
    user_sessions_poll(d);
    limits_restore_weights(d);
    housekeeping_poll(d);
    d->schedule = d->schedule || d->paused;
    int64_t stalled_us = commit_stalled_us(d); /* attempts are not checked while stalled */
    set_timer(s, stalled_us ? stalled_us
                            : clock_now().boot_us +
                                  (has_unwatched_attempt(d) ? UNWATCHED_POLL_US : POLL_US));
    return 0;
}

static int on_stop(sd_event_source *, const struct signalfd_siginfo *si, void *user)
{
    struct daemon *d = user;
    log_line(LOG_NOTE, "stopping because of %s; jobs keep running",
             si->ssi_signo == SIGTERM ? "SIGTERM" : "SIGINT");
    unmanaged_flush(d);
    samples_save(d);
    load_history_save(d);
    host_crash_on_stop(d);
    return sd_event_exit(d->event, 0);
}

static int on_held_watch(sd_event_source *, const struct inotify_event *, void *)
{
    return 0;
}

/*
 * sd-event closes its inotify descriptor with the last watch, and the kernel blocks that close for
 * milliseconds (an SRCU grace period). A watch that lasts as long as the loop prevents this pause
 * whenever the last running job ends. Without it, divvyd is only slower.
 */
static void hold_inotify(struct daemon *d)
{
    (void)sd_event_add_inotify(d->event, &d->held_watch, d->paths.jobs, IN_MOVE_SELF, on_held_watch,
                               NULL);
}

int daemon_loop_open(struct daemon *d, struct err *e)
{
    hold_inotify(d);
    uint64_t soon = (uint64_t)clock_now().boot_us;
    int r = sd_event_add_post(d->event, &d->iteration, on_iteration, d);
    if (r >= 0)
        r = sd_event_add_io(d->event, &d->api_io, api_fd(d->api), EPOLLIN, on_api, d);
    if (r >= 0)
        r = sd_event_source_set_enabled(d->api_io, SD_EVENT_OFF); /* until the GPUs are known */
    if (r >= 0)
        r = sd_event_add_time(d->event, &d->api_timer, CLOCK_BOOTTIME, soon, 1000, on_api_timer, d);
    if (r >= 0)
        r = sd_event_add_time(d->event, &d->wake_timer, CLOCK_BOOTTIME, soon, 1000, on_wake, d);
    if (r >= 0)
        r = sd_event_add_time(d->event, &d->poll_timer, CLOCK_BOOTTIME, soon, 1000, on_poll, d);
    if (r >= 0)
        r = sd_event_add_time(d->event, &d->commit_timer, CLOCK_BOOTTIME, soon, 1000, on_deadline,
                              d);
    if (r >= 0)
        r = sd_event_add_time(d->event, &d->wall_timer, CLOCK_REALTIME, UINT64_MAX, 1000,
                              on_deadline, d);
    if (r >= 0)
        r = sd_event_add_signal(d->event, &d->sigterm, SIGTERM, on_stop, d);
    if (r >= 0)
        r = sd_event_add_signal(d->event, &d->sigint, SIGINT, on_stop, d);
    return r < 0 ? err_set(e, r, "cannot set up the event loop: %s", strerror(-r)) : 0;
}
