#include "daemon/queue/overtime.h"

#include <stdlib.h>

#include "base/macros.h"
#include "core/job/job_time.h"
#include "core/messages/reason.h"
#include "core/sched/overtime/overtime.h"
#include "daemon/attempts/attempts.h"
#include "daemon/bookings/bookings.h"
#include "daemon/daemon.h"
#include "daemon/jobs/futile_stops.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/paused.h"
#include "daemon/maintenance/maintenance.h"
#include "daemon/pauses/pauses.h"
#include "daemon/store/job_update.h"

/* A job is warned this long before a window. */
#define WINDOW_LEAD_US (4 * CLOCK_HOUR)
/* A job has this long to save after a late warning, but at most a quarter of its run time. */
#define NOTICE_US (10 * CLOCK_MINUTE)
#define NOTICE_DIVISOR 4
/* Times that come from the wall clock can differ by this much. */
#define JITTER_US CLOCK_SECOND
/* The cycle at the start of a booking may come this long before the time that was saved. */
#define EARLY_CYCLE_US (JITTER_US / 4)

static const char *const cause_names[] = {
    [OVERTIME_NONE] = "",
    [OVERTIME_BOOKING] = "booking",
    [OVERTIME_SERVICE] = "service",
    [OVERTIME_MAINTENANCE] = "maintenance",
    [OVERTIME_RESERVED] = "reserved",
};

/* ---- who needs a job's resources ---- */

static bool is_subject(const struct job *j)
{
    return job_clock_runs(j) && job_can_yield(&j->facts, j->booking);
}

static bool is_under_maintenance(const struct job *j)
{
    for (size_t i = 0; i < j->attempt->place.count; i++)
        if (maintenance_covers(j->daemon, j->attempt->place.items[i].gpu_uuid))
            return true;
    return false;
}

static struct overtime_need window_need(const struct job *j, struct now now)
{
    const struct sched *s = j->daemon->sched;
    int64_t begins_us = sched_overtime_begins_us(s, j->id);
    if (is_under_maintenance(j) && begins_us < now.boot_us + WINDOW_LEAD_US)
        return (struct overtime_need){ .cause = OVERTIME_MAINTENANCE, .from_us = begins_us };
    return sched_overtime_window(s, j->id, now.boot_us + WINDOW_LEAD_US, now);
}

static struct overtime_need reservation_need(const struct job *j)
{
    if (!j->passed_reservation)
        return (struct overtime_need){ .cause = OVERTIME_NONE };
    int64_t booked_us = sched_booked_until_us(j->daemon->sched, j->id);
    int64_t ends_us = MAX_OF(job_clock_start_us(j) + j->nominal_us, booked_us);
    return (struct overtime_need){ .cause = OVERTIME_RESERVED,
                                   .from_us = j->booking ? booked_us : ends_us };
}

static struct reason_clause clause_of(enum reason_code code, const struct overtime_need *need)
{
    struct reason_clause c = { .code = code, .count = need->booking };
    text_fit(c.name, sizeof c.name, cause_names[need->cause]);
    text_fit(c.text, sizeof c.text, need->service);
    return c;
}

/* ---- warnings ---- */

static void add_warning(struct reason *r, const struct job *j, const struct overtime_need *need,
                        int64_t stop_us, struct now now)
{
    struct reason_clause c = clause_of(REASON_OVERTIME_WARNING, need);
    c.until_wall_us = reason_timestamp(job_clock_start_us(j) + stop_us, now);
    if (!need->cause || !stop_us)
        return;
    c.max = need->cause != OVERTIME_MAINTENANCE && pauses_find_obstacle(j) == PAUSE_POSSIBLE;
    reason_add(r, &c);
}

bool overtime_warning(const struct job *j, struct now now, struct reason *ret)
{
    struct reason r = {};
    if (!is_subject(j))
        return false;
    struct overtime_need window = window_need(j, now), waiting = reservation_need(j);
    add_warning(&r, j, &window, j->window_stop_us, now);
    add_warning(&r, j, &waiting, j->waiting_stop_us, now);
    if (r.count)
        *ret = r;
    return r.count;
}

/* True if both times have passed, or differ only by jitter. */
static bool is_same_stop_time(int64_t a_us, int64_t b_us, int64_t ran_us)
{
    return llabs(a_us - b_us) <= JITTER_US || MAX_OF(a_us, b_us) <= ran_us;
}

/* Returns the run time from which the job may be stopped, given the announced one. */
static int64_t stop_time_us(const struct job *j, const struct overtime_need *need, int64_t told_us,
                            struct now now)
{
    if (!need->cause)
        return 0;
    int64_t ran_us = now.boot_us - job_clock_start_us(j);
    int64_t notice_us = MIN_OF(NOTICE_US, ran_us / NOTICE_DIVISOR);
    int64_t needed_us = need->from_us - job_clock_start_us(j);
    int64_t earliest_us = told_us ? MIN_OF(told_us, ran_us + notice_us) : ran_us + notice_us;
    int64_t stop_us = MAX_OF(MAX_OF(needed_us, earliest_us), 1);
    return told_us && is_same_stop_time(stop_us, told_us, ran_us) ? told_us : stop_us;
}

static void warn(const struct job *j, struct now now)
{
    AUTO(text) struct text t = TEXT_INIT;
    struct reason why;
    if (!overtime_warning(j, now, &why))
        return;
    jobs_name_array_tasks(j->daemon, &why);
    text_add(&t, "warning for this job: ");
    format_reason(&t, &why, now);
    job_log(j, LOG_NOTE, "%s", t.buf);
    attempt_note(j, t.buf);
}

static void save(struct job *j)
{
    struct err e = ERR_INIT;
    struct daemon *d = j->daemon;
    if (store_set_attrs(d->store, &j->facts, j->notify_flags, j->why, &e) < 0)
        job_log(j, LOG_ERROR, "%s", e.text);
    api_job_changed(d->api, j->id);
}

static bool is_new_stop_time(int64_t stop_us, int64_t old_us)
{
    return stop_us && stop_us != old_us;
}

static void update_warnings(struct job *j, struct now now)
{
    struct overtime_need window = window_need(j, now), waiting = reservation_need(j);
    int64_t window_us = stop_time_us(j, &window, j->window_stop_us, now);
    int64_t waiting_us = stop_time_us(j, &waiting, j->waiting_stop_us, now);
    if (window_us == j->window_stop_us && waiting_us == j->waiting_stop_us)
        return;
    if (!commit_begin_write(j->daemon))
        return;
    bool has_news = is_new_stop_time(window_us, j->window_stop_us) ||
                    is_new_stop_time(waiting_us, j->waiting_stop_us);
    j->window_stop_us = window_us;
    j->waiting_stop_us = waiting_us;
    save(j);
    j->daemon->schedule = true; /* start estimates depend on it */
    if (has_news)
        warn(j, now);
}

static bool passes(const struct job *j, int64_t since_us, bool any)
{
    return sched_overtime_passes(j->daemon->sched, j->id, &j->attempt->place,
                                 j->limit_us ? since_us + j->limit_us : INT64_MAX, any);
}

bool overtime_passes_reservation(const struct job *j, bool in_booking, struct now now)
{
    return job_can_yield(&j->facts, in_booking) &&
           passes(j, now.boot_us - job_spent_us(j), in_booking);
}

/* Once nobody has reserved its GPU, the job is like any other without --time. */
static void review_reservation(struct job *j)
{
    struct daemon *d = j->daemon;
    if (!j->passed_reservation || passes(j, job_clock_start_us(j), true))
        return;
    if (!commit_begin_write(d))
        return;
    j->passed_reservation = false;
    j->waiting_stop_us = 0;
    save(j);
    gpus_changed(d);
}

static bool has_run_out(const struct job *j, const struct overtime_need *need, int64_t stop_us,
                        struct now now)
{
    if (!need->cause || !stop_us)
        return false;
    return stop_us <= now.boot_us - job_clock_start_us(j);
}

static struct sched_overtime state_of(const struct job *j, struct now now)
{
    struct overtime_need window = window_need(j, now), waiting = reservation_need(j);
    struct sched_overtime o = { .booked = j->booking != 0 };
    struct now rounded = { .boot_us = now.boot_us + EARLY_CYCLE_US };
    o.for_windows = has_run_out(j, &window, j->window_stop_us, rounded) &&
                    sched_overtime_begins_us(j->daemon->sched, j->id) <= now.boot_us;
    bool is_past_own_time = waiting.from_us <= now.boot_us;
    o.for_reservation = is_past_own_time && has_run_out(j, &waiting, j->waiting_stop_us, now);
    if (j->window_stop_us)
        o.window_stop_us = job_clock_start_us(j) + j->window_stop_us;
    return o;
}

/* Returns true if the job may now be stopped for somebody else than before. */
static bool tell_scheduler(const struct job *j, struct now now)
{
    struct sched_overtime o = { .booked = j->booking && job_lacks_time(&j->facts) };
    if (is_subject(j))
        o = state_of(j, now);
    o.started_wall_us = j->attempt->started_wall_us ? j->attempt->started_wall_us : now.wall_us;
    if (j->attempt->pause)
        o.started_wall_us = MAX_OF(o.started_wall_us, j->attempt->pause->returned_wall_us);
    return sched_set_overtime(j->daemon->sched, j->id, &o);
}

/* After a restart, windows and reservations are known only once a cycle has seen the GPUs. */
static bool scheduler_is_current(const struct daemon *d)
{
    return d->serving && jobs_schedule_is_current(d);
}

void overtime_tick(struct daemon *d)
{
    struct now now = clock_now();
    bool is_current = scheduler_is_current(d);
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        struct job *j = jobs_active(d, i);
        if (is_current && is_subject(j)) {
            review_reservation(j);
            update_warnings(j, now);
        }
        d->schedule |= tell_scheduler(j, now);
    }
}

/* ---- stops ---- */

static void stop(struct job *j, const struct overtime_need *need, const struct job *waiting)
{
    struct stop s = stop_by_rule(STOP_OVERTIME);
    struct reason why = {};
    struct reason_clause c = clause_of(REASON_OVERTIME, need);
    s.for_job = c.job = waiting ? waiting->id : 0;
    s.for_host = !waiting;
    text_fit(c.user, sizeof c.user, waiting ? waiting->user : "");
    reason_add(&why, &c);
    job_make_room(j, &s, &why, true);
}

static void stop_victims(struct daemon *d, const struct sched_preemption *p,
                         const struct overtime_need *need)
{
    for (size_t i = 0; i < p->count; i++)
        stop(jobs_find(d, p->victims[i]), need, jobs_find(d, p->job_id));
}

/* The holder's own job, which has left for the booking, does not use it to stop the next one. */
static bool may_claim_booking(const struct job *j, uint32_t booking)
{
    struct reason why;
    if (job_is_away(j))
        job_pause_why(j, &why);
    else
        job_why(j, &why);
    for (size_t i = 0; i < why.count; i++)
        if (why.clauses[i].code == REASON_OVERTIME)
            return why.clauses[i].count != booking;
    return true;
}

static void make_room_in_bookings(struct daemon *d, struct now now)
{
    AUTO(sched_preemption) struct sched_preemption p = {};
    struct overtime_need need = { .cause = OVERTIME_BOOKING };
    need.booking = bookings_find_victims(d, may_claim_booking, now, &p);
    stop_victims(d, &p, &need);
}

static void make_room_for_queue(struct daemon *d, struct now now)
{
    AUTO(sched_preemption) struct sched_preemption p = {};
    struct overtime_need need = { .cause = OVERTIME_RESERVED };
    if (!sched_overtime_for_waiting(d->sched, gpus_current_inventory(d), now, &p) ||
        futile_stops_withdraw(d, &p))
        return;
    const struct job *waiting = jobs_find(d, p.job_id);
    if (job_is_replica(&waiting->facts)) {
        need.cause = OVERTIME_SERVICE;
        text_fit(need.service, sizeof need.service, waiting->service);
    }
    stop_victims(d, &p, &need);
}

static bool must_leave_for_maintenance(const struct job *j)
{
    return is_subject(j) && is_under_maintenance(j) &&
           sched_overtime_of(j->daemon->sched, j->id).for_windows;
}

/* Replicas leave by themselves. */
static bool delays_maintenance(struct daemon *d, const struct holder *h)
{
    const struct job *j = h->kind == HOLDER_JOB ? jobs_find(d, h->job_id) : NULL;
    if (!j)
        return h->kind == HOLDER_LEASE;
    return j->state != JOB_ENDING && !job_is_replica(&j->facts) && !must_leave_for_maintenance(j);
}

/* Maintenance waits for all its GPUs, so a stop serves it only if nothing else remains on them. */
static void make_room_for_maintenance(struct daemon *d)
{
    const struct overtime_need need = { .cause = OVERTIME_MAINTENANCE };
    const struct inventory *inv = gpus_current_inventory(d);
    const struct inventory_allocation *p;
    for (const struct inventory_gpu *gpu = inv->gpus; gpu < inv->gpus + inv->gpu_count; gpu++)
        for (size_t i = 0; (p = inventory_allocation(gpu, i)); i++)
            if (maintenance_covers(d, gpu->gpu.uuid) && delays_maintenance(d, &p->holder))
                return;
    for (size_t i = 0; i < jobs_active_count(d); i++)
        if (must_leave_for_maintenance(jobs_active(d, i)))
            stop(jobs_active(d, i), &need, NULL);
}

/* Returns true if any job may be stopped. */
static bool tell_scheduler_of_all(struct daemon *d, struct now now)
{
    bool any = false;
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        const struct job *j = jobs_active(d, i);
        (void)tell_scheduler(j, now); /* this is the cycle that it may ask for */
        struct sched_overtime o = sched_overtime_of(d->sched, j->id);
        if (o.for_windows || o.for_reservation)
            any = true;
    }
    return any;
}

void overtime_load(struct daemon *d)
{
    (void)tell_scheduler_of_all(d, clock_now()); /* the first cycle stops them */
}

void overtime_make_room(struct daemon *d, struct now now)
{
    if (!tell_scheduler_of_all(d, now) || !gpus_have_snapshot(d))
        return;
    make_room_for_maintenance(d);
    make_room_in_bookings(d, now);
    make_room_for_queue(d, now);
}
