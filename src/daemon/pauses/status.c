/* Says what a pause does: in the job's reason, its output, the log and the inventory. */
#include <stdio.h>

#include "core/messages/reason.h"
#include "daemon/attempts/attempts.h"
#include "daemon/bookings/bookings.h"
#include "daemon/jobs/job_log.h"
#include "daemon/pauses/internal.h"

/* ---- the reason ---- */

static void add_purpose(const struct job *j, struct reason *r)
{
    struct reason stop;
    job_pause_why(j, &stop);
    if (!stop.count)
        return;
    stop.clauses[0].code = REASON_PAUSED_FOR;
    reason_add(r, &stop.clauses[0]);
}

static void add_memory(const struct job *j, const char *where, struct reason *r)
{
    struct reason_clause c = reason_named(REASON_PAUSE_MEMORY, where, NULL);
    c.gpu = off_gpu_home(j)->ordinal;
    c.used = j->attempt->pause->request.gpu_bytes;
    reason_add(r, &c);
}

static void add_obstacle(const struct job *j, struct reason *r)
{
    const struct pause_record *p = j->attempt->pause;
    enum pause_obstacle obstacle = obstacle_of(j);
    if (!obstacle || !j->attempt->supervisor)
        return;
    struct reason_clause c = reason_named(REASON_PAUSE_STAYS, pause_obstacle_name(obstacle),
                                          p->refusal ? p->refusal_text : NULL);
    reason_add(r, &c);
}

static void add_progress(const struct job *j, struct reason *r)
{
    const struct pause_record *p = j->attempt->pause;
    if (p->lacks_room) {
        struct reason_clause shortage = room_shortage(j);
        add_memory(j, "in_ram", r);
        reason_add(r, &shortage);
    } else if (job_is_released(j)) {
        add_memory(j, "in_ram", r);
    } else if (wants_off_gpu(j)) {
        add_memory(j, "out", r);
    } else if (job_may_be_off_gpu(j) && !p->refusal) {
        add_memory(j, "back", r);
    } else {
        add_obstacle(j, r);
    }
}

bool pauses_reason(const struct job *j, struct reason *ret)
{
    if (j->state != JOB_RUNNING || !j->attempt->pause || !job_is_paused(j))
        return false;
    ret->count = 0;
    if (j->paused_by_owner)
        REASON_ADD(ret, REASON_PAUSED_OWNER, .job = j->id);
    add_purpose(j, ret);
    add_progress(j, ret);
    return true;
}

/* ---- the output and the log ---- */

static char *describe(const struct job *j, struct reason *r)
{
    AUTO(text) struct text t = TEXT_INIT;
    jobs_name_array_tasks(j->daemon, r);
    format_reason(&t, r, clock_now());
    return text_dup(t.len ? t.buf : "");
}

void status_write_note(const struct job *j, struct jobdir_pause *request)
{
    struct reason purpose = {};
    add_purpose(j, &purpose);
    auto_free char *words = describe(j, &purpose);
    if (purpose.count) /* may truncate */
        (void)snprintf(request->note, sizeof request->note, "this job is %s", words);
    else if (request->suspended && wants_off_gpu(j))
        text_fit(request->note, sizeof request->note, "this job is paused, as requested");
    else if (request->suspended)
        request->note[0] = '\0';
    else if (request->note[0] || request->out)
        text_fit(request->note, sizeof request->note, "this job continues");
}

void status_log(const struct job *j)
{
    struct reason why;
    auto_free char *words = pauses_reason(j, &why) ? describe(j, &why) : NULL;
    if (words)
        job_log(j, LOG_NOTE, "%s", words);
}

void status_tell_estimate(struct job *j)
{
    struct daemon *d = j->daemon;
    struct now now = clock_now();
    struct sched_explanation x;
    struct reason why = {};
    struct pause_record *p = j->attempt->pause;
    if (p->told_estimate || !job_is_paused_for_other(j) || !jobs_schedule_is_current(d))
        return;
    p->told_estimate = true;
    pause_record_save(j);
    (void)sched_estimate_starts(d->sched, gpus_current_inventory(d), now); /* now or before */
    sched_explain(d->sched, gpus_cached_inventory(d), j->id, now, &x);
    bookings_explain(d, &j->facts, now, &x);
    int64_t at_wall_us = reason_timestamp(x.expected_boot_us, now);
    if (!at_wall_us)
        return;
    REASON_ADD(&why, REASON_PAUSE_CONTINUES, .from_wall_us = at_wall_us);
    auto_free char *words = describe(j, &why);
    job_log(j, LOG_NOTE, "%s", words);
    attempt_note(j, words);
}

/* ---- the inventory ---- */

static void mark_gpu(const struct job *j, struct inventory_gpu *c)
{
    c->mig_mode_blocked = true;
    if (c->paused_count++)
        return;
    c->paused = job_holder(j, 0);
    c->paused.since_boot_us = j->attempt->pause->state.left_boot_us;
    c->paused.until_boot_us = 0;
    (void)snprintf(c->in_the_way, sizeof c->in_the_way, "job %s is paused, and continues there",
                   job_label(&j->facts).text); /* it fits */
}

void pauses_mark_gpus(struct daemon *d)
{
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        const struct job *j = jobs_active(d, i);
        if (!job_is_released(j))
            continue;
        struct inventory_gpu *c =
            inventory_gpu_by_uuid(gpus_cached_inventory(d), off_gpu_home(j)->gpu_uuid);
        if (c)
            mark_gpu(j, c);
    }
}
