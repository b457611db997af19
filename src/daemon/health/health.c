/* Records GPU faults (XIDs and health indicators), evaluates health and quarantines GPUs. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "daemon/attempts/gpu_faults.h"
#include "daemon/events/events.h"
#include "daemon/health/closures.h"
#include "daemon/health/internal.h"
#include "daemon/jobs/jobs.h"
#include "core/health/xid.h"
#include "core/messages/health.h"
#include "daemon/events/gpu_log.h"

#define DUPLICATE_WINDOW_US                                                                        \
    CLOCK_MINUTE /* a repeat from the same job within this time is a duplicate */

static void log_write_error(int r, const struct err *e)
{
    if (r < 0)
        log_line(LOG_ERROR, "cannot save GPU faults: %s", e->text);
}

/* ---- per-GPU records ---- */

static void health_record_free(struct daemon *d, struct health_record *p)
{
    cuda_check_done(&p->cuda);
    reconfig_forget(d, &p->reconfig);
    apply_done(&p->reconfig.apply);
    free(p->rows);
    free(p->parts);
    free(p);
}

static enum xid_action configured_action(const struct daemon *d, const struct fault *f)
{
    if (f->kind == FAULT_XID && config_xids_has(&d->config.health.ignore_xids, f->number))
        return XID_IGNORED;
    if (f->kind == FAULT_XID && config_xids_has(&d->config.health.fatal_xids, f->number))
        return XID_FORCED;
    return f->action;
}

/*
 * Applies the current overrides to a recorded fault. They can return a GPU to service, but a
 * report that was harmless when it arrived (not `lasts`) stays harmless.
 */
static void update_action(const struct daemon *d, struct fault_row *row)
{
    struct fault *f = &row->fault;
    f->action = XID_BY_CATALOG;
    f->action = configured_action(d, f);
    if (!row->lasts && health_fault_persists(f))
        f->action = XID_IGNORED;
}

struct fault_row *health_record_add_fault(struct health_record *p, const struct fault_row *row)
{
    ARRAY_ROOM(p->rows, p->alloc, p->count + 1);
    p->rows[p->count] = *row;
    return &p->rows[p->count++];
}

static void remove_row(struct health_record *p, size_t i)
{
    memmove(&p->rows[i], &p->rows[i + 1], (p->count - i - 1) * sizeof *p->rows);
    p->count--;
}

static void end_row(struct daemon *d, struct health_record *p, size_t i, const char *over)
{
    struct err e = ERR_INIT;
    struct fault_row *row = &p->rows[i];
    row->over_wall_us = clock_now().wall_us;
    text_fit(row->over, sizeof row->over, over);
    if (row->seq && commit_begin_write(d))
        log_write_error(store_update_fault(d->store, row, &e), &e);
    remove_row(p, i);
}

/* Clears the faults that `which` selects, or all if it is NULL. `over` records the cause. */
static void health_record_clear_faults(struct daemon *d, struct health_record *p,
                                       bool (*which)(const struct fault *f), const char *over)
{
    for (size_t i = p->count; i > 0; i--)
        if (!which || which(&p->rows[i - 1].fault))
            end_row(d, p, i - 1, over);
}

/* ---- evaluation ---- */

bool health_record_stays_in_service(const struct daemon *d, const struct health_record *p)
{
    return p->needs_decision || !d->config.health.quarantine;
}

const struct slice *health_fault_slice(const struct daemon *d, const struct fault *f)
{
    const struct gpu_record *m = gpus_find(d, f->gpu_uuid);
    for (size_t i = 0; m && f->gi != NOT_AN_INSTANCE && i < m->last.slice_count; i++) {
        const struct slice *s = &m->last.slices[i];
        if (s->gi == f->gi && (f->ci == NOT_AN_INSTANCE || s->ci == f->ci))
            return s;
    }
    return NULL;
}

static uint64_t generation_of(const struct daemon *d, const struct fault *f)
{
    const struct slice *s = health_fault_slice(d, f);
    return s ? gpus_slice_generation(d, f->gpu_uuid, s->gi, s->ci) : 0;
}

/* Compares generations, because a newer slice may have the same instance IDs. */
bool health_fault_slice_gone(const struct daemon *d, const struct fault_row *row)
{
    return row->generation && generation_of(d, &row->fault) != row->generation;
}

static void evaluate(const struct daemon *d, struct health_record *p, const struct gpu *c,
                     struct health *ret_gpu, struct health *ret_slices)
{
    auto_free struct health_fault *list = mem_new((p->count + 1) * sizeof *list);
    for (size_t i = 0; i < p->count; i++)
        list[i] = (struct health_fault){ .fault = p->rows[i].fault,
                                         .uid = p->rows[i].uid,
                                         .slice_gone = health_fault_slice_gone(d, &p->rows[i]) };
    struct health_input s = {
        .gpu = c, .faults = list, .fault_count = p->count, .now_wall_us = clock_now().wall_us
    };
    health_evaluate(&s, ret_gpu, ret_slices);
}

/* gpus/ has already logged a lost GPU. */
static bool is_logged(const struct health *h)
{
    return h->state == HEALTH_LOST;
}

void health_announce(struct daemon *d, const struct allocation *part, enum health_state state,
                     const struct reason_clause *cause, bool log)
{
    AUTO(text) struct text where = TEXT_INIT, why = TEXT_INIT;
    if (cause)
        format_health_clause(&why, LANGUAGE_ENGLISH, cause);
    const char *name = health_state_name(state), *reason = why.len ? why.buf : "";
    allocation_add_text(&where, part);
    if (log && state == HEALTH_OK)
        log_line(LOG_NOTE, "%s is healthy again", where.buf);
    else if (log)
        log_line(LOG_WARN, "%s is %s%s%s", where.buf, name, reason[0] ? ": " : "", reason);
    gpu_log(d, (struct gpu_log_entry){ GPU_LOG_HEALTH, part->ordinal, where.buf, .cause = cause },
            reason_named(REASON_EVENT_HEALTH, name, NULL));
    notify_health(d->notify, where.buf, name, reason);
    if (!events_has_listeners(d))
        return;
    json_t *facts = json_object();
    json_put_u64(facts, "gpu", part->ordinal);
    json_put_text(facts, "uuid", part->gpu_uuid);
    json_put_text(facts, "part", where.buf);
    json_put_text(facts, "health_state", name);
    json_put_text(facts, "health_reason", reason[0] ? reason : NULL);
    events_emit(d, EVENT_HEALTH, facts);
}

static void report_change(struct daemon *d, const struct allocation *part, const struct health *was,
                          const struct health *h)
{
    struct reason_clause cause = health_clause(h, NULL);
    health_announce(d, part, h->state, h->state == HEALTH_OK ? NULL : &cause,
                    !is_logged(h->state == HEALTH_OK ? was : h));
}

static bool differs(const struct health *a, const struct health *b)
{
    return a->state != b->state || a->cause != b->cause;
}

static const struct slice_health *find_part(const struct health_record *p, uint32_t gi, uint32_t ci)
{
    for (size_t i = 0; i < p->part_count; i++)
        if (p->parts[i].gi == gi && p->parts[i].ci == ci)
            return &p->parts[i];
    return NULL;
}

/* A slice whose health changes together with its GPU's is not reported separately. */
static bool take_slices(struct daemon *d, struct health_record *p, const struct gpu *c,
                        const struct health *now)
{
    static const struct health healthy = { .state = HEALTH_OK };
    struct slice_health *parts = mem_new((c->slice_count + 1) * sizeof *parts);
    bool changed = c->slice_count != p->part_count;
    for (size_t i = 0; i < c->slice_count; i++) {
        const struct slice *s = &c->slices[i];
        const struct slice_health *before = find_part(p, s->gi, s->ci);
        const struct health *was = before ? &before->health : &healthy;
        parts[i] = (struct slice_health){ .gi = s->gi, .ci = s->ci, .health = now[i] };
        if (!differs(was, &now[i]))
            continue;
        struct allocation part =
            allocation_of_slice(c, s, gpus_slice_generation(d, c->uuid, s->gi, s->ci));
        bool with_gpu = !differs(&now[i], &p->health) ||
                        (now[i].state == HEALTH_OK && !health_accepts_jobs(was->state) &&
                         p->health.state == HEALTH_OK);
        if (!with_gpu)
            report_change(d, &part, was, &now[i]);
        changed = true;
    }
    free(p->parts);
    p->parts = parts;
    p->part_count = c->slice_count;
    return changed;
}

/* Counts the other recently quarantined GPUs, and all GPUs in pool queue. */
static void count_others(const struct daemon *d, const struct health_record *p, size_t *ret_others,
                         size_t *ret_gpus)
{
    int64_t now = clock_now().wall_us, since = now - HEALTH_MASS_FAILURE_WINDOW_US;
    *ret_others = *ret_gpus = 0;
    for (size_t i = 0; i < d->health->count; i++) {
        const struct health_record *other = d->health->list[i];
        *ret_others += other != p && other->quarantined_wall_us > since &&
                       other->quarantined_wall_us <= now; /* the clock may have been set back */
    }
    for (size_t i = 0; i < gpus_count(d); i++)
        *ret_gpus += gpus_at(d, i)->row.pool == POOL_QUEUE;
}

static bool has_conclusive_fault(const struct health_record *p)
{
    for (size_t i = 0; i < p->count; i++)
        if (health_fault_is_conclusive(&p->rows[i].fault))
            return true;
    return false;
}

/* Quarantine is withheld in a mass failure, but never for a lost GPU or a conclusive fault. */
static void decide_quarantine(struct daemon *d, struct health_record *p, const struct gpu_record *m)
{
    size_t others, gpus;
    if (health_accepts_jobs(p->health.state)) {
        p->quarantined_wall_us = 0;
        p->needs_decision = false;
        return;
    }
    bool conclusive = has_conclusive_fault(p);
    if (conclusive && p->needs_decision) {
        p->needs_decision = false;
        gpus_changed(d);
    }
    if (p->quarantined_wall_us || p->needs_decision)
        return;
    count_others(d, p, &others, &gpus);
    p->needs_decision =
        !conclusive && m->last.health == GPU_OK && !health_may_quarantine(others, gpus);
    if (!p->needs_decision)
        p->quarantined_wall_us = clock_now().wall_us;
    else
        log_line(LOG_ERROR,
                 "gpu%u stays in service: quarantining it would take out %zu of %zu GPUs within "
                 "ten minutes; run 'divvy health' to decide",
                 m->row.ordinal, others + 1, gpus);
}

/* Re-evaluates the GPU's health, and reports changes to the log, the hook and listeners. */
static void health_record_evaluate(struct daemon *d, struct health_record *p)
{
    const struct gpu_record *m = gpus_find(d, p->uuid);
    if (!m || !m->seen)
        return;
    const struct gpu *c = &m->last;
    struct health gpu, was = p->health;
    auto_free struct health *slices = mem_new((c->slice_count + 1) * sizeof *slices);
    for (size_t i = 0; i < p->count; i++)
        update_action(d, &p->rows[i]);
    evaluate(d, p, c, &gpu, slices);
    p->health = gpu;
    bool changed = take_slices(d, p, c, slices);
    if (differs(&was, &gpu)) {
        struct allocation part = allocation_of_gpu(c);
        report_change(d, &part, &was, &gpu);
        changed = true;
    }
    decide_quarantine(d, p, m);
    if (changed)
        gpus_changed(d);
}

/* ---- faults ---- */

/* The kernel log names a process and the driver a slice. Derives the slice from the process. */
static void locate_fault(const struct daemon *d, const struct gpu_record *m, struct fault_row *row)
{
    struct fault *f = &row->fault;
    for (size_t i = 0; f->pid && f->gi == NOT_AN_INSTANCE && i < m->last.process_count; i++)
        if (m->last.processes[i].pid == f->pid) {
            f->gi = m->last.processes[i].gi;
            f->ci = m->last.processes[i].ci;
        }
    row->generation = generation_of(d, f);
}

/* Attributes the fault to a job only if exactly one job is affected. */
static void find_job(const struct daemon *d, struct fault_row *row)
{
    const struct job *found = NULL;
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        const struct job *j = jobs_active(d, i);
        if (!faults_affects_job(j, &row->fault))
            continue;
        if (found)
            return;
        found = j;
    }
    if (!found)
        return;
    row->job_id = found->id;
    row->uid = found->uid;
    text_fit(row->user, sizeof row->user, found->user);
}

/* Is it a repeat, or the same event from the other source? If so, merges any new details. */
static bool merge_duplicate(struct daemon *d, struct health_record *p, const struct fault_row *new)
{
    struct err e = ERR_INIT;
    for (size_t i = p->count; i > 0; i--) {
        struct fault_row *row = &p->rows[i - 1];
        struct fault *f = &row->fault;
        bool again = f->kind == new->fault.kind && f->number == new->fault.number &&
                     f->gi == new->fault.gi && f->ci == new->fault.ci &&
                     row->job_id == new->job_id &&
                     llabs(new->fault.wall_us - f->wall_us) < DUPLICATE_WINDOW_US;
        bool others = row->job_id && new->job_id && row->job_id != new->job_id;
        if (others || row->lasts != new->lasts || (!again && !health_same_event(f, &new->fault)))
            continue;
        bool more = (f->gi == NOT_AN_INSTANCE && new->fault.gi != NOT_AN_INSTANCE) ||
                    (!f->pid && new->fault.pid) || (!row->job_id && new->job_id);
        if (!more)
            return true;
        struct fault_row both = f->gi == NOT_AN_INSTANCE ? *new : *row;
        both.seq = row->seq;
        both.fault.wall_us = f->wall_us;
        both.fault.pid = f->pid ? f->pid : new->fault.pid;
        *row = both;
        if (row->seq && commit_begin_write(d))
            log_write_error(store_update_fault(d->store, row, &e), &e);
        return true;
    }
    return false;
}

static void add_row(struct daemon *d, struct health_record *p, struct fault_row *row)
{
    struct err e = ERR_INIT;
    if (commit_begin_write(d))
        log_write_error(store_add_fault(d->store, row, &e), &e);
    (void)health_record_add_fault(p, row);
}

/* A reboot clears earlier faults like a reset. Must run before any new fault is recorded. */
static void clear_after_reboot(struct daemon *d)
{
    bool rebooted = d->health->was_reboot;
    d->health->was_reboot = false;
    for (size_t i = 0; rebooted && i < gpus_count(d); i++)
        health_was_reset(d, gpus_at(d, i)->row.uuid, "a reboot");
}

void health_fault(struct daemon *d, const struct fault *f)
{
    clear_after_reboot(d);
    const struct gpu_record *m = gpus_find(d, f->gpu_uuid);
    struct fault_row row = { .fault = *f, .uid = (uid_t)-1 };
    if (!m)
        return; /* unknown GPU */
    struct health_record *p = health_record_of(d, f->gpu_uuid);
    row.fault.action = configured_action(d, f);
    row.lasts = health_fault_persists(&row.fault);
    locate_fault(d, m, &row);
    find_job(d, &row);
    bool whose = row.fault.gi != NOT_AN_INSTANCE || !m->last.mig_now ||
                 xid_find(f->number)->class != XID_CONTAINED; /* otherwise the job is unknown */
    if (f->kind == FAULT_XID && whose && row.fault.action != XID_IGNORED)
        faults_record(d, &row.fault);
    if (!merge_duplicate(d, p, &row))
        add_row(d, p, &row);
    health_record_evaluate(d, p);
    health_save_kmsg_position(d, true);
    health_save_records(d); /* in the same commit, or the next divvyd would record it again */
}

void health_nvswitch_fault(struct daemon *d, uint64_t number)
{
    struct fault f = { .kind = FAULT_SXID,
                       .number = number,
                       .gi = NOT_AN_INSTANCE,
                       .ci = NOT_AN_INSTANCE,
                       .wall_us = clock_now().wall_us };
    for (size_t i = 0; i < gpus_count(d); i++) {
        text_fit(f.gpu_uuid, sizeof f.gpu_uuid, gpus_at(d, i)->row.uuid);
        if (gpus_at(d, i)->present)
            health_fault(d, &f);
    }
}

/* ---- health indicators ---- */

static bool has_indicator(const struct health_record *p, const struct fault *f)
{
    for (size_t i = 0; i < p->count; i++) {
        const struct fault *old = &p->rows[i].fault;
        if (old->kind == f->kind && old->gi == f->gi && old->ci == f->ci)
            return true;
    }
    return false;
}

static void clear_indicators(struct daemon *d, struct health_record *p, const struct gpu *c)
{
    bool was_reset = false;
    int64_t day_ago = clock_now().wall_us - CLOCK_DAY;
    for (size_t i = p->count; i > 0; i--) {
        const struct fault_row *row = &p->rows[i - 1];
        bool indicator = row->fault.kind != FAULT_XID && row->fault.kind != FAULT_MANUAL;
        if (!row->lasts && row->fault.wall_us < day_ago) {
            remove_row(p, i - 1);
        } else if (indicator && health_indicator_cleared(c, &p->baseline, &row->fault)) {
            bool reset = health_indicator_needs_reset(&row->fault) && c->health == GPU_OK;
            was_reset = was_reset || reset;
            end_row(d, p, i - 1, reset ? "a reset" : "its end");
        }
    }
    if (was_reset)
        health_was_reset(d, p->uuid, "a reset");
}

static void check_indicators(struct daemon *d, const struct gpu_record *m)
{
    struct health_record *p = health_record_of(d, m->row.uuid);
    struct fault indicators[HEALTH_INDICATORS_MAX];
    bool in_change = m->changing || m->switching;
    if (!gpus_is_listed(m) || in_change || m->released)
        return; /* in mid-reconfiguration, not watched, or not in the inventory */
    clear_indicators(d, p, &m->last);
    size_t n = health_indicator_faults(&m->last, &p->baseline, clock_now().wall_us, indicators);
    for (size_t i = 0; i < n; i++) {
        struct fault_row row = { .fault = indicators[i], .lasts = true, .uid = (uid_t)-1 };
        text_fit(row.fault.gpu_uuid, sizeof row.fault.gpu_uuid, m->row.uuid);
        row.generation = generation_of(d, &row.fault);
        if (!has_indicator(p, &indicators[i]))
            add_row(d, p, &row);
    }
    health_record_evaluate(d, p);
}

/* After a restart NVML may not list such a GPU at all; only the stored fault shows it. */
static void restore_fell_off(struct daemon *d, struct gpu_record *m)
{
    const struct health_record *p = health_record_of(d, m->row.uuid);
    for (size_t i = 0; !m->present && !m->fell_off && i < p->count; i++) {
        const struct fault *f = &p->rows[i].fault;
        m->fell_off = p->rows[i].lasts && f->kind == FAULT_XID && f->number == XID_OFF_THE_BUS;
        if (m->fell_off)
            gpus_changed(d);
    }
}

void health_snapshot(struct daemon *d)
{
    clear_after_reboot(d);
    for (size_t i = 0; i < gpus_count(d); i++) {
        restore_fell_off(d, gpus_at(d, i));
        check_indicators(d, gpus_at(d, i));
    }
    if (clock_now().boot_us < d->health->again_boot_us)
        return;
    health_save_kmsg_position(d, false);
    health_save_records(d);
}

void health_was_reset(struct daemon *d, const char *gpu_uuid, const char *how)
{
    struct health_record *p = health_record_of(d, gpu_uuid);
    health_record_clear_faults(d, p, health_fault_ends_with_reset, how);
    p->baseline = (struct health_baseline){};
    p->failures = 0;
    p->again_boot_us = 0;
    p->reset_error[0] = '\0';
    health_record_evaluate(d, p);
}

void health_clear(struct daemon *d, const char *gpu_uuid, const char *who)
{
    struct gpu_record *m = gpus_find(d, gpu_uuid);
    struct health_record *p = health_record_of(d, gpu_uuid);
    if (m)
        gpu_log(d, (struct gpu_log_entry){ GPU_LOG_CLEARED, m->row.ordinal, .user = who },
                (struct reason_clause){ .code = REASON_EVENT_CLEARED });
    health_record_clear_faults(d, p, NULL, who);
    if (m)
        p->baseline = health_baseline_of(&m->last);
    if (m && m->row.quarantine[0])
        gpus_end_quarantine(d, m);
    p->again_boot_us = 0;
    cuda_check_overrule(&p->cuda);
    if (m)
        check_indicators(d, m); /* indicators that are still raised count again */
    health_save_records(d);
}

/* ---- the inventory ---- */

/* An unhealthy allocation that stays in service is shown to the scheduler as suspect. */
static void mark_part(struct inventory_allocation *part, const struct health *h, bool stays_in)
{
    AUTO(text) struct text t = TEXT_INIT;
    part->health = *h;
    if (stays_in && !health_accepts_jobs(h->state))
        part->health.state = HEALTH_SUSPECT;
    if (h->state == HEALTH_OK)
        return;
    format_health(&t, h);
    text_fit(part->health_reason, sizeof part->health_reason, t.buf);
}

static void close_gpu(struct inventory_gpu *c)
{
    if (health_accepts_jobs(c->health.state) || c->gpu.health != GPU_OK || c->quarantined)
        return; /* no further reason to close it is needed */
    auto_free char *why = text_fmt("%s; see divvy health gpu%u", c->health_reason, c->gpu.ordinal);
    c->quarantined = true;
    text_fit(c->quarantine, sizeof c->quarantine, why);
}

void health_mark(struct daemon *d)
{
    struct inventory *inv = gpus_cached_inventory(d);
    for (size_t i = 0; d->health && i < inv->gpu_count; i++) {
        struct inventory_gpu *c = &inv->gpus[i];
        const struct health_record *p = health_record_of(d, c->gpu.uuid);
        bool stays_in = health_record_stays_in_service(d, p) && c->gpu.health == GPU_OK;
        c->quarantine_withheld = p->needs_decision;
        mark_part(&c->part, &p->health, stays_in);
        close_gpu(c);
        cuda_check_mark(&p->cuda, c);
        for (size_t k = 0; k < c->gpu.slice_count; k++) {
            const struct slice *s = &c->gpu.slices[k];
            const struct slice_health *part = find_part(p, s->gi, s->ci);
            if (part)
                mark_part(&c->slices[k], &part->health, stays_in);
        }
        closures_mark_slices(c);
        if (p->reconfig.open && !c->reserved[0])
            text_fit(c->reserved, sizeof c->reserved, "it is being reset because of a fault");
    }
}

/* ---- persistence ---- */

static int load_one(const struct fault_row *row, void *arg)
{
    update_action(arg, health_record_add_fault(health_record_of(arg, row->fault.gpu_uuid), row));
    return 0;
}

int health_load(struct daemon *d, struct err *e)
{
    d->health = mem_new(sizeof *d->health);
    int r = store_each_open_fault(d->store, clock_now().wall_us - CLOCK_DAY, load_one, d, e);
    if (r == 0)
        r = health_load_records(d, e);
    for (size_t i = 0; r == 0 && i < d->health->count; i++)
        r = resets_resume(d, d->health->list[i], e);
    return r;
}

void health_done(struct daemon *d)
{
    for (size_t i = 0; d->health && i < d->health->count; i++)
        health_record_free(d, d->health->list[i]);
    if (d->health) {
        free(d->health->list);
        free(d->health->saved);
    }
    free(d->health);
    d->health = NULL;
}
