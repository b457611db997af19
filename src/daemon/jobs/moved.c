#include "daemon/jobs/moved.h"

#include <signal.h>

#include "base/macros.h"
#include "core/job/charge.h"
#include "core/messages/reason.h"
#include "core/sched/moves/moves.h"
#include "daemon/jobs/internal.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/notes/notes.h"
#include "daemon/jobs/readmission.h"
#include "daemon/jobs/stop.h"
#include "daemon/store/job_update.h"

/* A longer pause between two attempts is an outage of divvyd, which must not use up the job's time. */
#define COUNTED_PAUSE_US (5 * CLOCK_MINUTE)

/* ---- the steps of a move ---- */

void moved_on_stopped(struct job *j)
{
    AUTO(text) struct text from = TEXT_INIT;
    struct attempt *a = j->attempt;
    j->moving = j->moving && job_has_stopped_for_move(j);
    if (!j->moving) { /* it gets its whole time limit again, for which no slice is kept */
        sched_leave_move_claim(j->daemon->sched, j->id);
        return;
    }
    placement_add_text(&from, &a->place);
    text_fit(j->moved_from, sizeof j->moved_from, from.buf);
    text_fit(a->exit.text, sizeof a->exit.text, "moved to another slice");
    j->moves++;
    j->moved_for = a->stopped_by.for_job;
    j->moved_wall_us = ledger_ended_wall_us(a, clock_now());
    j->earlier_run_us += job_attempt_run_us(j, clock_now());
}

void moved_on_placed(struct job *j, struct now now)
{
    const struct move_member *m = sched_move_member(j->daemon->sched, j->id);
    uint64_t has_ppm = charge_mem_ppm(&j->attempt->place);
    uint64_t had_ppm = m ? charge_mem_ppm(&m->from) : has_ppm;
    if (has_ppm != had_ppm)
        j->moved_down = has_ppm < had_ppm;
    j->earlier_run_us += MIN_OF(MAX_OF(now.wall_us - j->moved_wall_us, 0), COUNTED_PAUSE_US);
    j->moved_wall_us = now.wall_us; /* it is placed again if its slice cannot be created */
}

void moved_give_up(struct job *j)
{
    struct err e = ERR_INIT;
    struct daemon *d = j->daemon;
    if (!commit_begin_write(d))
        return;
    job_dequeue(j);
    j->moving = j->moved_down = false;
    port_release(j);
    job_time_on_requeued(&j->facts);
    job_enqueue(j);
    eligibility_on_hold_change(j); /* a hold applies from now on */
    readmission_request(j);
    struct reason why = { .count = 1, .clauses = { { .code = REASON_VERBATIM } } };
    text_fit(why.clauses[0].text, sizeof why.clauses[0].text,
             j->paused_by_owner ? "it was paused while it moved" : JOB_NOT_MOVED);
    job_log(j, LOG_NOTE, "requeued: %s", why.clauses[0].text);
    if (job_write(j, JOB_PENDING, JOB_PENDING, &why, clock_now(), &e) < 0 ||
        store_set_attrs(d->store, &j->facts, j->notify_flags, j->why, &e) < 0)
        job_log(j, LOG_ERROR, "%s", e.text);
    job_notify_reason(j, NOTIFICATION_REQUEUE, j->reason, &why);
    api_job_changed(d->api, j->id);
}

static int note_kill(const struct attempt_row *row, void *found)
{
    if (row->exit.kind == EXIT_CANCELLED && row->exit.value == SIGKILL)
        *(bool *)found = true;
    return 0;
}

bool moved_was_killed(const struct job *j)
{
    bool found = false;
    return store_each_attempt(j->daemon->store, j->id, note_kill, &found, NULL) >= 0 && found;
}

/* ---- words ---- */

static int copy_user(const struct job_row *row, void *clause)
{
    struct reason_clause *c = clause;
    text_fit(c->user, sizeof c->user, row->user);
    return 0;
}

void moved_describe(const struct job *j, struct reason *ret)
{
    struct reason_clause c = { .code = j->moved_for ? REASON_MOVED_DOWN : REASON_MOVED_UP,
                               .job = j->moved_for,
                               .count = j->moves,
                               .from_wall_us = j->moved_wall_us };
    text_fit(c.text, sizeof c.text, j->moved_from);
    struct job_query served = { .id = j->moved_for, .limit = 1 };
    if (j->moved_for) /* after an error, the job's ID will do */
        (void)store_each_job(j->daemon->store, &served, copy_user, &c, NULL);
    ret->count = 0;
    reason_add(ret, &c);
    jobs_name_array_tasks(j->daemon, ret);
}

static void add_sentence(struct text *t, const struct job *j)
{
    struct reason why;
    moved_describe(j, &why);
    text_add(t, "this job ");
    format_reason(t, &why, clock_now());
}

void moved_note_latest(const struct job *j)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (!j->moves)
        return;
    add_sentence(&t, j);
    job_add_note(j, (struct job_note){ .text = t.buf, .kind = JOB_NOTE_DETAIL });
}

char *moved_notice(const struct job *j)
{
    struct text t = TEXT_INIT;
    add_sentence(&t, j);
    text_add(&t, "; it starts again on ");
    placement_add_text(&t, &j->attempt->place);
    if (j->limit_us) {
        text_add(&t, " with ");
        text_add_duration(&t, job_attempt_limit_us(j));
        text_add(&t, " of its time limit left");
    }
    if (moved_was_killed(j))
        text_add(&t, ". It no longer moves up, because it once did not end in time after SIGTERM; "
                     "check its checkpoint");
    return text_take(&t);
}
