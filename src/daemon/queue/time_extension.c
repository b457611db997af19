#include "daemon/queue/time_extension.h"

#include <errno.h>
#include <inttypes.h>

#include "base/location/id_prefix.h"
#include "base/log.h"
#include "base/macros.h"
#include "core/job/job_time.h"
#include "core/messages/reason.h"
#include "core/messages/timestamp.h"
#include "core/sched/bookings/sched_bookings.h"
#include "core/sched/extension/time_extension.h"
#include "core/sched/overtime/overtime.h"
#include "daemon/daemon.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/jobs.h"
#include "daemon/jobs/paused.h"

/* The longest limit that is possible so far, and what is in the way of a longer one. */
struct bound {
    int64_t limit_us;
    struct text why; /* empty: nothing is */
};

static void bound_done(struct bound *b)
{
    text_done(&b->why);
}

/* Returns true if the caller has to say why. */
static bool lower(struct bound *b, int64_t limit_us)
{
    if (limit_us >= b->limit_us)
        return false;
    b->limit_us = limit_us;
    text_done(&b->why);
    return true;
}

static void add_purpose(struct text *t, const struct daemon *d, const struct sched_extension *x)
{
    if (x->verdict == EXTENSION_RESERVED || x->verdict == EXTENSION_AWAITED)
        text_addf(t, "reserved for #%s", jobs_label(d, x->reserved_for).text);
    else if (x->verdict == EXTENSION_SERVICE)
        text_addf(t, "reserved for the service %s", x->service);
    else
        text_add(t, x->verdict == EXTENSION_BOOKED ? "booked" : "due for maintenance");
}

static void add_obstacle(struct text *t, const struct daemon *d, const struct sched_extension *x,
                         struct now now)
{
    struct reason limit = {};
    if (x->verdict == EXTENSION_LIMIT) {
        reason_add(&limit, &x->limit);
        format_reason(t, &limit, now);
        return;
    }
    if (x->verdict == EXTENSION_AWAITED)
        text_add(t, "its part of a limit is ");
    else if (x->node)
        text_add(t, "its CPUs or RAM are ");
    else
        text_addf(t, "gpu%u is ", x->ordinal);
    add_purpose(t, d, x);
    if (x->from_us > now.boot_us) {
        text_add(t, " from ");
        format_timestamp(t, reason_timestamp(x->from_us, now), now);
    }
}

static void bound_by_scheduler(struct bound *b, const struct job *j, int64_t limit_us,
                               struct now now)
{
    struct daemon *d = j->daemon;
    if (job_is_away(j)) { /* it waits for a place with its new limit */
        if (lower(b, sched_longest_limit_us(d->sched, j->id)))
            text_add(&b->why, "its account or QOS allows no more");
        return;
    }
    struct sched_job job = job_as_scheduled(j);
    job_time_on_limit_stated(&job.facts, limit_us, job_spent_us(j));
    struct sched_extension x =
        sched_extension_check(d->sched, gpus_current_inventory(d), &job, now);
    if (x.verdict != EXTENSION_FITS && lower(b, x.max_limit_us))
        add_obstacle(&b->why, d, &x, now);
}

static void bound_by_settings(struct bound *b, const struct job *j, struct now now)
{
    int64_t max_us = j->daemon->config.max_time_us;
    int64_t started_us =
        j->attempt->started_wall_us ? j->attempt->started_wall_us + j->off_gpu_us : now.wall_us;
    if (max_us && lower(b, max_us)) {
        text_add(&b->why, "a job may run at most ");
        text_add_limit(&b->why, max_us);
        text_add(&b->why, " here");
    }
    if (j->deadline_wall_us && lower(b, j->deadline_wall_us - started_us + j->earlier_run_us)) {
        text_add(&b->why, "its deadline is ");
        format_timestamp(&b->why, j->deadline_wall_us, now);
    }
}

static int refuse(const struct job *j, const struct bound *b, struct err *e)
{
    AUTO(text) struct text most = TEXT_INIT;
    AUTO(text) struct text more = TEXT_INIT;
    struct job_label label = job_label(&j->facts);
    const char *name = label.text;
    int64_t most_us = b->limit_us - b->limit_us % CLOCK_MINUTE;
    if (job_lacks_time(&j->facts) && job_limit_exceeds(&j->facts, b->limit_us))
        return err_set(e, -EPERM, "job %s cannot be promised that time: %s. It keeps running", name,
                       b->why.buf);
    if (most_us <= j->limit_us)
        return err_set(e, -EPERM, "job %s cannot be extended: %s", name, b->why.buf);
    text_add_limit(&most, most_us);
    text_add_limit(&more, most_us - j->limit_us);
    return err_set(
        e, -EPERM,
        "job %s can be extended by at most %s: %s. For that: divvy change %s%s --time %s", name,
        more.buf, b->why.buf, id_prefix(""), name, most.buf);
}

char *time_extension_advise(const struct job *j, struct text *t)
{
    struct now now = clock_now();
    int64_t more_us = (j->limit_us + 2 * CLOCK_MINUTE - 1) / (2 * CLOCK_MINUTE) * CLOCK_MINUTE;
    int64_t wanted_us = j->limit_us + more_us;
    AUTO(bound) struct bound b = { .limit_us = wanted_us, .why = TEXT_INIT };
    AUTO(text) struct text limit = TEXT_INIT;
    if (lower(&b, JOB_TIME_LIMIT_MAX))
        text_add(&b.why, "no time limit is longer");
    bound_by_settings(&b, j, now);
    bound_by_scheduler(&b, j, b.limit_us, now);
    int64_t most_us = b.why.len ? b.limit_us - b.limit_us % CLOCK_MINUTE : wanted_us;
    if (most_us <= j->limit_us) {
        text_addf(t, "It cannot be extended: %s", b.why.buf);
        return NULL;
    }
    text_add_limit(&limit, most_us);
    char *command = text_fmt("divvy change %s --time %s", job_label(&j->facts).text, limit.buf);
    if (b.why.len)
        text_addf(t, "To extend it as far as possible (%s): %s", b.why.buf, command);
    else
        text_addf(t, "To extend it: %s", command);
    return command;
}

/* The supervisor stops a job at its limit, and divvyd learns of that only when it has exited. */
static bool has_timed_out(const struct job *j, struct now now)
{
    return j->attempt->started_boot_us &&
           !job_limit_exceeds(&j->facts, now.boot_us - job_clock_start_us(j));
}

/* How long the job may run whoever needs its resources; 0: without end. */
static int64_t sure_length_us(const struct job *j)
{
    if (!j->booking || !job_lacks_time(&j->facts))
        return job_nominal_us(&j->facts);
    return MAX_OF(sched_booked_until_us(j->daemon->sched, j->id) - j->attempt->placed_boot_us, 1);
}

int time_extension_check(const struct job *j, const struct api_caller *who, int64_t limit_us,
                         char **ret_note, struct err *e)
{
    struct now now = clock_now();
    AUTO(bound) struct bound b = { .limit_us = limit_us ? limit_us : INT64_MAX, .why = TEXT_INIT };
    int64_t sure_us = sure_length_us(j);
    if (!sure_us || b.limit_us <= sure_us)
        return 0;
    if (has_timed_out(j, now))
        return err_set(e, -EBUSY, "job %s has reached its time limit and is being stopped",
                       job_label(&j->facts).text);
    if (!who->is_operator && j->attempt->place.count && !gpus_have_snapshot(j->daemon))
        return gpus_no_snapshot_error(j->daemon, e); /* there are no reservations yet */
    if (!who->is_operator)
        bound_by_settings(&b, j, now);
    bound_by_scheduler(&b, j, limit_us, now);
    if (job_lacks_time(&j->facts) && j->passed_reservation && lower(&b, sure_us))
        text_add(&b.why, "another job had reserved its GPU");
    if (b.why.len && !who->is_operator)
        return refuse(j, &b, e);
    if (b.why.len)
        *ret_note =
            text_fmt("job %s is extended although %s", job_label(&j->facts).text, b.why.buf);
    return 0;
}

/* ---- jobs without --time ---- */

/* When the job begins to count as long; INT64_MAX: never, or it does already. */
static int64_t becomes_long_us(const struct job *j)
{
    if (!job_becomes_longer(&j->facts) || !job_clock_runs(j))
        return INT64_MAX;
    return job_clock_start_us(j) + job_nominal_us(&j->facts);
}

void time_extension_tick(struct daemon *d)
{
    struct err e = ERR_INIT;
    struct now now = clock_now();
    if (!d->serving)
        return;
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        struct job *j = jobs_active(d, i);
        if (becomes_long_us(j) > now.boot_us || !commit_begin_write(d))
            continue;
        if (job_set_limit(j, j->limit_us, &e) < 0) /* which records the time that it has run */
            log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
    }
}

int64_t time_extension_next_us(const struct daemon *d)
{
    int64_t next_us = INT64_MAX;
    if (!d->serving)
        return INT64_MAX;
    for (size_t i = 0; i < jobs_active_count(d); i++)
        next_us = MIN_OF(next_us, becomes_long_us(jobs_active(d, i)));
    return next_us;
}
