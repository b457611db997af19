#include "daemon/jobs/off_gpu.h"

#include <stdio.h>

#include "base/macros.h"
#include "core/job/charge.h"
#include "core/sched/node/ram_growth.h"
#include "daemon/jobs/internal.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/ram_record.h"

/* A request of 0 would mean the default. */
#define LEAST_RAM_BYTES (UINT64_C(1) << 20)

/* ---- the scheduler ---- */

static struct request request_for_home(const struct job *j, const struct request *own)
{
    const struct placement_item *home = off_gpu_home(j);
    struct request r = { .kind = REQUEST_GPUS, .count = 1, .no_mig = true };
    if (home->kind == ALLOCATION_SHARE)
        r = (struct request){ .kind = REQUEST_BY_SIZE,
                              .count = 1,
                              .mem_bytes = home->mem_bytes,
                              .compute_ppm = own->compute_ppm,
                              .exact = true,
                              .no_shim = own->no_shim,
                              .owner = own->owner };
    (void)snprintf(r.gpu, sizeof r.gpu, "gpu%u", home->ordinal); /* it fits */
    return r;
}

static double booked_gpu_us(const struct job *j)
{
    return j->attempt->shares ? j->attempt->shares->booked.held : 0;
}

/* A job without --time is placed for another nominal length, or it would fit into any gap. */
void off_gpu_adapt_request(const struct job *j, struct sched_job *s)
{
    const struct pause_record *p = j->attempt->pause;
    s->request = request_for_home(j, &s->request);
    s->resumable = false;
    uint64_t least_bytes = j->needs_mem_bytes / (s->mem_bytes ? 1 : 2); /* a default can shrink */
    s->mem_bytes = MAX_OF(least_bytes, p->ram_bytes + LEAST_RAM_BYTES) - p->ram_bytes;
    s->attained_gpu_us += booked_gpu_us(j);
    /* Its return takes time, but a longer job than before would lose its place to shortest_first. */
    s->earlier_run_us += MAX_OF(p->run_us - pause_return_us(p->request.gpu_bytes), 0);
    if (job_has_overtime(&s->facts) && s->nominal_us <= s->earlier_run_us)
        s->nominal_us += s->earlier_run_us;
}

void off_gpu_update_hold(struct job *j)
{
    if (!job_is_released(j))
        return;
    if (j->paused_by_owner)
        sched_hold(j->daemon->sched, j->id, INT64_MAX);
    else
        sched_release(j->daemon->sched, j->id);
    j->daemon->schedule = true;
}

static void leave_scheduler(struct job *j, int64_t at_us)
{
    sched_remove(j->daemon->sched, j->id);
    sched_end(j->daemon->sched, j->id, at_us);
}

/* As after a restart, it is charged from its owner's last settlement on. */
static void run_in_scheduler(struct job *j)
{
    const struct attempt *a = j->attempt;
    job_start_in_scheduler(j, a->started_boot_us);
    job_restore_needs(j);
    if (a->ram && a->ram->saved.reserved_bytes)
        sched_ram_reserve(j->daemon->sched, j->id, a->ram->saved.reserved_bytes,
                          clock_now().boot_us);
    share_records_correct_service(j);
}

void off_gpu_reschedule(struct job *j)
{
    struct daemon *d = j->daemon;
    struct attempt *a = j->attempt;
    struct now now = clock_now();
    leave_scheduler(j, now.boot_us);
    (void)sched_usage(d->sched, j->account, j->uid, now); /* settles it */
    jobs_queue(j);
    if (job_is_released(j)) {
        a->place.count = 0;
        off_gpu_update_hold(j);
    } else if (job_is_away(j)) {
        sched_start(d->sched, j->id, &a->place, 0, now.boot_us);
    } else {
        run_in_scheduler(j);
    }
    if (j->state == JOB_ENDING || job_is_paused_for_other(j))
        sched_mark_leaving(d->sched, j->id);
    gpus_changed(d);
}

/* ---- the clock ---- */

static void count_time_off(struct job *j, int64_t off_us)
{
    j->attempt->started_boot_us += off_us - j->off_gpu_us;
    j->off_gpu_us = j->attempt->pause->off_gpu_us = off_us;
}

static struct now at_boot_time(int64_t boot_us)
{
    struct now now = clock_now();
    return (struct now){ .boot_us = boot_us, .wall_us = now.wall_us - (now.boot_us - boot_us) };
}

/* The service that it had attained before this attempt, which a new entry begins with. */
static void keep_earlier_service(struct job *j, int64_t at_us)
{
    const struct attempt *a = j->attempt;
    int64_t unbooked_us = at_us - a->started_boot_us - (a->shares ? a->shares->booked_us : 0);
    double own =
        booked_gpu_us(j) + (double)charge_dominant_ppm(&a->place) / PPM * (double)unbooked_us;
    j->charged_gpu_us = MAX_OF(sched_attained_service(j->daemon->sched, j->id, at_us) - own, 0.0);
}

/* ---- the steps ---- */

static void stop_clock(struct job *j)
{
    struct err e = ERR_INIT;
    struct pause_record *p = j->attempt->pause;
    struct now left = at_boot_time(p->state.left_boot_us);
    keep_earlier_service(j, left.boot_us);
    count_time_off(j, p->state.off_us);
    if (ledger_close_period(j, left, &e) < 0)
        job_log(j, LOG_ERROR, "%s", e.text);
    share_records_save(j);
    sched_end(j->daemon->sched, j->id, left.boot_us);
    job_save_usage(j, clock_now());
    j->left_wall_us = left.wall_us;
    p->run_us = MAX_OF(left.boot_us - j->attempt->started_boot_us, 0);
    p->ram_bytes = p->state.ram_bytes;
    p->away = true;
}

void off_gpu_release(struct job *j)
{
    struct pause_record *p = j->attempt->pause;
    if (!p->away)
        stop_clock(j);
    p->released = true;
    p->lacks_room = j->passed_reservation = false;
    j->booking = 0;
    j->window_stop_us = j->waiting_stop_us = 0;
    off_gpu_reschedule(j);
    pause_record_save(j);
}

void off_gpu_place(struct job *j, uint32_t booking)
{
    struct attempt *a = j->attempt;
    a->place.count = 1;
    a->pause->released = false;
    a->pause->changed_boot_us = clock_now().boot_us;
    a->pause->stop = stop_by_rule(STOP_NONE);
    j->booking = booking;
    sched_start(j->daemon->sched, j->id, &a->place, 0, a->pause->changed_boot_us);
    if (j->state == JOB_ENDING)
        sched_mark_leaving(j->daemon->sched, j->id);
    pause_record_save(j);
    gpus_changed(j->daemon);
}

static void restart_measurements(struct job *j, struct now now)
{
    struct attempt *a = j->attempt;
    a->samples.sampled_boot_us = now.boot_us;
    a->share_time.ran_us = now.boot_us - a->started_boot_us;
    a->idle.since_boot_us = a->idle.warned_boot_us = 0;
    if (a->idle.allocations)
        a->idle.allocations->since_boot_us = 0;
}

void off_gpu_finish(struct job *j)
{
    struct attempt *a = j->attempt;
    struct pause_record *p = a->pause;
    struct now now = clock_now();
    if (!p->away)
        keep_earlier_service(j, now.boot_us);
    if (p->state.off_us != j->off_gpu_us) {
        count_time_off(j, p->state.off_us);
        restart_measurements(j, now);
        p->returned_wall_us = now.wall_us;
    }
    p->away = false;
    j->left_wall_us = 0;
    off_gpu_reschedule(j);
    pause_record_save(j);
    job_save_usage(j, now);
    a->limit = true; /* its deadline has come nearer */
    job_defer_action(j);
}

/* ---- the end of the attempt ---- */

void off_gpu_on_exit(struct job *j, int64_t ended_boot_us)
{
    struct attempt *a = j->attempt;
    struct pause_record *p = a->pause;
    if (!p || !a->started_boot_us || !p->state.serial)
        return;
    if (!ended_boot_us) /* its supervisor has died */
        ended_boot_us = clock_now().boot_us;
    int64_t last_us = p->state.out ? MAX_OF(ended_boot_us - p->state.left_boot_us, 0) : 0;
    count_time_off(j, p->state.off_us + last_us);
    p->run_us = MAX_OF(ended_boot_us - a->started_boot_us, 0);
    j->left_wall_us = 0;
    pause_record_save(j);
}

bool off_gpu_close(struct job *j)
{
    if (!job_is_away(j))
        return false;
    leave_scheduler(j, clock_now().boot_us);
    j->charged_gpu_us += booked_gpu_us(j);
    j->attempt->place.count = 1;
    j->attempt->pause->away = false;
    return true;
}
