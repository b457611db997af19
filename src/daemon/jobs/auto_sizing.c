#include "daemon/jobs/auto_sizing.h"

#include <inttypes.h>

#include "base/log.h"
#include "base/macros.h"
#include "core/efficiency/auto_size.h"
#include "core/sharing/pytorch_peaks.h"
#include "core/sched/node/ram_growth.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/paused.h"
#include "daemon/jobs/stuck.h"
#include "daemon/jobs/internal.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/notes/notes.h"
#include "daemon/jobs/stop.h"
#include "daemon/store/job_update.h"
#include "host/jobdir/pytorch_hook.h"

#define RAM_MARGIN_DIVISOR 10
/* Each rise is written to every task of the array, so the RAM rises in steps. */
#define RAM_STEP_BYTES (UINT64_C(4) << 20)
/* A running task can count as measured after this much of a completed sibling's run time. */
#define NEARLY_DONE_PERCENT 75

/* ---- the estimates of an array ---- */

static bool same_sizes(struct gpu_estimate a, struct gpu_estimate b)
{
    if (a.peak_mib != b.peak_mib || a.least_mib != b.least_mib)
        return false;
    return a.load_percent == b.load_percent && a.uneven == b.uneven;
}

static void save_attrs(const struct job *task)
{
    struct err e = ERR_INIT;
    if (store_set_why(task->daemon->store, &task->facts, task->why, &e) < 0)
        job_log(task, LOG_ERROR, "%s", e.text);
    task->daemon->jobs->auto_sized_for = 0;
}

/* Iterates over the tasks of j's array, or over `j` alone. Start with *at = 0. */
static struct job *next_task(const struct job *j, size_t *at)
{
    struct job *task = NULL;
    if (!j->array_id || !j->waits)
        return (*at)++ ? NULL : jobs_find(j->daemon, j->id);
    while (!task && *at < j->waits->array.count)
        task = jobs_find(j->daemon, eligibility_task_id(j->waits, (*at)++));
    return task;
}

static void set_sizes(const struct job *j, struct gpu_estimate sizes)
{
    struct job *task;
    if (same_sizes(sizes, j->gpu_estimate))
        return;
    for (size_t i = 0; (task = next_task(j, &i));) {
        struct gpu_estimate *own = &task->gpu_estimate;
        own->peak_mib = MAX_OF(own->peak_mib, sizes.peak_mib); /* it may have failed on a GPU */
        own->least_mib = sizes.least_mib;
        own->load_percent = sizes.load_percent;
        own->uneven = sizes.uneven;
        save_attrs(task);
    }
}

static void set_uneven(const struct job *j)
{
    struct gpu_estimate sizes = j->gpu_estimate;
    sizes.uneven = j->array_id != 0;
    set_sizes(j, sizes);
}

static void set_measured(const struct job *j)
{
    struct job *task;
    if (j->gpu_estimate.uneven)
        return;
    for (size_t i = 0; (task = next_task(j, &i));) {
        struct gpu_estimate *own = &task->gpu_estimate;
        bool *measured = j->id < task->id ? &own->earlier_measured : &own->later_measured;
        if (task == j || *measured)
            continue;
        *measured = true;
        save_attrs(task);
    }
}

/* ---- running tasks ---- */

static size_t read_pytorch_peaks(const struct job *j, struct pytorch_peak *ret)
{
    return pytorch_hook_read_peaks(j->daemon->paths.attach, j->id, j->attempt->number, ret);
}

/* The GPU memory that the attempt has needed: its sampled peak without PyTorch's cache. */
static uint64_t without_cache(const struct job *j, uint64_t sampled_bytes)
{
    struct pytorch_peak peaks[PYTORCH_PEAKS_MAX];
    size_t count = read_pytorch_peaks(j, peaks);
    return pytorch_peaks_need(peaks, count, sampled_bytes);
}

/* While PyTorch runs, a sample can include cache that the hook has not reported yet. */
static uint64_t needed_at_least(const struct job *j)
{
    struct pytorch_peak peaks[PYTORCH_PEAKS_MAX];
    size_t count = read_pytorch_peaks(j, peaks);
    uint64_t sampled = j->attempt->samples.mem_peak_bytes, reported = 0;
    for (size_t i = 0; i < count; i++)
        reported += peaks[i].reserved_mib << 20;
    return pytorch_peaks_need(peaks, count, count ? MIN_OF(sampled, reported) : sampled);
}

static bool has_outgrown_estimate(const struct job *j)
{
    if (!j->request.auto_mem || j->gpu_estimate.uneven)
        return false;
    return auto_size_is_outgrown(j->gpu_estimate, j->attempt->samples.mem_peak_bytes) &&
           auto_size_is_outgrown(j->gpu_estimate, needed_at_least(j));
}

static void notice_growth(struct daemon *d)
{
    for (size_t i = 0; i < jobs_active_count(d); i++)
        if (has_outgrown_estimate(jobs_active(d, i)) && commit_begin_write(d))
            set_uneven(jobs_active(d, i));
}

static bool is_being_measured(const struct job *j)
{
    const struct attempt *a = j->attempt;
    if (!j->request.auto_mem || !a->place.count || !a->started_boot_us)
        return false;
    if (j->state != JOB_RUNNING && j->verdict != JOB_COMPLETED)
        return false;
    return !auto_size_was_confined(j->gpu_estimate, &a->place.items[0].part);
}

/*
 * Tasks that start together end moments apart. Without this, each GPU that becomes free just before
 * the last task ends would run one more task alone.
 */
static void measure_nearly_done(const struct job *completed)
{
    struct daemon *d = completed->daemon;
    const struct attempt *a = completed->attempt;
    if (!completed->array_id || !a->started_boot_us)
        return;
    int64_t enough_us = (a->exit.ended_boot_us - a->started_boot_us) / 100 * NEARLY_DONE_PERCENT;
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        const struct job *j = jobs_active(d, i);
        if (j->array_id != completed->array_id || j == completed || !is_being_measured(j))
            continue;
        if (a->exit.ended_boot_us - j->attempt->started_boot_us < enough_us)
            continue;
        uint64_t peak_bytes = without_cache(j, j->attempt->samples.mem_peak_bytes);
        if (auto_size_matches(j->gpu_estimate, peak_bytes))
            set_measured(j);
    }
}

/* ---- pending jobs ---- */

static struct request wanted_request(const struct job *j)
{
    return auto_size_request(gpus_cached_inventory(j->daemon), &j->request, j->gpu_estimate,
                             j->auto_rerun);
}

/* A rerun goes first among its owner's jobs, or its small siblings would keep every GPU in use. */
static int update_request(struct job *j, struct err *e)
{
    struct daemon *d = j->daemon;
    struct request wanted = j->request.auto_mem ? wanted_request(j) : j->request;
    if (request_same(&wanted, &j->request) && j->owner_named == (auto_sizing_owner(j) != 0))
        return 0;
    if (!commit_begin_write(d))
        return commit_write_error(d, e);
    job_dequeue(j);
    j->request = wanted;
    job_enqueue(j);
    api_job_changed(d->api, j->id);
    int r = store_set_attrs(d->store, &j->facts, j->notify_flags, j->why, e);
    bool goes_first = j->request.auto_mem && j->auto_rerun;
    if (r == 0 && goes_first && !j->next_wall_us)
        r = job_set_next(j, clock_now().wall_us, false, e);
    return r;
}

void auto_sizing_update_requests(struct daemon *d)
{
    struct err e = ERR_INIT;
    struct job *j;
    if (!d->jobs->auto_owners.count || !gpus_have_snapshot(d))
        return;
    notice_growth(d);
    uint64_t key = auto_size_inventory_key(gpus_current_inventory(d));
    if (key == d->jobs->auto_sized_for)
        return;
    for (size_t i = 0; (j = jobs_next(d, &i));)
        if (j->state == JOB_PENDING && update_request(j, &e) < 0) {
            log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
            return;
        }
    d->jobs->auto_sized_for = key;
}

/* ---- ended attempts ---- */

static void set_ram(struct job *task, uint64_t bytes)
{
    struct err e = ERR_INIT;
    struct daemon *d = task->daemon;
    if (task->state == JOB_PENDING)
        job_dequeue(task);
    task->needs_mem_bytes = bytes;
    if (task->state == JOB_PENDING)
        job_enqueue(task);
    else if (task->attempt && !job_is_stuck(task) && !job_is_away(task))
        (void)sched_ram_set_used(d->sched, task->id, bytes); /* a cycle follows this job's end */
    if (store_set_why(d->store, &task->facts, task->why, &e) < 0)
        job_log(task, LOG_ERROR, "%s", e.text);
}

static bool has_automatic_ram(const struct job *j)
{
    return j->request.auto_mem && !j->mem_bytes;
}

static void learn_ram(const struct job *j)
{
    struct daemon *d = j->daemon;
    uint64_t bytes = j->attempt->exit.mem_peak_bytes;
    if (d->cgroup_root[0] || !j->array_id || !j->waits)
        return;
    bytes += bytes / RAM_MARGIN_DIVISOR;
    bytes = (bytes + RAM_STEP_BYTES - 1) / RAM_STEP_BYTES * RAM_STEP_BYTES;
    if (bytes <= j->needs_mem_bytes)
        return;
    for (size_t i = 0; i < j->waits->array.count; i++) {
        struct job *task = jobs_find(d, eligibility_task_id(j->waits, i));
        if (!task || task == j)
            continue;
        if (has_automatic_ram(task) && task->needs_mem_bytes < bytes)
            set_ram(task, bytes);
    }
}

/* A share that has grown may end so large that it no longer looks like a part of a GPU. */
static bool may_have_been_short(const struct job *j, const struct allocation *had,
                                uint64_t peak_bytes)
{
    bool was_resized = j->attempt->shares && j->attempt->shares->booked_us && !j->off_gpu_us;
    if (was_resized && j->gpu_estimate.uneven)
        return true;
    return auto_size_maybe_short(j->gpu_estimate, had, peak_bytes);
}

static void mark_maybe_short(struct job *j)
{
    static const char text[] =
        "this task may have been short of GPU memory: --gpu-mem auto gave it part of a GPU, but "
        "the tasks differ in size. Check its result, or run it again with --gpus 1, and with "
        "--gpu-mem if the GPUs differ";
    j->auto_maybe_short = true;
    save_attrs(j);
    job_add_note(j, (struct job_note){ .text = text });
}

static void learn_from_success(struct job *j, const struct allocation *had,
                               const struct job_exit *needed)
{
    set_sizes(j, auto_size_after_success(j->gpu_estimate, had, needed));
    notice_growth(j->daemon);
    if (needed->gpu_mem_peak_bytes && !auto_size_was_confined(j->gpu_estimate, had)) {
        set_measured(j);
        measure_nearly_done(j);
    }
    if (may_have_been_short(j, had, needed->gpu_mem_peak_bytes))
        mark_maybe_short(j);
    learn_ram(j);
    if (!j->gpu_estimate.peak_mib)
        job_log(j, LOG_NOTE, "--gpu-mem auto could not measure its GPU memory");
}

static bool ran_out_of_memory(const struct job *j)
{
    const struct attempt *a = j->attempt;
    bool exceeded = a->exit.gpu_mem_peak_bytes > auto_sizing_had_bytes(j);
    if (j->verdict == JOB_OOM) /* the default RAM limit shrinks with the allocation too */
        return auto_sizing_had_part(j) && (exceeded || !j->mem_bytes);
    return j->verdict == JOB_FAILED && a->reported_gpu_oom;
}

bool auto_sizing_on_exit(struct job *j, struct reason *why)
{
    struct attempt *a = j->attempt;
    if (!j->request.auto_mem || !a->place.count || !commit_begin_write(j->daemon))
        return false;
    const struct allocation *had = &a->place.items[0].part;
    struct job_exit needed = a->exit;
    needed.gpu_mem_peak_bytes = without_cache(j, a->exit.gpu_mem_peak_bytes);
    if (j->verdict == JOB_COMPLETED)
        learn_from_success(j, had, &needed);
    else if (ran_out_of_memory(j) ||
             auto_size_is_outgrown(j->gpu_estimate, needed.gpu_mem_peak_bytes))
        set_uneven(j);
    if (!auto_sizing_may_rerun(j) || !ran_out_of_memory(j))
        return false;
    struct allocation offered = { .mem_bytes = auto_sizing_offered_bytes(j) };
    struct gpu_estimate raised = auto_size_after_shortage(j->gpu_estimate, &offered, &needed);
    if (had->kind == ALLOCATION_SHARE)
        set_sizes(j, raised);
    else /* its siblings may still fit that GPU or slice */
        j->gpu_estimate = raised;
    if (!job_rerun_after_rule(j, STOP_AUTO_SIZE))
        return false;
    uint64_t bytes = auto_sizing_had_bytes(j);
    reason_add(why, &(struct reason_clause){ .code = REASON_AUTO_TOO_SMALL, .max = bytes });
    j->daemon->jobs->auto_sized_for = 0;
    j->auto_rerun = true; /* saved with that reason */
    return true;
}

char *auto_sizing_suggestion(const struct daemon *d, const struct job_view *v)
{
    struct text t = TEXT_INIT;
    if (!v->request.auto_mem || v->state != JOB_COMPLETED || !v->gpu_estimate.peak_mib)
        return NULL;
    auto_size_add_options(&t, gpus_cached_inventory(d), &v->request, v->gpu_estimate);
    return text_take(&t);
}
