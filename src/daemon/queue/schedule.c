/* The scheduling cycle: asks the scheduler for decisions and starts those jobs. */
#include "daemon/queue/queue.h"

#include <inttypes.h>

#include "base/disk_space.h"
#include "base/log.h"
#include "core/sched/moves/moves.h"
#include "daemon/attempts/systemd_units.h"
#include "daemon/bookings/bookings.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/off_gpu.h"
#include "daemon/reconfig/blockers.h"
#include "daemon/daemon.h"
#include "daemon/health/cuda_check.h"
#include "daemon/jobs/auto_sizing.h"
#include "daemon/jobs/jobs.h"
#include "daemon/jobs/moved.h"
#include "daemon/jobs/readmission.h"
#include "daemon/jobs/saved_preemptions.h"
#include "daemon/jobs/saved_reservations.h"
#include "daemon/jobs/share_bound.h"
#include "daemon/maintenance/windows.h"
#include "daemon/queue/mig_advice.h"
#include "daemon/queue/moves.h"
#include "daemon/queue/overtime.h"

/* Each start costs a directory and a process, so clients are served between batches. */
#define STARTS_PER_ITERATION 16

/* The limit of a job without --time was fitted to its deadline before it waited. */
static void fit_limit_to_deadline(struct job *j, struct now now)
{
    struct err e = ERR_INIT;
    int64_t left_us = eligibility_time_limit(j, j->limit_us, now.wall_us);
    if (!j->soft_time || j->moving || left_us == j->limit_us)
        return;
    if (job_set_limit(j, left_us - left_us % CLOCK_SECOND, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
}

/* A paused job keeps its attempt and its placement. pauses/ brings its memory back. */
static void continue_in(struct job *j, uint32_t booking, struct now now)
{
    off_gpu_place(j, booking);
    j->passed_reservation = overtime_passes_reservation(j, booking != 0, now);
    pause_record_save(j);
    (void)gpus_current_inventory(j->daemon);
}

static bool start_in(struct daemon *d, const struct sched_decision *s, uint32_t booking)
{
    struct err e = ERR_INIT;
    struct now now = clock_now();
    struct job *j = jobs_find(d, s->job_id);
    if (!j || !commit_begin_write(d))
        return false;
    if (job_is_released(j)) {
        continue_in(j, booking, now);
        return true;
    }
    struct attempt *a = attempt_new(j, j->attempts + 1, &s->place);
    a->placed_boot_us = now.boot_us;
    if (j->moving)
        moved_on_placed(j, now);
    else
        port_choose(j);
    j->booking = booking;
    text_fit(j->size_reason, sizeof j->size_reason, size_reason_name(s->size_reason));
    j->passed_reservation = overtime_passes_reservation(j, booking != 0, now);
    if (store_add_attempt(d->store, j->id, a->number, &a->place, now, &e) < 0) {
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
        attempt_free(j);
        return false;
    }
    job_start_in_scheduler(j, now.boot_us);
    if (j->moving)
        sched_set_lengths(d->sched, &j->facts);
    share_bound_on_placed(j);
    node_count_job(d, j->id, &j->facts); /* saved with the next state */
    if (!job_transition(j, JOB_EV_PLACE, NULL))
        return false;
    fit_limit_to_deadline(j, now);
    mig_advice_note_placed(j);
    if (s->plan.count)
        job_slices_create(j, &s->plan);
    else
        job_ready(j);
    if (s->place.count) { /* a job without GPUs leaves the inventory unchanged */
        gpus_invalidate(d);
        (void)gpus_current_inventory(d);
    }
    return true;
}

bool jobs_start(struct daemon *d, const struct sched_decision *s)
{
    return start_in(d, s, 0);
}

const char *jobs_pause_reason(const struct daemon *d)
{
    if (systemd_units_paused(d))
        return "the machine is shutting down, or systemd does not respond";
    if (disk_is_full(d->paths.state))
        return "the disk that holds Divvy's database is full; see divvy doctor";
    if (readmission_is_delayed(d))
        return "divvyd is looking up the owners of the jobs";
    if (saved_reservations_pause_queue(d))
        return "divvyd is waiting for the GPU driver";
    return cuda_checks_pause_queue(d) ? "divvyd is checking that CUDA starts" : NULL;
}

static void start_jobs(struct daemon *d)
{
    struct now now = clock_now();
    uint64_t inventories = gpus_inventory_generation(d);
    (void)gpus_current_inventory(d);
    readmission_tick(d); /* a job may have been requeued in this round */
    auto_sizing_update_requests(d);
    share_bounds_update(d);
    moves_before_cycle(d);
    saved_reservations_restore(d);
    d->schedule = false;
    maintenance_windows_reserve(d, now);
    replica_mark_moves(d);
    bookings_reserve(d, now);
    d->paused = jobs_pause_reason(d);
    size_t started = d->paused ? 0 : bookings_start_jobs(d, STARTS_PER_ITERATION, start_in, now);
    (void)gpus_current_inventory(d);
    sched_cycle(d->sched, now);
    if (d->paused)
        return;
    for (bool going = true; going && started < STARTS_PER_ITERATION; started += going) {
        struct sched_decision s;
        if (sched_next(d->sched, gpus_cached_inventory(d), now, &s) <= 0)
            break;
        if (blockers_check_plan(d, &s.plan)) { /* terminates: each pass blocks one more GPU */
            gpus_invalidate(d);
            (void)gpus_current_inventory(d);
            sched_cycle(d->sched, now);
        } else {
            going = jobs_start(d, &s);
        }
        sched_decision_done(&s);
    }
    if (started)
        log_line(LOG_TRACE,
                 "started %zu jobs in this iteration, with %" PRIu64 " inventory rebuilds", started,
                 gpus_inventory_generation(d) - inventories);
    if (started == STARTS_PER_ITERATION) { /* estimates and preemption wait for the last batch */
        d->schedule = d->batch_pending = true;
        return;
    }
    moves_make_room(d, now);
    start_estimates_record(d, now);
    overtime_make_room(d, now);
    preempt_for_others(d, now);
}

void jobs_schedule(struct daemon *d)
{
    int64_t begun_us = clock_now().boot_us;
    start_jobs(d);
    moves_after_cycle(d);
    saved_reservations_update(d, begun_us);
    saved_preemptions_update(d);
    duration_histogram_add(&d->cycles, clock_now().boot_us - begun_us);
}
