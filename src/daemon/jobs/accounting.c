/* Usage accounting: records allocations when an attempt ends, and sums them for reports. */
#include "daemon/jobs/internal.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/job/charge.h"
#include "base/parse/json_writer.h"
#include "core/job/job_json.h"
#include "daemon/jobs/notes/task_record.h"
#include "daemon/jobs/paused.h"
#include "daemon/store/history/run_origins.h"
#include "daemon/store/preemptions.h"

typedef int (*book_fn)(const struct ledger_key *where, const struct usage_totals *h, void *arg,
                       struct err *e);

/* The usage of one allocation over a time interval. */
struct usage_interval {
    const char *user, *account;
    const char *directory; /* of a job; NULL: none */
    uid_t uid;             /* with `directory` */
    const char *profile;   /* NULL: that of `item` */
    const struct placement_item *item;
    int64_t from_wall_us, to_wall_us;
    struct usage_totals all;
    bool ended; /* an allocation is counted when it is released */
};

static struct usage_totals scale_usage(const struct usage_totals *all, double part)
{
    return (struct usage_totals){ .requested = all->requested * part,
                                  .held = all->held * part,
                                  .compute = all->compute * part,
                                  .mem = all->mem * part,
                                  .seen = all->seen * part,
                                  .idle = all->idle * part,
                                  .measured = all->measured * part,
                                  .busy = all->busy * part,
                                  .outside = all->outside * part };
}

static int book_days(const struct usage_interval *p, book_fn book, void *arg, struct err *e)
{
    char gpu[16];
    struct ledger_key where = { .user = p->user,
                                .account = p->account,
                                .profile = p->profile                          ? p->profile
                                           : p->item->kind == ALLOCATION_GPU   ? "whole"
                                           : p->item->kind == ALLOCATION_SHARE ? "shared"
                                                                               : p->item->profile,
                                .gpu = gpu,
                                .directory = p->directory,
                                .uid = p->uid };
    double all = (double)(p->to_wall_us - p->from_wall_us);
    int32_t last = day_of(p->to_wall_us);
    int r = 0;
    (void)snprintf(gpu, sizeof gpu, "gpu%u", p->item->ordinal); /* always fits */
    for (int32_t day = day_of(p->from_wall_us); r == 0 && day && day <= last; day = day_next(day)) {
        int64_t from = day_begin(day), to = day_begin(day_next(day));
        from = from > p->from_wall_us ? from : p->from_wall_us;
        to = to < p->to_wall_us ? to : p->to_wall_us;
        struct usage_totals h = scale_usage(&p->all, all > 0 ? (double)(to - from) / all : 1);
        h.parts = p->ended && day == last;
        where.day = day;
        r = book(&where, &h, arg, e);
    }
    return r;
}

/* The run time before the attempt's last resize. */
static int64_t booked_us(const struct attempt *a)
{
    return a->shares ? a->shares->booked_us : 0;
}

static struct usage_totals observed_on(const struct attempt *a, size_t item)
{
    if (!a->idle.allocations)
        return (struct usage_totals){};
    const struct idle_allocation *own = &a->idle.allocations[item];
    return (struct usage_totals){ .seen = own->seen_gpu_us,
                                  .idle = own->idle_gpu_us,
                                  .measured = own->measured_gpu_us,
                                  .busy = own->busy_gpu_us };
}

static double excess(double all, double known)
{
    return all > known ? all - known : 0;
}

/* Only the sums of an attempt are stored, so these samples belong to no certain allocation. */
static struct usage_totals observed_before_restart(const struct attempt *a)
{
    struct usage_totals known = {};
    for (size_t i = 0; i < a->place.count; i++) {
        struct usage_totals one = observed_on(a, i);
        usage_totals_add(&known, &one);
    }
    return (struct usage_totals){ .seen = excess(a->samples.seen_gpu_us, known.seen),
                                  .idle = excess(a->samples.idle_gpu_us, known.idle),
                                  .measured = excess(a->samples.measured_gpu_us, known.measured),
                                  .busy = excess(a->samples.busy_gpu_us, known.busy) };
}

/*
 * A job without --time has not requested its limit, and one that has moved takes the rest of it along.
 * Both count with the time that they held.
 */
static struct usage_totals allocation_usage(const struct job *j, size_t index, int64_t span_us,
                                            double all_ppm)
{
    const struct attempt *a = j->attempt;
    const struct placement_item *item = &a->place.items[index];
    uint32_t ppm = item->compute_ppm > item->mem_ppm ? item->compute_ppm : item->mem_ppm;
    double share = ppm / 1e6;
    bool has_moved = j->moving && j->state == JOB_PENDING;
    int64_t left_us =
        job_lacks_time(&j->facts) || has_moved ? 0 : job_attempt_limit_us(j) - booked_us(a);
    struct usage_totals earlier = observed_before_restart(a), own = observed_on(a, index);
    struct usage_totals usage = scale_usage(&earlier, all_ppm > 0 ? ppm / all_ppm : 0);
    usage_totals_add(&usage, &own);
    usage.requested = share * (double)(left_us > 0 ? left_us : span_us);
    usage.held = share * (double)span_us;
    usage.compute = item->compute_ppm / 1e6 * (double)span_us;
    usage.mem = item->mem_ppm / 1e6 * (double)span_us;
    return usage;
}

/* The last time at which an attempt of an earlier boot is known to have run. */
static int64_t last_run_wall_us(const struct attempt *a)
{
    return a->started_wall_us + (a->pause ? a->pause->off_gpu_us : 0) + a->ran_before_reboot_us;
}

/* Returns how long the attempt has held GPUs, and until when. */
static int64_t held_us(const struct attempt *a, bool ended, struct now now, int64_t *ret_to_wall_us)
{
    if (a->ran_before_reboot_us) {
        *ret_to_wall_us = last_run_wall_us(a);
        return a->ran_before_reboot_us;
    }
    if (a->pause && a->pause->away) {
        *ret_to_wall_us = now.wall_us;
        return a->pause->run_us;
    }
    int64_t end = ended && a->exit.ended_boot_us ? a->exit.ended_boot_us : now.boot_us;
    if (a->stuck_boot_us)
        end = a->stuck_boot_us;
    *ret_to_wall_us = now.wall_us - (now.boot_us - end);
    return end - a->started_boot_us;
}

/* Records every allocation of the job's attempt, from its start or resize to its end or now. */
static int book_attempt(const struct job *j, bool ended, struct now now, book_fn book, void *arg,
                        struct usage_totals *ret_sum, struct err *e)
{
    const struct attempt *a = j->attempt;
    int64_t to = 0;
    int64_t span = held_us(a, ended, now, &to) - booked_us(a);
    if (span < 0)
        span = 0;
    double ppm = (double)charge_dominant_ppm(&a->place);
    auto_free char *directory = store_job_directory(j->daemon->store, &j->facts);
    int r = 0;
    *ret_sum = (struct usage_totals){ .parts = a->place.count };
    if (a->shares)
        usage_totals_add(ret_sum, &a->shares->booked);
    for (size_t i = 0; r == 0 && i < a->place.count; i++) {
        const struct placement_item *item = &a->place.items[i];
        struct usage_interval p = { .user = j->user,
                                    .account = j->account,
                                    .directory = directory,
                                    .uid = j->uid,
                                    .item = item,
                                    .from_wall_us = to - span,
                                    .to_wall_us = to,
                                    .all = allocation_usage(j, i, span, ppm),
                                    .ended = ended };
        usage_totals_add(ret_sum, &p.all);
        r = book_days(&p, book, arg, e);
    }
    return r;
}

static int book_in_store(const struct ledger_key *where, const struct usage_totals *h, void *arg,
                         struct err *e)
{
    return store_add_ledger_usage(arg, where, h, e);
}

int64_t ledger_ended_wall_us(const struct attempt *a, struct now now)
{
    if (a->ran_before_reboot_us)
        return last_run_wall_us(a);
    bool known = a->started_boot_us && a->exit.ended_boot_us; /* both times are from this boot */
    return now.wall_us - (known ? now.boot_us - a->exit.ended_boot_us : 0);
}

int ledger_add_attempt(struct job *j, enum job_state outcome, struct now now, struct err *e)
{
    const struct attempt *a = j->attempt;
    auto_json json_t *task = task_record_on_end(j);
    bool has_started = a->started_boot_us || a->ran_before_reboot_us;
    if (!has_started || j->tenant || j->gpu_test)
        return 0; /* it never started, is a test, or its benchmark is charged for the whole GPU */
    struct history_row row = { .facts = j->facts,
                               .attempt = a->number,
                               .place = a->place,
                               .started_wall_us = a->started_wall_us,
                               .ended_wall_us = ledger_ended_wall_us(a, now),
                               .outcome = outcome,
                               .gpu_mem_peak_bytes = a->exit.gpu_mem_peak_bytes,
                               .gpu_load_known = a->exit.gpu_load_known,
                               .gpu_load_percent = a->exit.gpu_load_percent };
    struct preempted_row gone = {};
    if (store_read_preempted(j->daemon->store, j->id, a->number, &gone, e) == 0)
        row.preempted_by = gone.by;
    struct reason why;
    job_why(j, &why);
    auto_json json_t *facts = why.count ? reason_to_json(&why) : NULL;
    row.why = facts;
    row.task = task;
    auto_json json_t *exit = exit_to_json(&a->exit);
    auto_free char *exit_text = json_write_compact(exit);
    row.exit = exit_text;
    /* It has no command yet if it started under the previous release. */
    int r = store_record_command(j->daemon->store, &j->facts, a->number, e);
    if (r == 0)
        r = book_attempt(j, true, now, book_in_store, j->daemon->store, &row.held, e);
    return r < 0 ? r : store_add_history(j->daemon->store, &row, e);
}

/* The usage of an allocation that was held for exactly as long as requested. */
static struct usage_totals usage_over(const struct placement_item *item, int64_t span_us)
{
    uint32_t ppm = item->compute_ppm > item->mem_ppm ? item->compute_ppm : item->mem_ppm;
    return (struct usage_totals){ .requested = ppm / 1e6 * (double)span_us,
                                  .held = ppm / 1e6 * (double)span_us,
                                  .compute = item->compute_ppm / 1e6 * (double)span_us,
                                  .mem = item->mem_ppm / 1e6 * (double)span_us };
}

/* The samples of the whole attempt are recorded at its end. */
int ledger_close_period(struct job *j, struct now now, struct err *e)
{
    const struct attempt *a = j->attempt;
    struct share_records *records = share_records_get(j);
    int64_t span_us = a->started_boot_us ? now.boot_us - a->started_boot_us - booked_us(a) : 0;
    int r = 0;
    if (span_us <= 0)
        return 0;
    auto_free char *directory = store_job_directory(j->daemon->store, &j->facts);
    for (size_t i = 0; r == 0 && i < a->place.count; i++) {
        struct usage_interval p = { .user = j->user,
                                    .account = j->account,
                                    .directory = directory,
                                    .uid = j->uid,
                                    .item = &a->place.items[i],
                                    .from_wall_us = now.wall_us - span_us,
                                    .to_wall_us = now.wall_us,
                                    .all = usage_over(&a->place.items[i], span_us) };
        usage_totals_add(&records->booked, &p.all);
        r = book_days(&p, book_in_store, j->daemon->store, e);
    }
    records->booked_us += span_us;
    return r;
}

int ledger_add_lease(struct daemon *d, const struct lease *l, const char *profile, int64_t span_us,
                     struct now now, bool ended, struct err *e)
{
    int r = 0;
    for (size_t i = 0; r == 0 && i < l->place.count; i++) {
        const struct placement_item *item = &l->place.items[i];
        struct usage_interval p = { .user = l->user,
                                    .account = l->account,
                                    .profile = profile,
                                    .item = item,
                                    .from_wall_us = now.wall_us - span_us,
                                    .to_wall_us = now.wall_us,
                                    .all = usage_over(item, span_us),
                                    .ended = ended };
        r = book_days(&p, book_in_store, d->store, e);
    }
    return r;
}

int ledger_add_idle_booking(struct daemon *d, const struct idle_booking_record *o, struct err *e)
{
    struct usage_totals second = usage_over(o->item, CLOCK_SECOND);
    bool in_order = o->from_wall_us < o->to_wall_us; /* unless the clock was set back */
    struct usage_interval p = { .user = o->user,
                                .account = o->account,
                                .item = o->item,
                                .from_wall_us = in_order ? o->from_wall_us : o->to_wall_us,
                                .to_wall_us = o->to_wall_us,
                                .all = scale_usage(&second, o->gpu_us / second.held) };
    p.all.seen = p.all.idle = p.all.measured = p.all.held;
    return book_days(&p, book_in_store, d->store, e);
}

/* ---- reports ---- */

static bool belongs_in(const struct ledger *l, const struct ledger_key *where)
{
    if (where->day < l->from_day || where->day >= l->to_day)
        return false;
    if (l->user[0] && !text_same(l->user, where->user))
        return false;
    if (l->account[0] && !text_same(l->account, where->account))
        return false;
    if (l->by != LEDGER_BY_DIRECTORY)
        return true;
    return where->directory && (l->sees_all || l->viewer == where->uid);
}

static int book_in_ledger(const struct ledger_key *where, const struct usage_totals *h, void *arg,
                          struct err *)
{
    struct ledger *l = arg;
    const char *const keys[] = { [LEDGER_BY_USER] = where->user,
                                 [LEDGER_BY_ACCOUNT] = where->account,
                                 [LEDGER_BY_PROFILE] = where->profile,
                                 [LEDGER_BY_GPU] = where->gpu,
                                 [LEDGER_BY_DIRECTORY] = where->directory };
    if (belongs_in(l, where))
        ledger_add_day_usage(l, keys[l->by], where->day, h);
    return 0;
}

int ledger_add_unmanaged(struct daemon *d, const struct unmanaged_usage_record *o,
                         struct ledger *ret, struct err *e)
{
    struct placement_item item = { .part = o->part };
    uint32_t ppm = o->part.compute_ppm > o->part.mem_ppm ? o->part.compute_ppm : o->part.mem_ppm;
    double share = ppm / 1e6;
    struct usage_interval p = { .user = o->user,
                                .account = o->account,
                                .item = &item,
                                .from_wall_us = o->from_wall_us,
                                .to_wall_us = o->to_wall_us,
                                .all = { .outside = share * o->used_us,
                                         .measured = share * o->measured_us,
                                         .busy = share * o->busy_us } };
    return ret ? book_days(&p, book_in_ledger, ret, e) : book_days(&p, book_in_store, d->store, e);
}

int ledger_sum(struct daemon *d, struct ledger *ret, struct err *e)
{
    struct now now = clock_now();
    struct usage_totals sum;
    ret->first_day = ret->last_day = day_of(now.wall_us);
    int r = store_read_ledger(d->store, ret, e);
    for (size_t i = 0; r == 0 && i < d->jobs->active_count; i++)
        if (d->jobs->active[i]->attempt->started_boot_us && !d->jobs->active[i]->tenant)
            r = book_attempt(d->jobs->active[i], false, now, book_in_ledger, ret, &sum, e);
    ledger_sort(ret);
    return r;
}
