/* The state of attempts whose GPU shares borrow memory, were resized, or wait for memory. */
#include "daemon/jobs/share_borrowing_state.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "core/gpu/unified_memory.h"
#include "core/job/charge.h"
#include "core/sched/resize.h"
#include "daemon/jobs/internal.h"
#include "daemon/reconfig/reconfig.h"
#include "daemon/store/key_value.h"

struct share_records *share_records_get(struct job *j)
{
    struct attempt *a = j->attempt;
    if (!a->shares)
        a->shares = mem_new(sizeof *a->shares + a->place.count * sizeof *a->shares->items);
    return a->shares;
}

void share_records_free(struct job *j)
{
    if (j->attempt->shares)
        (void)sd_event_source_disable_unref(j->attempt->shares->helper.source);
    free(take_ptr(j->attempt->shares));
}

/* ---- storage ---- */

static char *key_of(const struct job *j)
{
    return text_fmt("shares:%" PRIu64 ".%" PRIu32, j->id, j->attempt->number);
}

static json_t *item_to_json(const struct share_record *r)
{
    json_t *item = json_object();
    json_put_u64(item, "ceiling_bytes", r->borrow.ceiling_bytes);
    json_put_u64(item, "bound_bytes", r->borrow.bound_bytes);
    json_put_i64(item, "deadline_boot_us", r->borrow.recall.deadline_us);
    json_put_u64(item, "keep_bytes", r->borrow.recall.keep_bytes);
    json_put_u64(item, "recalled_for", r->recalled_for);
    json_put_i64(item, "at_risk_until_boot_us", r->at_risk_until_boot_us);
    return item;
}

static uint64_t number(const json_t *object, const char *key)
{
    json_int_t n = json_integer_value(json_object_get(object, key));
    return n > 0 ? (uint64_t)n : 0;
}

static void item_from_json(const json_t *item, struct share_record *ret)
{
    ret->borrow.ceiling_bytes = number(item, "ceiling_bytes");
    ret->borrow.bound_bytes = number(item, "bound_bytes");
    ret->borrow.recall.deadline_us = (int64_t)number(item, "deadline_boot_us");
    ret->borrow.recall.keep_bytes = number(item, "keep_bytes");
    ret->recalled_for = number(item, "recalled_for");
    ret->at_risk_until_boot_us = (int64_t)number(item, "at_risk_until_boot_us");
}

void share_records_save(struct job *j)
{
    struct err e = ERR_INIT;
    const struct share_records *r = share_records_get(j);
    auto_json json_t *all = json_object();
    json_t *items = json_array();
    json_put(all, "items", items);
    for (size_t i = 0; i < j->attempt->place.count; i++)
        json_add(items, item_to_json(&r->items[i]));
    json_put(all, "place", placement_to_json(&j->attempt->place));
    json_put_u64(all, "mem_bytes", j->request.mem_bytes);
    json_put_u64(all, "mem_max_bytes", j->request.mem_max_bytes);
    json_put_i64(all, "booked_us", r->booked_us);
    json_put_bool(all, "waiting", r->waiting);
    json_put_i64(all, "held_gpu_us", (int64_t)r->booked.held);
    json_put_i64(all, "compute_gpu_us", (int64_t)r->booked.compute);
    json_put_i64(all, "mem_gpu_us", (int64_t)r->booked.mem);
    auto_free char *key = key_of(j), *text = json_dumps(all, JSON_COMPACT);
    if (commit_begin_write(j->daemon) && store_set_meta(j->daemon->store, key, text, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
}

void share_records_delete(struct job *j)
{
    struct err e = ERR_INIT;
    auto_free char *key = j->attempt->shares ? key_of(j) : NULL;
    if (key && store_delete_meta(j->daemon->store, key, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
}

static bool has_share(const struct placement *p)
{
    for (size_t i = 0; i < p->count; i++)
        if (p->items[i].kind == ALLOCATION_SHARE)
            return true;
    return false;
}

static bool is_valid(const json_t *all, size_t count)
{
    const json_t *items = json_object_get(all, "items");
    for (size_t i = 0; i < count; i++) {
        const json_t *ceiling = json_object_get(json_array_get(items, i), "ceiling_bytes");
        if (!json_is_integer(ceiling) || json_integer_value(ceiling) < 0)
            return false;
    }
    return true;
}

int share_records_load(struct job *j, struct err *e)
{
    auto_json json_t *all = NULL;
    if (!has_share(&j->attempt->place) && !j->attempt->pause)
        return 0;
    auto_free char *key = key_of(j);
    int code = store_meta_json(j->daemon->store, key, "the stored GPU shares of a job", &all, e);
    if (code < 0 || !all)
        return code;
    if (!is_valid(all, j->attempt->place.count))
        return err_set(e, -EINVAL, "the stored GPU shares of job %" PRIu64 " are invalid", j->id);
    struct share_records *r = share_records_get(j);
    for (size_t i = 0; i < j->attempt->place.count; i++)
        item_from_json(json_array_get(json_object_get(all, "items"), i), &r->items[i]);
    r->waiting = j->state == JOB_PREPARING && json_is_true(json_object_get(all, "waiting"));
    r->booked_us = (int64_t)number(all, "booked_us");
    r->booked.requested = r->booked.held = (double)number(all, "held_gpu_us");
    r->booked.compute = (double)number(all, "compute_gpu_us");
    r->booked.mem = (double)number(all, "mem_gpu_us");
    return 0;
}

void share_records_correct_service(const struct job *j)
{
    const struct share_records *r = j->attempt->shares;
    double at_this_size = (double)charge_dominant_ppm(&j->attempt->place) / PPM;
    if (r)
        sched_correct_service(j->daemon->sched, j->id,
                              r->booked.held - at_this_size * (double)r->booked_us);
}

int share_records_restore_size(struct job *j, struct err *e)
{
    auto_json json_t *all = NULL;
    AUTO(placement) struct placement place = {};
    auto_free char *key = key_of(j);
    int r = store_meta_json(j->daemon->store, key, "its stored GPU shares", &all, e);
    struct request now = { .mem_bytes = number(all, "mem_bytes"),
                           .mem_max_bytes = number(all, "mem_max_bytes") };
    if (r < 0 || !json_object_get(all, "place") ||
        (now.mem_bytes == j->request.mem_bytes && now.mem_max_bytes == j->request.mem_max_bytes))
        return r;
    r = placement_from_json(json_object_get(all, "place"), &place, e);
    if (r < 0 || place.count != j->attempt->place.count || !commit_begin_write(j->daemon))
        return r;
    return job_resize(j, &now, &place, e);
}

/* ---- limits ---- */

size_t job_share_index(const struct job *j, const char *gpu_uuid)
{
    const struct placement *p = &j->attempt->place;
    for (size_t i = 0; i < p->count; i++)
        if (p->items[i].kind == ALLOCATION_SHARE && strcmp(p->items[i].gpu_uuid, gpu_uuid) == 0)
            return i;
    return SIZE_MAX;
}

static const struct borrow_record *borrow_record(const struct job *j, size_t index)
{
    return j->attempt->shares ? &j->attempt->shares->items[index].borrow : NULL;
}

uint64_t job_share_ceiling_bytes(const struct job *j, size_t index)
{
    const struct borrow_record *r = borrow_record(j, index);
    uint64_t mem_bytes = j->attempt->place.items[index].mem_bytes;
    return r && r->ceiling_bytes > mem_bytes ? r->ceiling_bytes : mem_bytes;
}

uint64_t job_share_limit_bytes(const struct job *j, size_t index)
{
    const struct placement_item *item = &j->attempt->place.items[index];
    return borrow_limit_bytes(item->mem_bytes, item->mem_max_bytes, borrow_record(j, index));
}

uint64_t job_share_borrowed_bytes(const struct job *j, size_t index, uint64_t used_bytes)
{
    const struct placement_item *item = &j->attempt->place.items[index];
    return borrow_lent_bytes(item->mem_bytes, item->mem_max_bytes, borrow_record(j, index),
                             used_bytes);
}

bool job_share_may_grow(const struct job *j)
{
    const struct placement *p = &j->attempt->place;
    return !j->request.mem_max_bytes && j->request.mem_bytes && !job_is_replica(&j->facts) &&
           !j->tenant && has_share(p) && !p->items[0].shim;
}

bool job_share_needs_margin(const struct job *j)
{
    const struct attempt *a = j->attempt;
    if (!job_share_may_grow(j) || a->place.count != 1 || j->request.mps || j->request.auto_mem)
        return false;
    const struct gpu_record *m = gpus_find(j->daemon, a->place.items[0].gpu_uuid);
    return m && m->share_limits_enforced && !gpu_model_is_unified(&m->last.gpu_model);
}

/* ---- waiting for borrowed memory ---- */

bool job_awaits_memory(const struct job *j)
{
    return j->state == JOB_PREPARING && j->attempt->shares && j->attempt->shares->waiting;
}

static bool gpu_has_records(const struct daemon *d, const char *gpu_uuid)
{
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        const struct job *other = jobs_active(d, i);
        if (other->attempt->shares && job_share_index(other, gpu_uuid) != SIZE_MAX)
            return true;
    }
    return false;
}

bool job_begin_memory_wait(struct job *j)
{
    const struct placement *p = &j->attempt->place;
    for (size_t i = 0; i < p->count; i++)
        if (p->items[i].kind == ALLOCATION_SHARE &&
            (job_share_needs_margin(j) || gpu_has_records(j->daemon, p->items[i].gpu_uuid) ||
             reconfig_affects_gpu(j->daemon, p->items[i].gpu_uuid))) {
            share_records_get(j)->waiting = true;
            share_records_save(j);
            gpus_invalidate(j->daemon);
            return true;
        }
    return false;
}

void job_end_memory_wait(struct job *j)
{
    struct attempt *a = j->attempt;
    a->shares->waiting = false;
    a->shares->expected_boot_us = 0;
    a->placed_boot_us = clock_now().boot_us;
    sched_restart_clock(j->daemon->sched, j->id, a->placed_boot_us);
    gpus_changed(j->daemon);
}
