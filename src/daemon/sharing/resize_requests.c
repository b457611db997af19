/* Resizes the GPU shares of a running job, on request or because it has outgrown them. */
#include "daemon/daemon.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/location/id_prefix.h"
#include "base/log.h"
#include "core/job/job_json.h"
#include "core/messages/markers.h"
#include "core/messages/reason.h"
#include "core/proto/job_change.h"
#include "core/sched/resize.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/jobs.h"
#include "daemon/jobs/paused.h"
#include "daemon/sharing/borrowing.h"
#include "daemon/sharing/internal.h"
#include "daemon/jobs/changed_by.h"
#include "daemon/jobs/notes/notes.h"

#define MIB (UINT64_C(1) << 20)
#define GIB (UINT64_C(1) << 30)
/* For the job's start and the reading, and again for the limits. A hung driver must not hang the client. */
#define TIMEOUT_US (10 * CLOCK_SECOND)

struct resize {
    struct api_request *request;
    uid_t by;
    uint64_t job_id;
    uint32_t attempt;
    json_t *change;
    struct request old;            /* set when it is applied */
    int64_t since_boot_us;         /* when it arrived, then when it was applied */
    uint64_t mem_bytes, max_bytes; /* what was applied; 0: nothing yet */
};

/* ---- checks ---- */

static const struct inventory_share *find_share(const struct job *j, size_t index)
{
    const struct inventory_gpu *c = inventory_gpu_by_uuid(gpus_cached_inventory(j->daemon),
                                                          j->attempt->place.items[index].gpu_uuid);
    for (size_t i = 0; c && i < c->share_count; i++)
        if (c->shares[i].holder.kind == HOLDER_JOB && c->shares[i].holder.job_id == j->id)
            return &c->shares[i];
    return NULL;
}

static bool is_starting(const struct job *j)
{
    return j->state == JOB_PREPARING || j->state == JOB_STARTING;
}

static int check_job(const struct job *j, struct err *e)
{
    if (j->state != JOB_RUNNING || job_may_be_off_gpu(j))
        return err_set(e, -EBUSY,
                       "job %s is %s; its GPU share can be resized only while the job runs",
                       job_label(&j->facts).text,
                       j->state == JOB_RUNNING ? "paused" : job_state_name(j->state));
    if (!gpus_have_snapshot(j->daemon))
        return gpus_no_snapshot_error(j->daemon, e);
    (void)gpus_current_inventory(j->daemon);
    for (size_t i = 0; i < j->attempt->place.count; i++)
        if (j->attempt->place.items[i].kind != ALLOCATION_SHARE || !find_share(j, i))
            return err_set(e, -EBUSY,
                           "job %s has a slice or a whole GPU, and only a GPU share can be "
                           "resized while a job runs; cancel the job and submit a copy: divvy "
                           "submit --again %s%s"
                           " --gpu-mem SIZE",
                           job_label(&j->facts).text, id_prefix(""), job_label(&j->facts).text);
    return 0;
}

/* A size that --gpu-mem accepts, at least `bytes` or at most `bytes`. */
static char *option_size(uint64_t bytes, bool round_up)
{
    uint64_t mib = (bytes + (round_up ? MIB - 1 : 0)) / MIB;
    return mib % (GIB / MIB) ? text_fmt("%" PRIu64 "M", mib)
                             : text_fmt("%" PRIu64 "G", mib / (GIB / MIB));
}

static uint64_t total_of(const struct request *r)
{
    return r->mem_max_bytes > r->mem_bytes ? r->mem_max_bytes : r->mem_bytes;
}

static int check_usage(const struct job *j, const struct request *r, bool fresh, struct err *e)
{
    bool shrinks = r->mem_bytes < j->request.mem_bytes;
    uint64_t least = shrinks ? r->mem_bytes : total_of(r), used = 0;
    if (!shrinks && total_of(r) >= total_of(&j->request))
        return 0;
    for (size_t i = 0; i < j->attempt->place.count; i++)
        used = find_share(j, i)->used_bytes > used ? find_share(j, i)->used_bytes : used;
    if (!fresh || used == SHARE_USED_UNKNOWN)
        return err_set(e, -EBUSY,
                       "the GPU share of job %s cannot shrink, because the driver does not "
                       "report how much memory the job uses",
                       job_label(&j->facts).text);
    auto_free char *size = option_size(used, true);
    if (used > least)
        return err_set(e, -EBUSY, "job %s is using more than that; %s must be at least %s",
                       job_label(&j->facts).text, shrinks ? "--gpu-mem" : "--gpu-mem-max", size);
    return 0;
}

static void add_obstacle(struct text *t, const struct daemon *d, const struct sched_resize_check *x)
{
    static const char *const of_gpu[] = {
        [RESIZE_CLOSED] = "accepts no new GPU shares now",
        [RESIZE_NO_ROOM] = "has too little free memory",
        [RESIZE_BORROWED] = "has lent that memory to other jobs",
        [RESIZE_RESERVED] = "has that memory reserved for",
    };
    struct reason why = { .count = 1, .clauses = { x->limit } };
    if (x->verdict == RESIZE_LIMIT && x->reserved_for)
        text_addf(t, "the rest of a limit is reserved for #%s",
                  jobs_label(d, x->reserved_for).text);
    else if (x->verdict == RESIZE_LIMIT)
        format_reason(t, &why, clock_now());
    else if (x->verdict == RESIZE_NODE)
        text_add(t, "the GPU uses the server's RAM, and too little RAM is free");
    else
        text_addf(t, "gpu%" PRIu32 " %s", x->ordinal, of_gpu[x->verdict]);
    if (x->verdict == RESIZE_RESERVED && x->reserved_for)
        text_addf(t, " #%s", jobs_label(d, x->reserved_for).text);
    else if (x->verdict == RESIZE_RESERVED)
        text_add(t, " scheduled replicas");
}

static int check_room(const struct job *j, const struct placement *place, struct err *e)
{
    struct daemon *d = j->daemon;
    const struct inventory *inv = gpus_cached_inventory(d);
    AUTO(text) struct text why = TEXT_INIT;
    struct now now = clock_now();
    struct sched_resize_check x = sched_resize_check(d->sched, inv, j->id, place, now);
    if (x.verdict == RESIZE_FITS)
        return 0;
    uint64_t most = sched_resize_max_bytes(d->sched, inv, j->id, place->items[0].mem_bytes, now);
    auto_free char *size = option_size(most, false);
    add_obstacle(&why, j->daemon, &x);
    return err_set(e, x.verdict == RESIZE_LIMIT ? -EDQUOT : -EBUSY,
                   "the GPU share of job %s cannot grow that much: %s; the most that it can "
                   "have now is --gpu-mem %s",
                   job_label(&j->facts).text, why.buf, size);
}

/* ---- shares that are outgrown ---- */

static bool try_size(struct job *j, uint64_t bytes, uint64_t step_bytes)
{
    struct daemon *d = j->daemon;
    const struct inventory *inv = gpus_cached_inventory(d);
    AUTO(placement) struct placement place = {};
    struct err e = ERR_INIT;
    struct request r = j->request;
    r.mem_bytes = (bytes + step_bytes - 1) / step_bytes * step_bytes;
    sched_resized_placement(inv, &j->attempt->place, r.mem_bytes, 0, &place);
    if (sched_resize_check(d->sched, inv, j->id, &place, clock_now()).verdict != RESIZE_FITS ||
        !commit_begin_write(d))
        return false;
    if (job_resize(j, &r, &place, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
    return true;
}

bool resize_to_usage(struct job *j, uint64_t used_bytes)
{
    if (!job_share_may_grow(j) || check_job(j, NULL) < 0)
        return false;
    if (used_bytes <= j->request.mem_bytes) /* it has just grown for another of its GPUs */
        return true;
    auto_free char *old = option_size(j->request.mem_bytes, true);
    if (!try_size(j, used_bytes, GIB) && !try_size(j, used_bytes, MIB))
        return false;
    auto_free char *size = option_size(j->request.mem_bytes, true);
    auto_free char *note = text_fmt(
        MARKER_JOB_NOTICE " exceeded its GPU share of %s, and now has "
                          "%s%s. On a full GPU it would be killed; request --gpu-mem %s",
        old, size, j->daemon->personal ? "" : ", which counts toward your fair-share usage", size);
    job_log(j, LOG_NOTE, "share grown from %s to %s", old, size);
    job_add_note(j, (struct job_note){ .text = note, .topic = "share_grown" });
    job_notify(j, NOTIFICATION_MEMORY, note);
    return true;
}

/* ---- the two steps of a request ---- */

static int apply(struct job *j, struct resize *z, bool fresh, struct err *e)
{
    struct daemon *d = j->daemon;
    struct request r;
    struct placement place;
    int code = check_job(j, e);
    if (code == 0)
        code = job_change_resize(&j->request, z->change, &r, e);
    if (code == 0)
        code = check_usage(j, &r, fresh, e);
    if (code < 0)
        return code;
    z->old = j->request;
    sched_resized_placement(gpus_cached_inventory(d), &j->attempt->place, r.mem_bytes,
                            r.mem_max_bytes, &place);
    code = check_room(j, &place, e);
    if (code == 0)
        code = commit_begin_write(d) ? job_resize(j, &r, &place, e) : commit_write_error(d, e);
    placement_done(&place);
    if (code == 0)
        code = job_record_change(&j, 1, z->by, z->change, e);
    if (code < 0)
        return code;
    z->mem_bytes = r.mem_bytes;
    z->max_bytes = r.mem_max_bytes;
    z->since_boot_us = clock_now().boot_us;
    return 0;
}

/* The neighbors count too, because their ceilings make room for the job. */
static bool is_in_force(const struct job *j)
{
    for (size_t i = 0; i < jobs_active_count(j->daemon); i++) {
        const struct job *other = jobs_active(j->daemon, i);
        const struct attempt *a = other->attempt;
        for (size_t k = 0; other->state == JOB_RUNNING && a->shares && k < a->place.count; k++)
            if (!a->shares->items[k].in_force_boot_us &&
                job_share_index(j, a->place.items[k].gpu_uuid) != SIZE_MAX)
                return false;
    }
    return true;
}

static char *note_of(const struct job *j, const struct resize *z)
{
    AUTO(job_spec) struct job_spec spec = {};
    if (!is_in_force(j) || j->attempt->shares->helper.failures)
        return text_dup(
            "the GPU share was resized, but the driver has not accepted the new limit yet; "
            "divvyd keeps trying");
    if (!job_change_has(z->change, "gpu_mem_max_bytes"))
        return job_change_dropped_note(&z->old, &j->request, z->change);
    if (store_run_spec(j->daemon->store, j->id, &spec, NULL) < 0)
        return NULL;
    spec.request = j->request;
    return recall_terms(j->daemon, &spec);
}

/* Returns 1 if the request has to wait, 0 if it has succeeded. */
static int advance(struct daemon *d, struct resize *z, char **ret_note, struct err *e)
{
    struct job *j = jobs_find(d, z->job_id);
    bool late = clock_now().boot_us - z->since_boot_us > TIMEOUT_US;
    if (!j || !j->attempt || j->attempt->number != z->attempt || job_state_ended(j->state))
        return err_set(e, -EALREADY, "job %s is no longer running", jobs_label(d, z->job_id).text);
    if (!z->mem_bytes) {
        bool fresh = gpus_have_snapshot(d) && gpus_snapshot_time(d).boot_us > z->since_boot_us;
        int r = (fresh && !is_starting(j)) || late ? apply(j, z, fresh, e) : 0;
        return r < 0 ? r : 1;
    }
    if (j->request.mem_bytes != z->mem_bytes || j->request.mem_max_bytes != z->max_bytes ||
        !j->attempt->shares) /* the commit failed */
        return commit_write_error(d, e);
    if (!is_in_force(j) && !late)
        return 1;
    *ret_note = note_of(j, z);
    return 0;
}

static bool is_queued(const struct sharing_monitor *s, size_t count, uint64_t job_id)
{
    for (size_t i = 0; i < count; i++)
        if (s->resizes[i].job_id == job_id)
            return true;
    return false;
}

/* The requests of one job take turns. */
void resize_tick(struct daemon *d)
{
    struct sharing_monitor *s = d->sharing;
    size_t kept = 0;
    for (size_t i = 0; i < s->resize_count; i++) {
        struct resize *z = &s->resizes[i];
        struct deferred_reply o = { .request = z->request, .kind = DEFERRED_OK, .err = ERR_INIT };
        int r = is_queued(s, kept, z->job_id) ? 1 : advance(d, z, &o.note, &o.err);
        if (r > 0) {
            s->resizes[kept++] = *z;
            continue;
        }
        o.kind = r < 0 ? DEFERRED_ERROR : DEFERRED_OK;
        commit_defer_reply(d, &o);
        json_decref(z->change);
    }
    s->resize_count = kept;
}

int resize_request(struct job *j, struct api_request *req, uid_t by, json_t *change, struct err *e)
{
    struct sharing_monitor *s = j->daemon->sharing;
    struct request r;
    int code = is_starting(j) ? 0 : check_job(j, e);
    if (code == 0)
        code = job_change_resize(&j->request, change, &r, e);
    if (code < 0)
        return code;
    ARRAY_ROOM(s->resizes, s->resize_alloc, s->resize_count + 1);
    s->resizes[s->resize_count++] = (struct resize){ .request = req,
                                                     .by = by,
                                                     .job_id = j->id,
                                                     .attempt = j->attempt->number,
                                                     .change = json_incref(change),
                                                     .since_boot_us = clock_now().boot_us };
    driver_workers_refresh(gpus_driver_workers(j->daemon));
    return 0;
}

void resize_close(struct sharing_monitor *s)
{
    struct err e = ERR_INIT;
    (void)err_set(&e, -ESHUTDOWN,
                  "divvyd is stopping; see divvy show for the size of the GPU share");
    for (size_t i = 0; i < s->resize_count; i++) {
        api_respond_error(s->resizes[i].request, &e);
        json_decref(s->resizes[i].change);
    }
    free(s->resizes);
}
