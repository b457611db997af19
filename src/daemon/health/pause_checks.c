#include "daemon/health/pause_checks.h"

#include <inttypes.h>

#include "base/log.h"
#include "core/job/pause/pause_rules.h"
#include "daemon/health/internal.h"
#include "daemon/store/key_value.h"

/* After a try in which the probe could not use the GPU. */
#define AGAIN_US (10 * CLOCK_MINUTE)

static struct pause_check *check_of(const struct daemon *d, const struct gpu_record *m)
{
    for (size_t i = 0; d->health && i < d->health->count; i++)
        if (text_same(d->health->list[i]->uuid, m->row.uuid))
            return &d->health->list[i]->cuda.pause;
    return NULL;
}

/* ---- what is stored ---- */

static char *model_key(const struct gpu_record *m)
{
    return text_fmt("pause_proven:%s", m->last.gpu_model.name);
}

static char *gpu_key(const struct gpu_record *m)
{
    return text_fmt("pause_barred:%s", m->row.uuid);
}

/* Returns the record's `text` if its `scope` is that one. A damaged record counts as none. */
static char *read_record(const struct daemon *d, const char *key, const char *scope)
{
    auto_json json_t *record = NULL;
    if (store_meta_json(d->store, key, key, &record, NULL) < 0 || !record)
        return NULL;
    const char *text = json_get_text(record, "text");
    return text && text_same(json_get_text(record, "scope"), scope) ? text_dup(text) : NULL;
}

static void write_record(struct daemon *d, const char *key, const char *scope, const char *text)
{
    auto_json json_t *record = json_object();
    json_put_text(record, "scope", scope);
    json_put_text(record, "text", text);
    auto_free char *json = json_dumps(record, JSON_COMPACT);
    if (commit_begin_write(d))
        (void)store_set_meta(d->store, key, json, NULL); /* the commit reports a failure */
}

bool pause_checks_proven(const struct daemon *d, const struct gpu_record *m)
{
    auto_free char *key = model_key(m), *text = read_record(d, key, gpus_driver_version(d));
    return text;
}

char *pause_checks_failure(const struct daemon *d, const struct gpu_record *m)
{
    const struct pause_check *k = check_of(d, m);
    auto_free char *key = gpu_key(m);
    return k && k->failure[0] ? text_dup(k->failure) : read_record(d, key, clock_boot_id());
}

static void announce(const struct gpu_record *m, const char *failure)
{
    log_line(LOG_WARN, "paused jobs no longer leave gpu%" PRIu32 ": %s", m->row.ordinal, failure);
}

void pause_checks_bar(struct daemon *d, const struct gpu_record *m, const char *failure)
{
    auto_free char *key = gpu_key(m);
    write_record(d, key, clock_boot_id(), failure);
    announce(m, failure);
}

/* ---- the cycle with a probe ---- */

/* Returns why no cycle is tried, or NULL. */
static const char *find_unsupported(const struct daemon *d, const struct gpu_record *m)
{
    if (!pause_driver_suffices(gpus_driver_version(d)))
        return "it needs driver 580 or later";
    if (m->last.mig_now)
        return "the GPU is in MIG mode";
    if (gpu_memory_is_ram(&m->last))
        return "Linux manages the GPU's memory as RAM";
    return m->last.known & KNOWN_PROCESSES ? NULL : "the driver does not list the GPU's processes";
}

static bool model_is_being_tried(const struct daemon *d, const struct gpu_record *m)
{
    for (size_t i = 0; i < d->health->count; i++) {
        const struct health_record *p = d->health->list[i];
        const struct gpu_record *other = p->cuda.end ? gpus_find(d, p->uuid) : NULL;
        if (other && p->cuda.pause.is_running &&
            text_same(other->last.gpu_model.name, m->last.gpu_model.name))
            return true;
    }
    return false;
}

bool pause_checks_due(struct daemon *d, const struct gpu_record *m)
{
    if (find_unsupported(d, m))
        return false;
    struct pause_check *k = &health_record_of(d, m->row.uuid)->cuda.pause;
    const char *driver = gpus_driver_version(d);
    if (text_same(k->settled_for, driver) || clock_now().boot_us < k->again_boot_us)
        return false;
    k->failure[0] = '\0';
    if (!pause_checks_proven(d, m))
        return !model_is_being_tried(d, m);
    text_fit(k->settled_for, sizeof k->settled_for, driver);
    return false;
}

void pause_checks_take_result(struct daemon *d, const struct gpu_record *m, const char *result)
{
    struct pause_check *k = &health_record_of(d, m->row.uuid)->cuda.pause;
    auto_free char *key = model_key(m);
    if (!result) {
        k->again_boot_us = clock_now().boot_us + AGAIN_US;
    } else if (text_same(result, CUDA_PAUSE_WORKS)) {
        write_record(d, key, gpus_driver_version(d), result);
    } else {
        text_fit(k->settled_for, sizeof k->settled_for, gpus_driver_version(d));
        text_fit(k->failure, sizeof k->failure, result);
        announce(m, result);
    }
}

/* ---- reports ---- */

static json_t *report(const char *result, const char *cause)
{
    json_t *j = json_object();
    json_put_text(j, "result", result);
    json_put_text(j, "cause", cause);
    return j;
}

json_t *pause_checks_to_json(const struct daemon *d, const struct gpu_record *m)
{
    const char *unsupported = find_unsupported(d, m);
    if (unsupported)
        return report("unsupported", unsupported);
    auto_free char *failure = pause_checks_failure(d, m);
    if (failure)
        return report("failed", failure);
    if (pause_checks_proven(d, m))
        return report("ok", NULL);
    return report("unproven", "divvyd tries it as soon as a GPU of this model has room");
}

void pause_checks_add_warnings(const struct daemon *d, struct config_warnings *ret)
{
    for (size_t i = 0; i < gpus_count(d); i++) {
        const struct gpu_record *m = gpus_at(d, i);
        auto_free char *failure = find_unsupported(d, m) ? NULL : pause_checks_failure(d, m);
        if (failure)
            config_warnings_add(ret, "pause_failed",
                                "paused jobs do not leave gpu%" PRIu32
                                ", because a try has failed: %s",
                                m->row.ordinal, failure);
    }
}
