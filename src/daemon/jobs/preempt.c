/* Preemption: stops running jobs so that others can start. */
#include "daemon/daemon.h"
#include "daemon/gpus/gpus.h"

#include <inttypes.h>
#include <string.h>

#include "base/log.h"
#include "core/sched/preemption_backoff.h"
#include "daemon/jobs/futile_stops.h"
#include "daemon/jobs/jobs.h"
#include "daemon/jobs/paused.h"
#include "daemon/store/preemptions.h"

/* Only preempt_shares and preempt_las choose a job whose QOS is not defined. */
static enum qos_preempt preempt_mode(const struct job *j)
{
    const struct qos *q = divvyd_config_qos(&j->daemon->config, j->qos);
    return q ? q->preempt : PREEMPT_PAUSE;
}

void preempt_record(const struct job *j, uint64_t by, const char *user)
{
    struct err e = ERR_INIT;
    if (commit_begin_write(j->daemon) &&
        store_add_preempted(j->daemon->store, j->id, j->attempt->number, by, user,
                            clock_now().wall_us, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
}

/* A preparing job returns to the queue once it is ready, and its new slices are kept. */
static void stop(struct job *j, const struct job *waiting)
{
    struct stop s = stop_by_rule(STOP_PREEMPTION);
    s.for_job = waiting->id;
    s.final = preempt_mode(j) == PREEMPT_CANCEL;
    struct reason why = {};
    struct reason_clause c = { .code = REASON_PREEMPTED, .job = waiting->id };
    text_fit(c.user, sizeof c.user, waiting->user);
    text_fit(c.text, sizeof c.text, waiting->name);
    reason_add(&why, &c);
    if (j->state != JOB_PREPARING) {
        job_make_room(j, &s, &why, preempt_mode(j) == PREEMPT_PAUSE);
        return;
    }
    j->attempt->preempted_for = waiting->id;
    if (job_awaits_memory(j)) /* it gives up its placement with the next inventory */
        gpus_changed(j->daemon);
    else
        preempt_record(j, waiting->id, waiting->user);
}

void preempt_for_others(struct daemon *d, struct now now)
{
    AUTO(sched_preemption) struct sched_preemption p = {};
    if (sched_preempt(d->sched, gpus_cached_inventory(d), now, &p) <= 0 ||
        futile_stops_withdraw(d, &p))
        return;
    sched_record_preemption(d->sched, &p, now.boot_us);
    const struct job *waiting = jobs_find(d, p.job_id);
    for (size_t i = 0; waiting && i < p.count; i++) {
        struct job *j = jobs_find(d, p.victims[i]);
        if (j && j->attempt)
            stop(j, waiting);
    }
}
