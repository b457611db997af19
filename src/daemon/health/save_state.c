/* Saves the health state other than faults: quarantines, pending decisions and baselines. */
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "daemon/health/internal.h"

#define META "health"
#define SINCE_BOOT 1u /* for driver_workers_settings.logged: read the whole kernel log */

static json_t *baseline_to_json(const struct health_baseline *p)
{
    json_t *j = json_object();
    json_t *slices = json_array();
    for (size_t i = 0; i < p->slice_count; i++) {
        json_t *one = json_object();
        json_put_u64(one, "gi", p->slices[i].gi);
        json_put_u64(one, "ci", p->slices[i].ci);
        json_put_u64(one, "errors", p->slices[i].errors);
        json_add(slices, one);
    }
    json_put(j, "slices", slices);
    json_put_u64(j, "ecc", p->indicators.ecc_uncorrected);
    json_put_bool(j, "remap_pending", p->indicators.remap_pending);
    json_put_bool(j, "remap_failed", p->indicators.remap_failed);
    json_put_u64(j, "recovery", p->indicators.recovery);
    return j;
}

static int read_slice(json_t *j, struct slice_baseline *s, struct err *e)
{
    struct fields f;
    fields_open(&f, j, "GPU health in the database", e);
    s->gi = fields_u32(&f, "gi");
    s->ci = fields_u32(&f, "ci");
    s->errors = fields_u64(&f, "errors", FIELD_REQUIRED, 0, INT64_MAX, 0);
    return fields_close(&f, FIELDS_LENIENT);
}

static int read_baseline(json_t *j, struct health_baseline *p, struct err *e)
{
    struct fields f;
    if (!j)
        return 0;
    fields_open(&f, j, "GPU health in the database", e);
    p->indicators.ecc_uncorrected = fields_u64(&f, "ecc", FIELD_OPTIONAL, 0, INT64_MAX, 0);
    p->indicators.remap_pending = fields_bool(&f, "remap_pending", false);
    p->indicators.remap_failed = fields_bool(&f, "remap_failed", false);
    p->indicators.recovery = fields_u32(&f, "recovery");
    json_t *slices = fields_array(&f, "slices", FIELD_OPTIONAL, HEALTH_BASELINE_SLICES_MAX);
    int r = fields_close(&f, FIELDS_LENIENT);
    for (; r == 0 && p->slice_count < json_array_size(slices); p->slice_count++)
        r = read_slice(json_array_get(slices, p->slice_count), &p->slices[p->slice_count], e);
    return r;
}

static json_t *health_record_to_json(const struct health_record *p)
{
    json_t *j = json_object();
    json_put_text(j, "uuid", p->uuid);
    json_put_text(j, "state", health_state_name(p->health.state));
    json_put_text(j, "cause", fault_kind_name(p->health.cause));
    json_put_i64(j, "out_wall_us", p->quarantined_wall_us);
    json_put_bool(j, "asks", p->needs_decision);
    json_put(j, "pardon", baseline_to_json(&p->baseline));
    return j;
}

static int read_record(struct daemon *d, json_t *j, struct err *e)
{
    struct fields f;
    fields_open(&f, j, "GPU health in the database", e);
    const char *uuid = fields_text(&f, "uuid", FIELD_REQUIRED, GPU_UUID_SIZE - 1);
    const char *state = fields_text(&f, "state", FIELD_OPTIONAL, 32);
    const char *cause = fields_text(&f, "cause", FIELD_OPTIONAL, 32);
    int64_t out = fields_i64(&f, "out_wall_us", FIELD_OPTIONAL, 0, INT64_MAX, 0);
    bool asks = fields_bool(&f, "asks", false);
    json_t *pardon = fields_object(&f, "pardon", FIELD_OPTIONAL);
    int r = fields_close(&f, FIELDS_LENIENT);
    if (r < 0)
        return r;
    struct health_record *p = health_record_of(d, uuid);
    p->health.state = health_state_from_name(state); /* so that only changes are reported again */
    p->health.cause = fault_kind_from_name(cause);
    p->quarantined_wall_us = out;
    p->needs_decision = asks;
    return read_baseline(pardon, &p->baseline, e);
}

int health_load_records(struct daemon *d, struct err *e)
{
    struct fields f;
    auto_json json_t *j = NULL;
    int r = store_meta(d->store, META, &d->health->saved, e);
    const char *text = d->health->saved;
    if (r < 0 || !text)
        return r;
    r = json_parse(text, strlen(text), "GPU health in the database", &j, e);
    if (r < 0)
        return r;
    fields_open(&f, j, "GPU health in the database", e);
    const char *boot = fields_text(&f, "boot", FIELD_OPTIONAL, 64);
    uint64_t logged = fields_u64(&f, "logged", FIELD_OPTIONAL, 0, INT64_MAX, 0);
    json_t *gpus = fields_array(&f, "cards", FIELD_OPTIONAL, 1024);
    r = fields_close(&f, FIELDS_LENIENT);
    for (size_t i = 0; r == 0 && i < json_array_size(gpus); i++)
        r = read_record(d, json_array_get(gpus, i), e);
    d->health->was_reboot = !text_same(boot, clock_boot_id());
    d->health->logged = !d->health->was_reboot ? logged : boot ? SINCE_BOOT : 0;
    return r;
}

uint64_t health_kmsg_position(const struct daemon *d)
{
    return d->health->logged;
}

/* Unrelated kernel messages can safely be read twice, so they do not cause a write. */
void health_save_kmsg_position(struct daemon *d, bool fault)
{
    struct driver_workers *c = gpus_driver_workers(d);
    uint64_t now = driver_workers_kmsg_position(c);
    if (!now || !(fault || c->skipped || !d->health->logged))
        return;
    d->health->logged = now;
    c->skipped = false;
}

void health_save_records(struct daemon *d)
{
    struct err e = ERR_INIT;
    auto_json json_t *j = json_object();
    json_t *gpus = json_array();
    unsaved_faults_write(d); /* the kernel log position must not get ahead of them */
    json_put_text(j, "boot", clock_boot_id());
    for (size_t i = 0; i < d->health->count; i++)
        json_add(gpus, health_record_to_json(d->health->list[i]));
    json_put(j, "cards", gpus);
    json_put_u64(j, "logged", d->health->logged);
    auto_free char *text = json_dumps(j, JSON_COMPACT | JSON_SORT_KEYS);
    if (!text || text_same(text, d->health->saved) || !commit_begin_write(d))
        return;
    if (store_set_meta(d->store, META, text, &e) < 0)
        log_line(LOG_ERROR, "cannot save GPU health in the database: %s", e.text);
    free(d->health->saved);
    d->health->saved = take_ptr(text);
}
