#include "daemon/queue/time_warnings.h"

#include <inttypes.h>

#include "base/log.h"
#include "base/macros.h"
#include "core/messages/timestamp.h"
#include "daemon/daemon.h"
#include "daemon/jobs/jobs.h"
#include "daemon/queue/time_extension.h"
#include "daemon/store/job_update.h"

static const struct threshold {
    int flag, percent;
} thresholds[] = { { JOB_NOTIFY_TIME_50, 50 },
                   { JOB_NOTIFY_TIME_80, 80 },
                   { JOB_NOTIFY_TIME_90, 90 } };
#define THRESHOLDS ARRAY_LEN(thresholds)

/* NULL unless the job is a share that has lost time to its neighbors. */
static const struct share_time *slowed(const struct job *j)
{
    const struct share_time *t = &j->attempt->share_time;
    return t->stated_us && t->lost_us ? t : NULL;
}

/* A deadline may have shortened the limit of this attempt. */
static int64_t limit_of(const struct job *j)
{
    int64_t limit_us = slowed(j) ? slowed(j)->stated_us : j->limit_us;
    return eligibility_time_limit(j, limit_us,
                                  j->attempt->started_wall_us + j->off_gpu_us - j->earlier_run_us);
}

/* The part of that limit that it has used. */
static int64_t used_us(const struct job *j, struct now now)
{
    int64_t ran_us = now.boot_us - job_clock_start_us(j);
    return slowed(j) ? share_time_used_us(slowed(j), ran_us) : ran_us;
}

static void add_end(struct text *t, const struct job *j, struct now now)
{
    const struct share_time *s = slowed(j);
    int64_t end_us = s ? MAX_OF(j->limit_us, share_time_end_us(s, s->recent_loss)) : limit_of(j);
    text_add(t, ", and will be stopped at ");
    format_timestamp(t, now.wall_us + end_us - (now.boot_us - job_clock_start_us(j)), now);
    if (s)
        text_add(t, " if the load of the other jobs on its GPU stays the same");
}

/* The run time at which this warning is due; 0: it is not requested, or was sent. */
static int64_t due_after_us(const struct job *j, const struct threshold *t)
{
    if (!(j->notify_flags & t->flag) || !job_clock_runs(j))
        return 0;
    int64_t us = limit_of(j) / 100 * t->percent;
    return us > j->time_warned_us ? us : 0;
}

static int silence_other_tasks(const struct job *j, int flags, struct err *e)
{
    int r = 0;
    for (size_t i = 0; r == 0 && i < j->waits->array.count; i++) {
        struct job *other = jobs_find(j->daemon, eligibility_task_id(j->waits, i));
        if (!other || other == j || !(other->notify_flags & flags))
            continue;
        other->notify_flags &= (uint8_t)~flags;
        r = store_set_attrs(j->daemon->store, &other->facts, other->notify_flags, other->why, e);
    }
    return r;
}

static void warn(const struct job *j, int64_t ran_us, struct now now)
{
    AUTO(text) struct text t = TEXT_INIT;
    int64_t limit_us = limit_of(j);
    text_addf(&t, "has used %" PRId64 "%% of its time limit of ", ran_us / (limit_us / 100));
    text_add_limit(&t, limit_us);
    add_end(&t, j, now);
    text_add(&t, ". ");
    auto_free char *command = time_extension_advise(j, &t);
    notify_job(j->daemon->notify, &(struct job_notification){ .kind = NOTIFICATION_TIME_WARNING,
                                                              .job = &j->facts,
                                                              .notify_flags = j->notify_flags,
                                                              .attempt = j->attempts,
                                                              .place = &j->attempt->place,
                                                              .why = t.buf,
                                                              .extend_command = command });
}

static void check(struct job *j, struct now now)
{
    struct err e = ERR_INIT;
    int64_t ran_us = used_us(j, now), last_us = 0;
    int passed = 0;
    for (const struct threshold *t = thresholds; t < thresholds + THRESHOLDS; t++) {
        int64_t us = due_after_us(j, t);
        if (us && us <= ran_us) {
            last_us = us;
            passed |= t->flag;
        }
    }
    if (!passed || !commit_begin_write(j->daemon))
        return;
    j->time_warned_us = last_us;
    bool in_time = ran_us < limit_of(j); /* else the supervisor is stopping it */
    int r = store_set_why(j->daemon->store, &j->facts, j->why, &e);
    if (r == 0 && in_time && j->waits && j->notify_flags & JOB_NOTIFY_ONCE)
        r = silence_other_tasks(j, passed, &e);
    if (r < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
    else if (in_time)
        warn(j, ran_us, now);
}

/* Until divvyd serves requests, it knows no reservations and could not extend a job. */
void time_warnings_tick(struct daemon *d)
{
    struct now now = clock_now();
    for (size_t i = 0; d->serving && i < jobs_active_count(d); i++)
        check(jobs_active(d, i), now);
}

int64_t time_warnings_next_us(const struct daemon *d)
{
    struct now now = clock_now();
    int64_t next_us = INT64_MAX;
    for (size_t i = 0; d->serving && i < jobs_active_count(d); i++) {
        const struct job *j = jobs_active(d, i);
        for (const struct threshold *t = thresholds; t < thresholds + THRESHOLDS; t++) {
            int64_t us = due_after_us(j, t);
            if (us)
                next_us = MIN_OF(next_us, now.boot_us + us - used_us(j, now));
        }
    }
    return next_us;
}
