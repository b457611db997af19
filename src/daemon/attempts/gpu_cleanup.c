/* Between jobs: checks that GPU memory was freed, and restores changed GPU settings. */
#include "daemon/daemon.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/log.h"
#include "daemon/attempts/attempts.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/jobs.h"
#include "core/gpu/gpu_address.h"
#include "daemon/gpus/fault_quarantine.h"

#define SETTINGS (KNOWN_COMPUTE_MODE | KNOWN_APP_CLOCKS)
/* The driver frees memory shortly after a process exits. */
#define MEMORY_WAIT_US (5 * CLOCK_SECOND)
#define SNAPSHOT_WAIT_US (30 * CLOCK_SECOND) /* for a snapshot that was taken after that time */
#define RESTORE_WAIT_US (30 * CLOCK_SECOND)
/* Most memory that the driver itself uses on an empty slice or GPU, in any generation or mode. */
#define SLICE_OWN_BYTES (UINT64_C(512) << 20)
#define GPU_OWN_BYTES (UINT64_C(1536) << 20)
#define COMPUTE_PROHIBITED 2u
#define SLACK_BYTES (UINT64_C(256) << 20) /* allowed above the idle baseline */

static bool is_on(const struct job *j, const char *uuid)
{
    const struct placement *p = &j->attempt->place;
    for (size_t i = 0; i < p->count; i++)
        if (strcmp(p->items[i].gpu_uuid, uuid) == 0)
            return true;
    return false;
}

static bool has_job(const struct daemon *d, const char *uuid, const struct job *but)
{
    for (size_t i = 0; i < jobs_active_count(d); i++)
        if (jobs_active(d, i) != but && is_on(jobs_active(d, i), uuid))
            return true;
    return false;
}

/* The settings that differ from the baseline, among those known in both. */
static unsigned int differing(const struct gpu_record *m)
{
    const struct gpu_settings *now = &m->last.settings;
    const struct gpu_settings *then = &m->row.settings;
    unsigned int both = m->last.known & m->row.settings_known & SETTINGS;
    unsigned int differ = 0;
    if (now->compute_mode != then->compute_mode)
        differ |= KNOWN_COMPUTE_MODE;
    if (now->app_sm_mhz != then->app_sm_mhz || now->app_mem_mhz != then->app_mem_mhz)
        differ |= KNOWN_APP_CLOCKS;
    return differ & both;
}

static void learn_settings(struct daemon *d, struct gpu_record *m)
{
    struct err e = ERR_INIT;
    struct gpu_settings s = m->row.settings;
    unsigned int known = m->last.known & SETTINGS;
    if ((known & ~m->row.settings_known) == 0 && !differing(m))
        return;
    if (known & KNOWN_COMPUTE_MODE)
        s.compute_mode = m->last.settings.compute_mode;
    if (known & KNOWN_APP_CLOCKS) {
        s.app_sm_mhz = m->last.settings.app_sm_mhz;
        s.app_mem_mhz = m->last.settings.app_mem_mhz;
    }
    if (!commit_begin_write(d))
        return;
    /* with MIG on, a GPU reports fewer settings: keep the old ones */
    known |= m->row.settings_known;
    if (store_set_gpu_settings(d->store, m->row.uuid, &s, known, &e) < 0) {
        log_line(LOG_ERROR, "cannot save GPU state: %s", e.text);
        return;
    }
    m->row.settings = s;
    m->row.settings_known = known;
}

void gpu_cleanup_record_baseline(struct daemon *d)
{
    for (size_t i = 0; i < gpus_count(d); i++) {
        struct gpu_record *m = gpus_at(d, i);
        const struct gpu *c = &m->last;
        if (!m->present || c->health != GPU_OK || m->row.quarantine[0] || m->restore_boot_us ||
            has_job(d, m->row.uuid, NULL))
            continue;
        learn_settings(d, m);
        if (c->mig_now || c->process_count || !(c->known & KNOWN_MEMORY))
            continue;
        m->idle_used_bytes = c->mem_used_bytes;
        m->idle_known = true;
    }
}

/* ---- memory ---- */

static uint64_t left_on_gpu(const struct gpu_record *m)
{
    const struct gpu *c = &m->last;
    uint64_t own = m->idle_known ? m->idle_used_bytes + SLACK_BYTES : GPU_OWN_BYTES;
    uint64_t reserved;
    if (!telemetry_get(&c->meters, TELEMETRY_MEM_RESERVED_BYTES, &reserved) && own < GPU_OWN_BYTES)
        own = GPU_OWN_BYTES; /* the older query counts the driver's reserve as used */
    /* The slices that a benchmark leaves behind use memory of their own. */
    bool told = c->known & KNOWN_MEMORY && gpu_memory_attributable(c) && !c->mig_now;
    return told && !c->process_count && c->mem_used_bytes > own ? c->mem_used_bytes : 0;
}

/* Memory belongs to the GPU instance, so any other process in it may be using it. */
static uint64_t left_on_slice(const struct gpu_record *m, const struct placement_item *item)
{
    const struct gpu *c = &m->last;
    const struct slice *s = gpu_slice(c, item->gi, item->ci);
    if (!s || !s->mem_known || !gpu_memory_attributable(c) || !s->full)
        return 0;
    for (size_t i = 0; i < c->process_count; i++)
        if (c->processes[i].gi == item->gi)
            return 0;
    return s->mem_used_bytes > SLICE_OWN_BYTES ? s->mem_used_bytes : 0;
}

/*
 * Returns true while memory without a process may still be freed; later, quarantines the GPU. That
 * needs a late snapshot of this GPU: an early one can show the memory of the exiting process.
 */
static bool memory_waits(struct job *j, int64_t waited_us)
{
    const struct placement *p = &j->attempt->place;
    for (size_t i = 0; i < p->count; i++) {
        const struct placement_item *item = &p->items[i];
        const struct gpu_record *m = gpus_find(j->daemon, item->gpu_uuid);
        if (!m || !m->present || m->silent || m->last.health != GPU_OK)
            continue;
        uint64_t left = item->kind != ALLOCATION_SLICE ? left_on_gpu(m) : left_on_slice(m, item);
        bool is_late = m->last_boot_us - j->attempt->exit_seen_boot_us >= MEMORY_WAIT_US;
        if (left && !is_late && waited_us < SNAPSHOT_WAIT_US)
            return true;
        if (!left || !is_late)
            continue;
        AUTO(text) struct text why = TEXT_INIT;
        text_addf(&why, "#%s is gone, and ", job_label(&j->facts).text);
        allocation_add_text(&why, &item->part);
        text_add(&why, " has ");
        text_add_size(&why, left);
        text_add(&why, " in use by no process; a GPU reset frees it");
        gpus_quarantine_for_fault(j->daemon, item->gpu_uuid, why.buf);
    }
    return false;
}

/* ---- settings ---- */

/* Only root can lock clocks, and only on a whole GPU would no other job notice. */
static bool may_have_locked(const struct job *j, const char *uuid)
{
    const struct placement *p = &j->attempt->place;
    for (size_t i = 0; i < p->count; i++)
        if (p->items[i].kind == ALLOCATION_GPU && strcmp(p->items[i].gpu_uuid, uuid) == 0)
            return j->uid == 0 && !j->daemon->private_root && !j->attempt->unlocked;
    return false;
}

static void ask_restore(struct job *j, struct gpu_record *m, unsigned int differ, bool unlock)
{
    struct err e = ERR_INIT;
    struct driver_restore r = { .known = differ, .settings = m->row.settings, .unlock = unlock };
    memcpy(r.uuid, m->row.uuid, sizeof r.uuid);
    if (differ)
        log_line(LOG_NOTE, "#%" PRIu64 " changed a setting of gpu%u (%s); restoring it", j->id,
                 m->row.ordinal,
                 differ == SETTINGS             ? "compute mode and application clocks"
                 : differ == KNOWN_COMPUTE_MODE ? "compute mode"
                                                : "application clocks");
    if (driver_workers_restore(gpus_driver_workers(j->daemon), &r, &e) == 0)
        m->restore_boot_us = clock_now().boot_us;
    else
        j->daemon->poll_soon = true; /* the `act` worker is restarting */
}

static bool settings_wait(struct job *j, int64_t waited_us)
{
    bool waits = false;
    struct daemon *d = j->daemon;
    if (gpus_driver_error(d))
        return false; /* its settings were lost with the driver */
    for (size_t i = 0; i < gpus_count(d); i++) {
        struct gpu_record *m = gpus_at(d, i);
        if (!is_on(j, m->row.uuid) || !m->present || m->silent || m->last.health != GPU_OK ||
            m->row.quarantine[0] || has_job(d, m->row.uuid, j))
            continue;
        unsigned int differ = differing(m);
        bool unlock = may_have_locked(j, m->row.uuid);
        if (!differ && (!unlock || waited_us > RESTORE_WAIT_US))
            continue; /* unlocking is a precaution: nothing shows that clocks are locked */
        if (waited_us > RESTORE_WAIT_US) {
            auto_free char *why =
                text_fmt("#%s changed its clocks or compute mode, and they could not be restored",
                         job_label(&j->facts).text);
            gpus_quarantine_for_fault(d, m->row.uuid, why);
            continue;
        }
        waits = true;
        if (!m->restore_boot_us)
            ask_restore(j, m, differ, unlock);
    }
    return waits;
}

bool gpu_cleanup_poll(struct job *j, int64_t waited_us)
{
    if (memory_waits(j, waited_us))
        return false;
    return j->daemon->config.between.keep_settings || !settings_wait(j, waited_us);
}

static void mark_unlocked(struct daemon *d, const char *uuid)
{
    for (size_t i = 0; i < jobs_active_count(d); i++)
        if (is_on(jobs_active(d, i), uuid))
            jobs_active(d, i)->attempt->unlocked = true;
}

static void take_restored(struct daemon *d, struct gpu_record *m, const struct driver_restore *what)
{
    struct gpu_settings *s = &m->last.settings;
    if (what->known & KNOWN_COMPUTE_MODE)
        s->compute_mode = what->settings.compute_mode;
    if (what->known & KNOWN_APP_CLOCKS) {
        s->app_sm_mhz = what->settings.app_sm_mhz;
        s->app_mem_mhz = what->settings.app_mem_mhz;
    }
    m->changed_boot_us = clock_now().boot_us; /* older snapshots are out of date for this GPU */
    if (what->unlock)
        mark_unlocked(d, m->row.uuid);
}

/*
 * A failed restore disables a GPU only if the job is known to have left it changed. A setting that
 * divvyd may not change was not changed by its job either, but by the host's administrator.
 */
static bool failure_is_harmless(const struct gpu_record *m, int code,
                                const struct driver_restore *what)
{
    bool refused = code == -EACCES || code == -ENOTSUP;
    return !what->known || (refused && m->last.settings.compute_mode != COMPUTE_PROHIBITED);
}

void gpu_cleanup_on_restored(struct daemon *d, int code, const struct driver_restore *what,
                             const struct err *why)
{
    if (!what) {
        for (size_t i = 0; i < gpus_count(d); i++)
            gpus_at(d, i)->restore_boot_us = 0;
        d->poll_soon = true;
        return;
    }
    struct gpu_record *m = gpus_find(d, what->uuid);
    if (!m)
        return;
    m->restore_boot_us = 0;
    if (code == -ENODEV) { /* the next snapshot shows whether the GPU or the driver is gone */
        driver_workers_refresh(gpus_driver_workers(d));
        return;
    }
    if (code < 0 && failure_is_harmless(m, code, what)) {
        log_line(LOG_WARN, "gpu%u keeps its current settings: %s", m->row.ordinal, why->text);
        learn_settings(d, m);
        mark_unlocked(d, m->row.uuid);
    } else if (code < 0) {
        auto_free char *words = text_fmt("cleanup after a job: %s", why->text);
        gpus_quarantine_for_fault(d, what->uuid, words);
    } else {
        take_restored(d, m, what);
    }
    attempts_release_ended(d);
}
