/* Monitors the memory use of jobs on shared GPUs, and enforces their limits. */
#include "daemon/daemon.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/messages/markers.h"
#include "daemon/attempts/attempts.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/jobs.h"
#include "daemon/jobs/stop.h"
#include "daemon/sharing/arbiters.h"
#include "daemon/sharing/internal.h"
#include "daemon/sharing/shim_internal.h"
#include "daemon/sharing/timeslice_setting.h"
#include "core/messages/reason.h"
#include "daemon/jobs/notes/notes.h"

#define CHECK_US CLOCK_SECOND
/* Timer tolerance. Snapshots taken for other reasons between two checks are skipped. */
#define NEAR_US (CHECK_US / 20)
#define TOLERATED_TOPIC "share_exceeded"

/* ---- observation ---- */

/* Finds the job's previous record, which is kept while the job holds this share. */
static struct sharing_job *find(struct sharing_job *list, size_t count, const struct job *j,
                                const char *uuid)
{
    for (size_t i = 0; i < count; i++)
        if (list[i].job_id == j->id && list[i].attempt == j->attempt->number &&
            strcmp(list[i].gpu_uuid, uuid) == 0)
            return &list[i];
    return NULL;
}

static void add_sharer(struct sharing_monitor *s, const struct job *j,
                       const struct placement_item *item, const struct gpu_record *m,
                       struct sharing_job *before)
{
    size_t index = (size_t)(item - j->attempt->place.items);
    struct sharing_job one = { .job_id = j->id,
                               .attempt = j->attempt->number,
                               .ordinal = item->ordinal,
                               .noted = before ? before->noted
                                               : attempt_has_note(j, MARKER_SHARE_WARNING),
                               .seat = { .share_limit_bytes = job_share_limit_bytes(j, index),
                                         .ending = j->state == JOB_ENDING } };
    if (before) {
        one.seat.record = before->seat.record;
        one.killed = before->killed;
        one.baseline = before->baseline;
        before->baseline = (struct enforce_processes){};
    }
    memcpy(one.gpu_uuid, item->gpu_uuid, sizeof one.gpu_uuid);
    one.seat.known = m->present && !m->silent && m->last.health == GPU_OK &&
                     samples_memory(m, j->id, &one.seat.held_bytes);
    interactive_discount(j, &one, s->checked_us);
    ARRAY_ROOM(s->list, s->alloc, s->count + 1);
    s->list[s->count++] = one;
}

static void free_sharers(struct sharing_job *list, size_t count)
{
    for (size_t i = 0; i < count; i++)
        free(list[i].baseline.list);
    free(list);
}

/* Lists all jobs that have a share, grouped by GPU. */
static void list_sharers(struct daemon *d, struct sharing_monitor *s)
{
    struct sharing_job *before = take_ptr(s->list);
    size_t count = s->count;
    s->count = s->alloc = 0;
    for (size_t c = 0; c < gpus_count(d); c++) {
        const struct gpu_record *m = gpus_at(d, c);
        for (size_t i = 0; i < jobs_active_count(d); i++) {
            const struct job *j = jobs_active(d, i);
            const struct placement *p = &j->attempt->place;
            for (size_t k = 0; k < p->count; k++)
                if (p->items[k].kind == ALLOCATION_SHARE &&
                    strcmp(p->items[k].gpu_uuid, m->row.uuid) == 0)
                    add_sharer(s, j, &p->items[k], m, find(before, count, j, m->row.uuid));
        }
    }
    free_sharers(before, count);
}

/* ---- enforcement ---- */

static void describe_overuse(const struct sharing_job *s, struct now now, struct reason *ret)
{
    int64_t left_us = enforce_deadline_us(&s->seat.record) - now.boot_us;
    ret->count = 0;
    reason_add(ret, &(struct reason_clause){ .code = REASON_SHARE_WARNING,
                                             .gpu = s->ordinal,
                                             .used = s->seat.held_bytes,
                                             .max = s->seat.share_limit_bytes,
                                             .until_wall_us = now.wall_us + left_us });
}

bool sharing_warning(const struct job *j, struct now now, struct reason *ret)
{
    const struct sharing_monitor *s = j->daemon->sharing;
    for (size_t i = 0; s && i < s->count; i++)
        if (s->list[i].job_id == j->id && s->list[i].seat.record.warned_us && job_is_under_way(j)) {
            describe_overuse(&s->list[i], now, ret);
            return true;
        }
    return false;
}

static void warn_in_output(const struct job *j, const struct sharing_job *s, int64_t now_us)
{
    AUTO(text) struct text t = TEXT_INIT;
    struct enforce_process p;
    text_add(&t, MARKER_JOB_NOTICE " is using ");
    text_add_size(&t, s->seat.held_bytes);
    text_addf(&t, " of gpu%u's memory; it will ", s->ordinal);
    if (interactive_pick(j, s, &p))
        text_addf(&t, "lose process %d in ", (int)p.pid);
    else
        text_add(&t, "be killed in ");
    text_add_duration(&t, enforce_deadline_us(&s->seat.record) - now_us);
    text_add(&t, " " MARKER_SHARE_WARNING " ");
    text_add_size(&t, s->seat.share_limit_bytes);
    attempt_note(j, t.buf);
}

/* The owner is warned once per violation, even across a restart of divvyd. */
static void warn_job(struct job *j, struct sharing_job *s, int64_t now_us)
{
    AUTO(text) struct text logged = TEXT_INIT;
    struct now now = { .boot_us = now_us, .wall_us = clock_now().wall_us };
    struct reason why;
    describe_overuse(s, now, &why);
    format_reason(&logged, &why, now);
    job_log(j, LOG_NOTE, "%s", logged.buf);
    api_job_changed(j->daemon->api, j->id);
    if (s->noted)
        return;
    warn_in_output(j, s, now_us);
    job_notify(j, NOTIFICATION_MEMORY, logged.buf);
    s->noted = true;
}

static void withdraw_warning(struct job *j, struct sharing_job *s)
{
    if (attempt_has_note(j, MARKER_SHARE_WARNING))
        attempt_drop_note(j);
    s->noted = false;
    api_job_changed(j->daemon->api, j->id);
}

/* The note replaces any warning. */
static void tolerate(struct job *j, struct sharing_job *s)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (s->noted)
        withdraw_warning(j, s);
    if (job_has_note(j, TOLERATED_TOPIC))
        return;
    text_add(&t, MARKER_JOB_NOTICE " is using ");
    text_add_size(&t, s->seat.held_bytes);
    text_addf(&t, " of gpu%u's memory with a GPU share of ", s->ordinal);
    text_add_size(&t, s->seat.share_limit_bytes);
    text_add(&t, "; it continues while nothing else needs that memory");
    job_log(j, LOG_NOTE, "%s", t.buf);
    job_add_note(j, (struct job_note){ .text = t.buf, .topic = TOLERATED_TOPIC });
}

static void end(struct job *j, const struct sharing_job *s)
{
    struct stop stop = stop_by_rule(STOP_GPU_SHARE);
    struct reason why = {};
    reason_add(&why, &(struct reason_clause){ .code = REASON_OVER_SHARE,
                                              .gpu = s->ordinal,
                                              .used = s->seat.held_bytes,
                                              .max = s->seat.share_limit_bytes });
    (void)job_stop(j, &stop, &why, NULL); /* retried at the next check on failure */
}

static bool resize_is_due(const struct enforce_job *seat)
{
    if (seat->record.refused)
        return false;
    if (seat->record.warned_us)
        return true;
    return seat->action == ENFORCE_TERMINATE || seat->action == ENFORCE_TOLERATE;
}

static void apply_decision(struct daemon *d, struct sharing_job *s, int64_t now_us)
{
    struct job *j = jobs_find(d, s->job_id);
    if (!j || !job_is_under_way(j))
        return;
    /* One try, or it could outlast the neighbor whose memory is reserved for a pending job. */
    bool tries = d->serving && j->state == JOB_RUNNING && resize_is_due(&s->seat);
    s->seat.record.refused |= tries;
    if (tries && resize_to_usage(j, s->seat.held_bytes)) {
        s->seat.record = (struct enforce_record){};
        s->noted = false;
        return;
    }
    bool within = s->seat.action == ENFORCE_WITHIN_LIMIT && s->seat.known && !s->seat.ending;
    if (within)
        interactive_set_baseline(j, s);
    if (s->seat.action == ENFORCE_WARN)
        warn_job(j, s, now_us);
    else if (s->seat.action == ENFORCE_TERMINATE && !interactive_kill(j, s, now_us))
        end(j, s);
    else if (s->seat.action == ENFORCE_TOLERATE && (tries || s->noted))
        tolerate(j, s);
    else if (within && s->noted)
        withdraw_warning(j, s);
    shim_check_bypass(j, s->gpu_uuid,
                      s->seat.action != ENFORCE_WARN && s->seat.action != ENFORCE_TERMINATE);
}

static struct enforce_gpu capacity_of(const struct gpu *c)
{
    if (!(c->known & KNOWN_MEMORY))
        return (struct enforce_gpu){};
    return (struct enforce_gpu){ .total_bytes = c->mem_total_bytes,
                                 .free_bytes = outside_gpu_free_bytes(c) };
}

/* Checks the jobs of one GPU, from index `first`. Returns the index of the next GPU's jobs. */
static size_t enforce_on_gpu(struct daemon *d, struct sharing_monitor *s, size_t first,
                             int64_t now_us)
{
    const struct gpu_record *m = gpus_find(d, s->list[first].gpu_uuid);
    struct enforce_gpu gpu = capacity_of(&m->last);
    size_t count = 1;
    while (first + count < s->count &&
           strcmp(s->list[first + count].gpu_uuid, s->list[first].gpu_uuid) == 0)
        count++;
    auto_free struct enforce_job *seats = mem_new(count * sizeof *seats);
    for (size_t i = 0; i < count; i++)
        seats[i] = s->list[first + i].seat;
    spoken_for_mark(d, &gpu, &s->list[first], seats, count);
    enforce_check(&gpu, seats, count, now_us);
    for (size_t i = 0; i < count; i++) {
        s->list[first + i].seat = seats[i];
        apply_decision(d, &s->list[first + i], now_us);
    }
    return first + count;
}

/* ---- time ---- */

void sharing_check_soon(struct sharing_monitor *s)
{
    (void)sd_event_source_set_time_relative(s->next, CHECK_US);   /* cannot fail on a valid timer */
    (void)sd_event_source_set_enabled(s->next, SD_EVENT_ONESHOT); /* likewise */
}

static int on_next(sd_event_source *, uint64_t, void *user)
{
    struct daemon *d = user;
    driver_workers_refresh_since(gpus_driver_workers(d), clock_now().boot_us - CHECK_US / 2);
    for (size_t i = 0; i < jobs_active_count(d); i++)
        if (jobs_active(d, i)->request.auto_mem) /* it is measured as often as a share */
            sharing_check_soon(d->sharing);
    return 0;
}

void sharing_snapshot(struct daemon *d)
{
    struct sharing_monitor *s = d->sharing;
    int64_t now_us = gpus_snapshot_time(d).boot_us;
    shim_check_availability(d);
    limit_probes_update(d);
    pressure_snapshot(d);
    timeslices_snapshot(d);
    if (now_us - s->checked_us < CHECK_US - NEAR_US)
        return;
    s->checked_us = now_us;
    list_sharers(d, s);
    for (size_t i = 0; i < s->count;)
        i = enforce_on_gpu(d, s, i, now_us);
    if (s->count)
        sharing_check_soon(s);
}

int sharing_open(struct daemon *d, struct err *e)
{
    d->sharing = mem_new(sizeof *d->sharing);
    shim_open(d);
    timeslices_open(d);
    int r = sd_event_add_time(d->event, &d->sharing->next, CLOCK_BOOTTIME, UINT64_MAX, 1000,
                              on_next, d);
    if (r >= 0)
        r = sd_event_source_set_enabled(d->sharing->next, SD_EVENT_OFF);
    return r < 0 ? err_set(e, r, "cannot create a timer: %s", strerror(-r)) : 0;
}

void sharing_close(struct daemon *d)
{
    if (!d->sharing)
        return;
    (void)sd_event_source_disable_unref(d->sharing->next);
    resize_close(d->sharing);
    limit_probes_done(d->sharing);
    shim_close(d);
    arbiters_close(d);
    timeslices_close(d);
    free_sharers(d->sharing->list, d->sharing->count);
    free(take_ptr(d->sharing));
}
