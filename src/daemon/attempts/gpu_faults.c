#include "daemon/attempts/gpu_faults.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "daemon/attempts/attempts.h"
#include "daemon/gpus/gpus.h"
#include "daemon/daemon.h"
#include "daemon/jobs/jobs.h"
#include "core/health/xid.h"
#include "core/messages/reason.h"

/* How long a program may take to exit after it ran out of GPU memory or lost a process. */
#define OVERUSE_WINDOW_US (30 * CLOCK_SECOND)

bool faults_is_cards(uint64_t xid)
{
    return xid_find(xid)->of_card;
}

static bool is_about(const struct placed *item, const struct fault *f)
{
    if (strcmp(item->card_uuid, f->card_uuid) != 0)
        return false;
    return item->kind != PART_SLICE || f->gi == NOT_AN_INSTANCE ||
           (f->gi == item->gi && (f->ci == NOT_AN_INSTANCE || f->ci == item->ci));
}

bool faults_concerns(const struct place *p, const struct fault *f)
{
    for (size_t i = 0; i < p->count; i++)
        if (is_about(&p->items[i], f))
            return true;
    return false;
}

static bool is_shared(const struct daemon *d, const char *card_uuid)
{
    size_t count = 0;
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        const struct place *p = &jobs_active(d, i)->attempt->place;
        for (size_t k = 0; k < p->count; k++)
            count +=
                p->items[k].kind == PART_SHARE && strcmp(p->items[k].card_uuid, card_uuid) == 0;
    }
    return count > 1;
}

bool faults_is_of(const struct job *j, const struct fault *f)
{
    if (!j->attempt->started_boot_us || !faults_concerns(&j->attempt->place, f))
        return false;
    if (faults_is_cards(f->number))
        return true;
    uint64_t named = cards_job_of(j->daemon, f->card_uuid, f->pid);
    return named ? named == j->id : !is_shared(j->daemon, f->card_uuid);
}

bool faults_explains(const struct attempt_fault *f, int64_t ended_boot_us)
{
    return f->boot_us && ended_boot_us - f->boot_us <= FAULTS_WINDOW_US;
}

static void note(struct job *j, uint64_t xid, int64_t now_us)
{
    struct err e = ERR_INIT;
    struct attempt *a = j->attempt;
    if (faults_explains(&a->fault, now_us) && faults_is_cards(a->fault.xid) &&
        !faults_is_cards(xid))
        return; /* that its program failed follows from that */
    a->fault = (struct attempt_fault){ .boot_us = now_us, .xid = xid };
    log_line(LOG_WARN, "job %" PRIu64 " of %s runs on it", j->id, j->user);
    if (turn_note(j->daemon) &&
        store_set_fault(j->daemon->store, j->id, a->number, &a->fault, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
}

void faults_note(struct daemon *d, const struct fault *f)
{
    int64_t now_us = clock_now().boot_us;
    if (!faults_is_cards(f->number) && xid_find(f->number)->class != XID_PROGRAM)
        return;
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        struct job *j = jobs_active(d, i);
        if (faults_is_of(j, f))
            note(j, f->number, now_us);
    }
}

/* The card that is not there any more, or had a fault shortly before the end; NULL: none. */
static const struct card_memory *failed_card(const struct job *j)
{
    const struct attempt *a = j->attempt;
    int64_t ended_us = a->exit.ended_boot_us ? a->exit.ended_boot_us : a->exit_seen_boot_us;
    for (size_t i = 0; a->started_boot_us && i < a->place.count; i++) {
        const struct card_memory *m = cards_find(j->daemon, a->place.items[i].card_uuid);
        bool lost = m && (!m->present || m->last.health == CARD_LOST);
        bool failed = faults_explains(&a->fault, ended_us) && faults_is_cards(a->fault.xid);
        if (lost || (m && failed))
            return m;
    }
    return NULL;
}

static struct clause what_failed(const struct job *j, const struct card_memory *m,
                                 const struct placed *gone)
{
    struct clause c = { .code = REASON_SLICE_GONE };
    AUTO(text) struct text where = TEXT_INIT;
    if (!m) {
        part_add_text(&where, &gone->part);
        text_fit(c.text, sizeof c.text, where.buf);
        return c;
    }
    return (struct clause){ .code = REASON_CARD_FAILED,
                            .gpu = m->row.ordinal,
                            .count = faults_is_cards(j->attempt->fault.xid) ? j->attempt->fault.xid
                                                                            : 0 };
}

/* Its owner is told what the driver says of his program. */
static void add_own_fault(const struct job *j, struct reason *why)
{
    const struct attempt *a = j->attempt;
    int64_t ended_us = a->exit.ended_boot_us ? a->exit.ended_boot_us : a->exit_seen_boot_us;
    if (j->verdict == JOB_FAILED && faults_explains(&a->fault, ended_us))
        reason_add(why, &(struct clause){ .code = REASON_PROGRAM_FAULT, .count = a->fault.xid });
}

/* Adds it to the reason, if it happened during the attempt and shortly before its end. */
static bool add_overuse(const struct attempt *a, const struct share_overuse *o,
                        enum reason_code code, struct reason *why)
{
    if (!a->started_boot_us || o->boot_us < a->started_boot_us ||
        a->exit_seen_boot_us - o->boot_us > OVERUSE_WINDOW_US)
        return false;
    reason_add(why, &(struct clause){ .code = code,
                                      .gpu = o->ordinal,
                                      .job = o->job_id,
                                      .used = o->used_bytes,
                                      .max = o->limit_bytes });
    return true;
}

/* A failed job lost a process for exceeding its share, or a neighbour took its memory. */
static void add_memory_cause(struct job *j, struct reason *why)
{
    struct attempt *a = j->attempt;
    if (add_overuse(a, &a->gpu_oom, REASON_OVER_SHARE, why) &&
        job_exit_status(&a->exit) == 128 + SIGKILL) {
        j->verdict = JOB_OOM;
        a->exit.kind = EXIT_OOM;
    }
    for (size_t i = 0; !why->count && i < a->place.count; i++) {
        const struct card_memory *m = cards_find(j->daemon, a->place.items[i].card_uuid);
        if (m && m->overuse.job_id != j->id && a->exit.kind != EXIT_NOT_STARTED)
            (void)add_overuse(a, &m->overuse, REASON_CROWDED_OUT, why); /* ends the loop */
    }
}

void faults_judge(struct job *j, struct reason *why)
{
    struct err e = ERR_INIT;
    struct attempt *a = j->attempt;
    AUTO(job_spec) struct job_spec spec = { .name = NULL };
    AUTO(text) struct text words = TEXT_INIT;
    bool failed = j->verdict == JOB_FAILED || j->verdict == JOB_LOST;
    const struct card_memory *m = failed ? failed_card(j) : NULL;
    const struct placed *gone =
        failed && a->started_boot_us ? recover_gone(j->daemon, &a->place) : NULL;
    if (!m && !gone && a->exit.kind != EXIT_INTERRUPTED) {
        add_own_fault(j, why);
        if (j->verdict == JOB_FAILED && !why->count)
            add_memory_cause(j, why);
        return;
    }
    a->faulted = true;
    if (m || gone) {
        struct clause c = what_failed(j, m, gone);
        reason_add(why, &c);
        words_add_reason(&words, why, clock_now());
    }
    job_tell_why(j, NEWS_FAULT, words.buf, why);
    if (a->number >= FAULTS_TRIES || store_job_spec(j->daemon->store, j->id, &spec, &e) < 0 ||
        !spec.requeue_on_fault)
        return;
    if (words.len)
        text_fit(a->exit.text, sizeof a->exit.text, words.buf);
    a->requeue = true;
}

/* The state of an allocation whose GPU or slice has failed, or NULL. */
static const char *failed_state(const struct inventory_card *c, const struct placed *item)
{
    const struct slice *s =
        item->kind == PART_SLICE ? card_slice(&c->card, item->gi, item->ci) : NULL;
    const struct health *h = s ? &c->slices[s - c->card.slices].health : &c->health;
    if (c->card.health == CARD_LOST || c->card.health == CARD_UNRESPONSIVE)
        return card_health_word(c->card.health);
    return health_takes_jobs(h->state) || h->cause == FAULT_BY_HAND ? NULL
                                                                    : health_state_word(h->state);
}

char *faults_warning(const struct job *j)
{
    for (size_t i = 0; j->state == JOB_RUNNING && i < j->attempt->place.count; i++) {
        const struct placed *item = &j->attempt->place.items[i];
        const struct inventory_card *c =
            inventory_uuid(cards_inventory(j->daemon), item->card_uuid);
        const char *state = c ? failed_state(c, item) : NULL;
        if (!state)
            continue;
        AUTO(text) struct text where = TEXT_INIT;
        part_add_text(&where, &item->part);
        return text_fmt("%s is %s; see divvy health gpu%u", where.buf, state, c->card.ordinal);
    }
    return NULL;
}
