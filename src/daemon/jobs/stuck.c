#include "daemon/jobs/stuck.h"

#include "base/log.h"
#include "base/macros.h"
#include "daemon/jobs/internal.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/notes/notes.h"
#include "host/jobdir/stuck_file.h"

#define NOTE_TOPIC "stuck"

static char *describe(const struct jobdir_stuck *s)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (s->pid)
        text_addf(&t, "process %d (%s)", (int)s->pid, s->name);
    else
        text_add(&t, "a process");
    text_add(&t, " cannot be killed, because it is blocked in the kernel");
    if (s->blocked_in[0])
        text_addf(&t, " (%s)", s->blocked_in);
    return text_dup(t.buf);
}

static char *warning_of(const struct job *j)
{
    AUTO(text) struct text where = TEXT_INIT;
    placement_add_text(&where, &j->attempt->place);
    return text_fmt(
        "job %s is still ending%s%s: %s. If a file server is down, the job ends when it "
        "is back; if the GPU driver hangs, reboot",
        job_label(&j->facts).text, where.len ? " on " : "", where.buf, j->attempt->stuck_text);
}

/* The note is stored, so a restart repeats nothing. */
static void announce(const struct job *j)
{
    if (job_has_note(j, NOTE_TOPIC))
        return;
    AUTO(text) struct text where = TEXT_INIT;
    auto_free char *warning = warning_of(j);
    job_add_note(j,
                 (struct job_note){ .text = "A process of this job was blocked in the kernel for "
                                            "more than a minute after SIGKILL. The rest of that "
                                            "time is not charged.",
                                    .topic = NOTE_TOPIC,
                                    .kind = JOB_NOTE_DETAIL });
    log_line(LOG_ERROR, "%s", warning);
    placement_add_text(&where, &j->attempt->place);
    notify_stuck(j->daemon->notify, j->id, where.buf, warning);
}

struct settled_usage {
    const char *account;
    uid_t payer;
    int64_t boot_us;
};

static int find_settled(const struct usage_row *row, void *arg)
{
    struct settled_usage *u = arg;
    struct now now = clock_now();
    if (row->uid == u->payer && text_same(row->account, u->account))
        u->boot_us = now.boot_us - usage_age_us(row, now, clock_boot_id());
    return 0;
}

/* Usage that an earlier divvyd has saved since then lacks the job already, and gets no refund. */
static void leave_scheduler(struct job *j, int64_t since_us)
{
    struct daemon *d = j->daemon;
    struct settled_usage settled = { .account = j->account, .payer = job_payer(j) };
    (void)store_each_usage(d->store, find_settled, &settled, NULL); /* else it is refunded */
    j->charged_gpu_us = sched_attained_service(d->sched, j->id, since_us);
    sched_end(d->sched, j->id, MAX_OF(since_us, settled.boot_us));
    job_save_usage(j, clock_now());
}

void stuck_check(struct job *j, int dir, int64_t until_us)
{
    struct err e = ERR_INIT;
    struct attempt *a = j->attempt;
    struct jobdir_stuck found;
    if (job_is_stuck(j) || !a->started_boot_us || !jobdir_read_stuck(dir, &found))
        return;
    int64_t since_us = found.killed_boot_us + JOBDIR_STUCK_AFTER_US;
    if (until_us < since_us || !commit_begin_write(j->daemon))
        return;
    if (j->state != JOB_ENDING) { /* its supervisor has stopped it, or its program has exited */
        j->verdict = found.verdict;
        if (!job_transition(j, JOB_EV_EXITED, NULL))
            return;
    }
    /* Its service replaces it now. */
    if (job_is_replica(&j->facts) && job_set_next_run(j, NEXT_RUN_NEVER, &e) < 0)
        job_log(j, LOG_ERROR, "%s", e.text);
    a->stuck_boot_us = since_us;
    a->stuck_text = describe(&found);
    leave_scheduler(j, since_us);
    announce(j);
    gpus_changed(j->daemon);
}

size_t stuck_count(const struct daemon *d)
{
    size_t count = 0;
    for (size_t i = 0; i < jobs_active_count(d); i++)
        count += job_is_stuck(jobs_active(d, i));
    return count;
}

const struct job *stuck_job_of(const struct daemon *d, const struct holder *h)
{
    const struct job *j = h->kind == HOLDER_JOB ? jobs_find(d, h->job_id) : NULL;
    return j && job_is_stuck(j) ? j : NULL;
}

void stuck_add_warnings(const struct daemon *d, struct config_warnings *ret)
{
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        const struct job *j = jobs_active(d, i);
        auto_free char *warning = job_is_stuck(j) ? warning_of(j) : NULL;
        if (warning)
            config_warnings_add(ret, "job_stuck", "%s", warning);
    }
}
