#include "daemon/attempts/ram_growth.h"

#include "base/macros.h"
#include "core/messages/markers.h"
#include "core/sched/node/ram_growth.h"
#include "daemon/attempts/attempts.h"
#include "daemon/daemon.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/jobs.h"
#include "daemon/jobs/paused.h"
#include "daemon/jobs/ram_record.h"
#include "host/cgroup/soft_memory.h"
#include "daemon/jobs/notes/notes.h"

#define SAMPLE_EVERY_US CLOCK_SECOND
#define RETELL_FACTOR 2
#define DEFAULT_SUFFICES_PERCENT 90

static int open_dir(const struct job *j, int *ret_dir)
{
    return jobdir_open(j->daemon->paths.jobs, j->id, j->attempt->number, ret_dir, NULL);
}

static struct ram_record *record_of(const struct job *j)
{
    if (!j->attempt->ram)
        j->attempt->ram = mem_new(sizeof *j->attempt->ram);
    return j->attempt->ram;
}

static uint64_t allowed_bytes(const struct ram_record *r)
{
    return MAX_OF(r->limit_bytes, r->saved.reserved_bytes);
}

void ram_growth_load(struct daemon *d)
{
    if (!d->cgroup_root[0])
        return;
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        const struct job *j = jobs_active(d, i);
        auto_close int dir = -1;
        if (open_dir(j, &dir) < 0)
            continue;
        struct jobdir_ram saved = jobdir_read_ram(dir);
        record_of(j)->saved = saved;
        /* Its owner's usage was stored when it grew, so the charge goes on from there. */
        if (saved.reserved_bytes && !job_is_away(j))
            sched_ram_reserve(d->sched, j->id, saved.reserved_bytes, j->attempt->since_boot_us);
    }
}

/* ---- the job's note ---- */

static void tell(const struct job *j, const char *event)
{
    auto_free char *note =
        text_fmt(MARKER_JOB_NOTICE " %s. To reserve RAM from the start, use --mem", event);
    job_log(j, LOG_NOTE, "%s", event);
    job_add_note(j, (struct job_note){ .text = note, .topic = "ram" });
}

static void tell_reserved(const struct job *j)
{
    AUTO(text) struct text t = TEXT_INIT;
    text_add(&t, "exceeded its default of ");
    text_add_size(&t, j->attempt->ram->limit_bytes);
    text_add(&t, " of RAM, and now has ");
    text_add_size(&t, j->attempt->ram->saved.reserved_bytes);
    text_add(&t, " reserved");
    if (j->counts_as_ppm && !j->daemon->personal)
        text_addf(&t, ", which counts as %.2f GPUs toward your fair-share usage",
                  (double)j->counts_as_ppm / PPM);
    tell(j, t.buf);
}

static void tell_shrunk(const struct job *j)
{
    AUTO(text) struct text t = TEXT_INIT;
    text_add(&t, "uses less RAM again, and now has ");
    text_add_size(&t, allowed_bytes(j->attempt->ram));
    text_add(&t, " reserved");
    tell(j, t.buf);
}

static void tell_borrowing(const struct job *j)
{
    AUTO(text) struct text t = TEXT_INIT;
    text_add(&t, "exceeded its ");
    text_add_size(&t, allowed_bytes(j->attempt->ram));
    text_add(&t, " of RAM, and no more can be reserved now; it is stopped if the host runs short");
    tell(j, t.buf);
}

/* ---- growth ---- */

/* A failure is not logged: the use still counts, and the next sample tries again. */
static bool save(const struct job *j, const struct jobdir_ram *ram)
{
    auto_close int dir = -1;
    if (open_dir(j, &dir) < 0 || jobdir_write_ram(dir, ram, NULL) < 0)
        return false;
    j->attempt->ram->saved = *ram;
    return true;
}

static void borrow(const struct job *j)
{
    struct jobdir_ram ram = j->attempt->ram->saved;
    if (ram.told_borrowing)
        return;
    ram.told_borrowing = true;
    if (save(j, &ram))
        tell_borrowing(j);
}

static void reserve(struct job *j, uint64_t bytes)
{
    struct err e = ERR_INIT;
    const struct jobdir_ram old = j->attempt->ram->saved;
    bool tells = old.told_borrowing || bytes >= RETELL_FACTOR * old.told_bytes;
    struct jobdir_ram ram = { .reserved_bytes = bytes,
                              .told_bytes = tells ? bytes : old.told_bytes };
    if (!save(j, &ram))
        return;
    if (job_resize_ram(j, bytes, &e) < 0)
        job_log(j, LOG_ERROR, "%s", e.text);
    if (tells)
        tell_reserved(j);
}

static void grow(struct job *j, uint64_t used_bytes, struct now now)
{
    struct daemon *d = j->daemon;
    uint64_t bytes = sched_ram_grown_bytes(d->sched, gpus_current_inventory(d), j->id, now);
    if (!bytes && d->private_root) /* no other user has a claim */
        bytes = sched_ram_with_margin(used_bytes);
    if (!bytes)
        borrow(j);
    else if (commit_begin_write(d))
        reserve(j, bytes);
}

/* The margin keeps a use that hovers around a size from changing the reservation each time. */
static void shrink(struct job *j, uint64_t used_bytes)
{
    struct err e = ERR_INIT;
    const struct ram_record *r = j->attempt->ram;
    bool default_suffices = used_bytes <= r->limit_bytes / 100 * DEFAULT_SUFFICES_PERCENT;
    uint64_t bytes = default_suffices ? 0 : sched_ram_with_margin(used_bytes);
    const struct jobdir_ram ram = { .reserved_bytes = bytes, .told_bytes = bytes };
    if (bytes >= r->saved.reserved_bytes || !commit_begin_write(j->daemon) || !save(j, &ram))
        return;
    if (job_resize_ram(j, bytes, &e) < 0)
        job_log(j, LOG_ERROR, "%s", e.text);
    tell_shrunk(j);
}

/* ---- sampling ---- */

/* False if `started` or the cgroup cannot be read now. */
static bool open_record(const struct job *j, struct ram_record *r)
{
    AUTO(jobdir_started) struct jobdir_started started = {};
    auto_close int dir = -1;
    if (open_dir(j, &dir) < 0 || jobdir_read_started(dir, &started, NULL) < 0)
        return false;
    r->limit_bytes = 0;
    for (size_t i = 0; i < started.task_count; i++)
        r->limit_bytes += started.tasks[i].soft_mem ? started.tasks[i].mem_bytes : 0;
    return !r->limit_bytes || limits_open_cgroup(j, &r->cgroup, NULL) == 0;
}

static void sample(struct job *j, struct now now)
{
    struct daemon *d = j->daemon;
    struct ram_record *r = record_of(j);
    /* After a restart, the use of the other jobs must be known first. */
    bool may_grow = r->sampled_boot_us && gpus_have_snapshot(d);
    r->sampled_boot_us = now.boot_us;
    if (!r->open)
        r->open = open_record(j, r);
    if (!r->open || !r->limit_bytes)
        return;
    uint64_t used = soft_memory_used_bytes(&r->cgroup);
    if (sched_ram_set_used(d->sched, j->id, used))
        d->schedule = true;
    if (used > allowed_bytes(r) && may_grow)
        grow(j, used, now);
    else if (used && job_is_replica(&j->facts)) /* 0: its use is unknown */
        shrink(j, used);
}

static bool is_due(const struct job *j, struct now now)
{
    const struct attempt *a = j->attempt;
    if (!job_is_under_way(j) || j->tenant || job_may_be_off_gpu(j))
        return false;
    int64_t began_us = MAX_OF(a->placed_boot_us, a->started_boot_us);
    int64_t last_us = MAX_OF(a->ram ? a->ram->sampled_boot_us : 0, began_us);
    return now.boot_us - last_us >= SAMPLE_EVERY_US;
}

void ram_growth_tick(struct daemon *d)
{
    struct now now = clock_now();
    if (!d->cgroup_root[0])
        return;
    for (size_t i = 0; i < jobs_active_count(d); i++)
        if (is_due(jobs_active(d, i), now))
            sample(jobs_active(d, i), now);
}
