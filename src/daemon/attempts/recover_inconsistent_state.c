/* Recovery from unexpected state: missing slices, corrupt job directories, unknown attempts. */
#include "daemon/daemon.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/log.h"
#include "base/strv.h"
#include "core/messages/stop.h"
#include "daemon/attempts/attempts.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/holds.h"
#include "daemon/jobs/jobs.h"
#include "daemon/jobs/moved.h"
#include "daemon/jobs/stop.h"
#include "core/job/charge.h"
#include "daemon/jobs/share_borrowing_state.h"
#include "daemon/jobs/unknown_result.h"
#include "daemon/store/backup.h"

/* ---- missing GPUs and slices ---- */

/* The slice still exists under the same UUID, though a restored database may not know it. */
static bool slice_exists(const struct gpu_record *m, const struct placement_item *item)
{
    const struct slice *s = gpu_slice(&m->last, item->gi, item->ci);
    return s && strcmp(s->uuid, item->uuid) == 0;
}

/* The GPU is healthy, so another program destroyed the slice. */
static void end_without_slice(struct job *j, const struct placement_item *gone)
{
    struct reason why = {};
    struct reason_clause c = { .code = REASON_SLICE_GONE };
    AUTO(text) struct text where = TEXT_INIT;
    allocation_add_text(&where, &gone->part);
    text_fit(c.text, sizeof c.text, where.buf);
    reason_add(&why, &c);
    struct stop s = stop_by_rule(STOP_GPU_FAULT);
    (void)job_stop(j, &s, &why, NULL); /* a failed write reloads the state */
}

/* Slices created after the backup look like another program's, which Divvy never removes. */
static void reclaim_slices(struct job *j)
{
    struct err e = ERR_INIT;
    struct daemon *d = j->daemon;
    struct placement *p = &j->attempt->place;
    for (size_t i = 0; i < p->count; i++) {
        struct placement_item *item = &p->items[i];
        const struct gpu_record *m = gpus_find(d, item->gpu_uuid);
        uint64_t known = gpus_slice_generation(d, item->gpu_uuid, item->gi, item->ci);
        if (!m || !known || known == item->generation || !slice_exists(m, item) ||
            !commit_begin_write(d))
            continue;
        gpus_claim_slice(d, m, gpu_slice(&m->last, item->gi, item->ci), j->id);
        item->generation = gpus_slice_generation(d, item->gpu_uuid, item->gi, item->ci);
        if (store_set_placement(d->store, j->id, j->attempt->number, p, &e) < 0)
            log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
    }
}

void recover_slices(struct daemon *d)
{
    for (size_t i = jobs_active_count(d); i > 0; i--) {
        struct job *j = jobs_active(d, i - 1);
        if (j->attempt->started_boot_us && store_was_restored(d->store))
            reclaim_slices(j);
        const struct placement_item *gone =
            j->state == JOB_RUNNING ? recover_find_missing(d, &j->attempt->place) : NULL;
        const struct gpu_record *m = gone ? gpus_find(d, gone->gpu_uuid) : NULL;
        if (m && m->present && m->last.health == GPU_OK && !m->changing && !slice_exists(m, gone))
            end_without_slice(j, gone);
    }
}

/* ---- job directories corrupted by a power failure ---- */

bool recover_corrupt_dir(struct daemon *d, uint64_t job_id, uint32_t attempt)
{
    struct err e = ERR_INIT;
    struct jobdir_spec spec = {};
    auto_close int dir = -1;
    auto_close int lock = -1;
    if (jobdir_open(d->paths.jobs, job_id, attempt, &dir, NULL) < 0)
        return false;
    int r = jobdir_read_spec(dir, &spec, &e);
    if (r == 0)
        jobdir_spec_done(&spec);
    if (r == 0 || r == -EPROTONOSUPPORT || jobdir_state(dir, NULL) != JOBDIR_NEW ||
        (r != -ENOENT && jobdir_claim(dir, &lock, NULL) < 0))
        return false;
    log_line(LOG_WARN, "recreating the job directory of %" PRIu64 ".%u: %s", job_id, attempt,
             e.text);
    return attempt_remove_files(d, job_id, attempt, NULL) == 0;
}

/* ---- attempts that are not in the database ---- */

void recover_note_membership(const struct job *j, struct job_spec *spec)
{
    text_fit(spec->service, sizeof spec->service, job_is_replica(&j->facts) ? j->service : "");
    spec->replica = j->replica;
    spec->booking = j->booking;
    spec->port = j->port;
    spec->tenant = j->tenant;
}

static int note_lost_attempts(struct job *j, uint32_t until, struct err *e)
{
    struct placement nowhere = {};
    struct now now = clock_now();
    int r = 0;
    for (uint32_t n = j->attempts + 1; r == 0 && n < until; n++) {
        r = store_add_attempt(j->daemon->store, j->id, n, &nowhere, now, e);
        if (r == 0)
            r = store_end_attempt(j->daemon->store, j->id, n, JOB_LOST, NULL, 0, now, e);
    }
    return r;
}

/* Records the attempt as placed and ready. Its job directory supplies the rest. */
static int adopt_attempt(struct job *j, uint32_t number, const struct jobdir_spec *spec,
                         struct err *e)
{
    const struct placement *place = &spec->place;
    struct daemon *d = j->daemon;
    struct now now = clock_now();
    if (!commit_begin_write(d))
        return err_set(e, -ENOSPC, "%s", commit_last_error(d));
    int r = note_lost_attempts(j, number, e);
    if (r == 0)
        r = store_add_attempt(d->store, j->id, number, place, now, e);
    if (r < 0)
        return r;
    attempt_new(j, number, place)->placed_boot_us = now.boot_us;
    j->booking = spec->job.booking;
    j->port = spec->job.port;
    port_reserve(j);
    job_start_in_scheduler(j, now.boot_us);
    if (!job_transition(j, JOB_EV_PLACE, NULL) || !job_transition(j, JOB_EV_READY, NULL))
        return err_set(e, -EIO, "cannot write to the database");
    if (share_records_load(j, e) < 0)
        log_line(LOG_ERROR, "%s", e->text); /* it keeps its guarantee */
    attempt_watch(j);
    return 0;
}

static int load_row(const struct job_row *row, void *arg)
{
    (void)jobs_add(arg, row); /* the caller looks it up */
    return 0;
}

static int found_row(const struct job_row *, void *)
{
    return 1;
}

/* The array itself is lost. If the task is requeued, it must still see its index. */
static void keep_array_variables(struct jobdir_spec *s)
{
    for (char **v = s->task_count ? s->tasks[0].env : NULL; v && *v; v++)
        if (text_starts(*v, "DIVVY_ARRAY_") || text_starts(*v, "SLURM_ARRAY_") ||
            text_starts(*v, "DIVVY_PARAM_"))
            strv_add(&s->job.env, *v);
}

/* Recreates a job that was submitted after the backup. NULL: it is known to have ended. */
static struct job *add_missing_job(struct daemon *d, int dir, uint64_t id, struct jobdir_spec *s)
{
    struct err e = ERR_INIT;
    AUTO(jobdir_started) struct jobdir_started started = {};
    struct job_query query = { .id = id };
    struct now submitted = clock_now();
    struct job_submitter by = { .id = id,
                                .uid = s->uid,
                                .gid = s->gid,
                                .user = s->user ? s->user : "",
                                .groups = s->groups,
                                .group_count = s->group_count };
    if (store_each_job(d->store, &query, found_row, NULL, &e) != 0 || !commit_begin_write(d))
        return NULL;
    if (jobdir_read_started(dir, &started, NULL) == 0)
        submitted.wall_us = started.wall_us;
    keep_array_variables(s);
    struct job_spec job = s->job; /* it has started, so it waits for nothing */
    job.dependency = job.array = job.on_sweep_end = NULL;
    if (store_add_job(d->store, &by, &job, submitted, &id, &e) < 0 ||
        store_each_job(d->store, &query, load_row, d, &e) < 0)
        log_line(LOG_ERROR, "cannot recover job %" PRIu64 ": %s", id, e.text);
    return jobs_find(d, id);
}

/* The job was requeued or released after the backup. False: it cannot take a new attempt. */
static bool make_pending(struct job *j)
{
    if (j->state == JOB_STARTING || j->state == JOB_RUNNING) {
        j->verdict = JOB_LOST;
        (void)job_transition(j, JOB_EV_VANISHED, NULL); /* its state is checked below */
    }
    if (j->state == JOB_ENDING) {
        j->attempt->faulted = true; /* its end is unknown, so it is not charged */
        (void)job_transition(j, JOB_EV_REQUEUE, NULL); /* checked below too */
    }
    if (j->state == JOB_PENDING && j->moving) /* the later attempt has what was left of its time */
        moved_give_up(j);
    return j->state == JOB_PENDING && job_set_hold(j, JOB_HOLD_NONE, NULL, NULL) == 0;
}

/* `limit_us` applies if the directory has no later limit. */
static void take_limit(struct job *j, int dir, int64_t limit_us)
{
    struct err e = ERR_INIT;
    if (jobdir_read_limit(dir, &limit_us, NULL) && limit_us) /* usually there is none */
        limit_us += j->earlier_run_us;
    if (limit_us != j->limit_us && commit_begin_write(j->daemon) &&
        job_set_limit(j, limit_us, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
}

void recover_time_limit(struct job *j)
{
    auto_close int dir = -1;
    if (store_was_restored(j->daemon->store) &&
        jobdir_open(j->daemon->paths.jobs, j->id, j->attempt->number, &dir, NULL) == 0)
        take_limit(j, dir, j->limit_us);
}

void recover_cancellation(struct job *j)
{
    auto_close int dir = -1;
    struct jobdir_notice notice = {};
    if (jobdir_open(j->daemon->paths.jobs, j->id, j->attempt->number, &dir, NULL) < 0)
        return;
    (void)jobdir_read_stop(dir, &notice); /* only the notice matters */
    if (!notice.job_cancelled || j->next_run == NEXT_RUN_NEVER)
        return;
    /* The backup may have a rerun, which these withdraw. */
    if (j->state == JOB_ENDING)
        (void)job_cancel(j, STOP_CANCEL, "", NULL);
    (void)job_set_next_run(j, NEXT_RUN_NEVER, NULL); /* a failed write reloads the state */
}

/* It may have succeeded, so it is not retried. Its GPU was cleaned up when it ended. */
bool recover_unknown_end(struct job *j)
{
    struct attempt *a = j->attempt;
    struct now now = clock_now();
    struct reason why = {};
    if (!store_was_restored(j->daemon->store) || a->watch || !commit_begin_write(j->daemon))
        return false;
    a->exit = (struct job_exit){ .kind = EXIT_LOST,
                                 .ended_boot_us = now.boot_us,
                                 .ended_wall_us = now.wall_us,
                                 .text = RESTORE_LOST_TEXT };
    a->exit_seen_boot_us = now.boot_us;
    a->faulted = true; /* so it is not charged */
    j->verdict = JOB_LOST;
    reason_add_exit(&why, &a->exit, 0);
    unknown_result_hold_dependents(j);
    if (j->state == JOB_ENDING || job_transition(j, JOB_EV_VANISHED, &why))
        (void)job_transition(j, JOB_EV_CLEARED, &why); /* a failed write reloads the state */
    return true;
}

void recover_shares(struct job *j)
{
    struct err e = ERR_INIT;
    if (store_was_restored(j->daemon->store) && share_records_restore_size(j, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
}

/* A withdrawn attempt (start_retries.h) leaves its directory if divvyd dies after the commit. */
static bool was_withdrawn(const struct job *j, int dir)
{
    struct jobdir_started s = {};
    if (!j->start_failed_wall_us || jobdir_state(dir, NULL) != JOBDIR_ENDED)
        return false;
    bool started = jobdir_read_started(dir, &s, NULL) == 0;
    jobdir_started_done(&s);
    return !started;
}

/* Returns true if the attempt was adopted by its job. */
static bool try_adopt(struct daemon *d, uint64_t id, int dir, uint32_t number)
{
    struct err e = ERR_INIT;
    AUTO(jobdir_spec) struct jobdir_spec spec = {};
    if (jobdir_read_spec(dir, &spec, &e) < 0)
        return false;
    struct job *j = jobs_find(d, id);
    if (j && was_withdrawn(j, dir))
        return false;
    if (!j)
        j = add_missing_job(d, dir, id, &spec);
    if (!j || number <= j->attempts || spec.uid != j->uid || !make_pending(j) ||
        adopt_attempt(j, number, &spec, &e) < 0)
        return false;
    take_limit(j, dir, spec.job.limit_us);
    log_line(LOG_WARN,
             "%" PRIu64 ".%u is running but is not in the database: a backup was restored, or the "
             "disk lost data; divvyd adds it again",
             j->id, number);
    return true;
}

static void stop_orphan(struct daemon *d, int dir, uint64_t job_id, uint32_t attempt)
{
    AUTO(text) struct text sentence = TEXT_INIT;
    struct jobdir_notice notice = {};
    format_stop(&sentence, STOP_UNKNOWN_ATTEMPT, "it is running but is not in the database", false);
    text_fit(notice.note, sizeof notice.note, sentence.buf);
    log_line(LOG_WARN, "attempt %" PRIu64 ".%u: %s", job_id, attempt, sentence.buf);
    (void)jobdir_stop(dir, JOBDIR_STOP_CANCEL, &notice, NULL); /* swept again at the next start */
    ARRAY_ROOM(d->orphans, d->orphan_alloc, d->orphan_count + 1);
    d->orphans[d->orphan_count++] = (struct orphan_attempt){ job_id, attempt };
}

/* The job ID may already be known to users, so it must not be reused. */
static void reserve_job_id(struct daemon *d, uint64_t job_id)
{
    struct err e = ERR_INIT;
    if (!jobs_find(d, job_id) && commit_begin_write(d) &&
        store_reserve_job_ids(d->store, job_id, &e) < 0)
        log_line(LOG_ERROR, "%s", e.text);
}

void recover_unknown(struct daemon *d, uint64_t job_id, uint32_t attempt)
{
    auto_close int dir = -1;
    auto_close int lock = -1;
    if (jobdir_open(d->paths.jobs, job_id, attempt, &dir, NULL) < 0)
        return;
    int state = jobdir_state(dir, NULL);
    reserve_job_id(d, job_id);
    if (state >= 0 && state != JOBDIR_NEW && try_adopt(d, job_id, dir, attempt))
        return;
    if (state == JOBDIR_STARTED_ALIVE || state == JOBDIR_STARTING) {
        stop_orphan(d, dir, job_id, attempt);
        return;
    }
    if (state == JOBDIR_NEW && jobdir_claim(dir, &lock, NULL) < 0)
        return;
    (void)attempt_remove_files(d, job_id, attempt, NULL); /* swept again at the next start */
}

/* True if the attempt has ended or its directory is gone. */
static bool orphan_ended(struct daemon *d, const struct orphan_attempt *s)
{
    auto_close int dir = -1;
    if (jobdir_open(d->paths.jobs, s->job_id, s->attempt, &dir, NULL) < 0)
        return true;
    int state = jobdir_state(dir, NULL);
    return state == JOBDIR_ENDED || state == JOBDIR_STARTED_DEAD;
}

void recover_orphans(struct daemon *d)
{
    for (size_t i = d->orphan_count; i > 0; i--) {
        struct orphan_attempt s = d->orphans[i - 1];
        if (!orphan_ended(d, &s))
            continue;
        (void)attempt_remove_files(d, s.job_id, s.attempt, NULL); /* swept again at a start */
        d->orphans[i - 1] = d->orphans[--d->orphan_count];
    }
}
