#include "daemon/jobs/host_crash.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/parse/config_warning.h"
#include "base/parse/json_fields.h"
#include "core/job/output/job_notes.h"
#include "core/job/output/lost_results.h"
#include "daemon/jobs/internal.h"
#include "daemon/store/history/job_notes.h"
#include "daemon/store/key_value.h"

#define ALIVE_KEY "host_alive" /* {"boot", "wall_us"} */
#define CRASH_KEY "host_crash" /* {"alive_wall_us", "found_wall_us", "jobs": [...]} */
#define UNWRITTEN_US CLOCK_MINUTE
#define ALIVE_INTERVAL_US (10 * CLOCK_SECOND)
#define WARNING_US (3 * CLOCK_DAY) /* outlasts a weekend */
#define JOBS_MAX 100000
#define LIST_BYTES 300

/* Returns NULL if the record is missing or damaged. */
static json_t *load(const struct daemon *d, const char *key)
{
    json_t *record = NULL;
    return store_meta_json(d->store, key, key, &record, NULL) < 0 ? NULL : record;
}

static void save(struct daemon *d, const char *key, const json_t *record)
{
    auto_free char *text = json_dumps(record, JSON_COMPACT);
    (void)store_set_meta(d->store, key, text, NULL); /* the commit reports a failure */
}

static void record_alive(struct daemon *d, struct now now)
{
    auto_json json_t *alive = json_object();
    json_put_text(alive, "boot", clock_boot_id());
    json_put_i64(alive, "wall_us", now.wall_us);
    save(d, ALIVE_KEY, alive);
    d->jobs->crash_watch.alive_boot_us = now.boot_us;
}

static bool is_alive_record_old(const struct crash_watch *w, struct now now)
{
    return !w->alive_boot_us || now.boot_us - w->alive_boot_us >= ALIVE_INTERVAL_US;
}

/* ---- the jobs at risk ---- */

static bool is_at_risk(const json_t *crash, const struct job_attrs *job, const struct job_exit *x)
{
    bool has_results = !job_is_replica(job) && !job->notify_only;
    bool died_with_host = x->kind == EXIT_INTERRUPTED; /* its state says so */
    if (!has_results || died_with_host)
        return false;
    return x->ended_wall_us >= json_get_integer(crash, "alive_wall_us") - UNWRITTEN_US;
}

static void add_job(json_t *crash, const struct job_attrs *job, uint32_t attempt)
{
    json_t *entry = json_object();
    json_put_i64(entry, "id", (int64_t)job->id);
    json_put_i64(entry, "uid", job->uid);
    json_put_i64(entry, "attempt", attempt);
    (void)json_array_append_new(json_object_get(crash, "jobs"), entry); /* absent if damaged */
}

static void add_note(struct daemon *d, uint64_t id, uint32_t attempt)
{
    static const struct job_note note = {
        .text = "the host crashed within about a minute of this job's end, so its output and its "
                "other files may be incomplete; check them, or run the job again",
        .topic = NOTE_TOPIC_HOST_CRASH
    };
    auto_json json_t *notes = store_job_notes(d->store, id, attempt);
    if (job_notes_add(notes, note))
        (void)store_set_job_notes(d->store, id, attempt, notes, NULL); /* the commit reports it */
}

static int collect(const struct job_row *row, void *crash)
{
    bool has_run = job_state_ended(row->state) && row->last.started_wall_us;
    if (has_run && is_at_risk(crash, &row->facts, &row->last.exit))
        add_job(crash, &row->facts, row->last.attempt);
    return 0;
}

static void record_crash(struct daemon *d, int64_t alive_wall_us)
{
    struct err e = ERR_INIT;
    auto_json json_t *crash = json_object();
    json_t *jobs = json_array();
    const struct job_query recent = { .ended_since_wall_us = alive_wall_us - UNWRITTEN_US,
                                      .states = ~0u << JOB_COMPLETED & ((1u << JOB_STATES) - 1),
                                      .limit = JOBS_MAX };
    json_put_i64(crash, "alive_wall_us", alive_wall_us);
    json_put_i64(crash, "found_wall_us", clock_now().wall_us);
    json_put(crash, "jobs", jobs);
    if (store_each_job(d->store, &recent, collect, crash, &e) < 0)
        log_line(LOG_ERROR, "cannot list the jobs that ended before the crash: %s", e.text);
    for (size_t i = 0; i < json_array_size(jobs); i++) {
        const json_t *job = json_array_get(jobs, i);
        add_note(d, (uint64_t)json_get_integer(job, "id"),
                 (uint32_t)json_get_integer(job, "attempt"));
    }
    auto_json json_t *earlier = load(d, CRASH_KEY);
    if (clock_now().wall_us - json_get_integer(earlier, "found_wall_us") < WARNING_US)
        (void)json_array_extend(jobs, json_object_get(earlier, "jobs")); /* absent if damaged */
    save(d, CRASH_KEY, crash);
}

/* Returns false if the database cannot take the result yet. */
static bool look_for_crash(struct daemon *d)
{
    auto_json json_t *alive = load(d, ALIVE_KEY);
    if (!alive || text_same(json_get_text(alive, "boot"), clock_boot_id()))
        return true;
    if (commit_is_failing(d) || !commit_begin_write(d))
        return false;
    record_crash(d, json_get_integer(alive, "wall_us"));
    (void)store_delete_meta(d->store, ALIVE_KEY, NULL); /* the commit reports a failure */
    return true;
}

/* The job has ended before the crash, but divvyd reads that only now. */
static void check_late_result(const struct job *j)
{
    const struct job_exit *x = &j->attempt->exit;
    auto_json json_t *crash = load(j->daemon, CRASH_KEY);
    bool ended_before = x->ended_wall_us < json_get_integer(crash, "found_wall_us");
    if (!ended_before || !is_at_risk(crash, &j->facts, x))
        return;
    add_job(crash, &j->facts, j->attempts);
    add_note(j->daemon, j->id, j->attempts);
    save(j->daemon, CRASH_KEY, crash);
}

/* ---- events ---- */

void host_crash_tick(struct daemon *d)
{
    struct crash_watch *w = &d->jobs->crash_watch;
    struct now now = clock_now();
    w->checked = w->checked || look_for_crash(d);
    bool has_recent_end = w->ended_boot_us && w->alive_boot_us <= w->ended_boot_us + UNWRITTEN_US;
    if (!w->checked || !has_recent_end || !is_alive_record_old(w, now))
        return;
    if (!commit_is_failing(d) && commit_begin_lazy_write(d))
        record_alive(d, now);
}

void host_crash_on_state_change(const struct job *j)
{
    struct crash_watch *w = &j->daemon->jobs->crash_watch;
    struct now now = clock_now();
    if (!w->checked || !j->attempt)
        return; /* the check will find the job in the database */
    if (is_alive_record_old(w, now))
        record_alive(j->daemon, now);
    if (!job_state_ended(j->state))
        return;
    w->ended_boot_us = now.boot_us;
    bool ran_in_earlier_boot = j->attempt->started_wall_us && !j->attempt->started_boot_us;
    if (ran_in_earlier_boot)
        check_late_result(j);
}

void host_crash_on_restore(struct daemon *d)
{
    if (commit_begin_write(d))
        (void)store_delete_meta(d->store, ALIVE_KEY, NULL); /* the commit reports a failure */
}

void host_crash_on_stop(struct daemon *d)
{
    struct err e = ERR_INIT;
    auto_json json_t *alive = load(d, ALIVE_KEY);
    if (!alive || !d->jobs->crash_watch.checked || !commit_begin_write(d))
        return;
    if (store_delete_meta(d->store, ALIVE_KEY, &e) < 0 || store_commit(d->store, &e) < 0)
        log_line(LOG_ERROR, "cannot record the stop of divvyd: %s", e.text);
}

/* ---- the warning ---- */

static int by_id(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

/* Appends "3, 7-12", and counts those that do not fit. */
static void add_ranges(struct text *t, const uint64_t *ids, size_t count)
{
    size_t i = 0;
    while (i < count && t->len < LIST_BYTES) {
        size_t first = i++;
        while (i < count && ids[i] <= ids[i - 1] + 1)
            i++;
        text_addf(t, "%s%" PRIu64, first ? ", " : "", ids[first]);
        if (ids[i - 1] != ids[first])
            text_addf(t, "-%" PRIu64, ids[i - 1]);
    }
    if (i < count)
        text_addf(t, " and %zu more", count - i);
}

void host_crash_add_warning(const struct daemon *d, const struct api_caller *who,
                            struct config_warnings *ret)
{
    AUTO(text) struct text list = TEXT_INIT;
    auto_json json_t *crash = load(d, CRASH_KEY);
    const json_t *jobs = json_object_get(crash, "jobs");
    if (clock_now().wall_us - json_get_integer(crash, "found_wall_us") >= WARNING_US)
        return;
    auto_free uint64_t *ids = mem_new((json_array_size(jobs) + 1) * sizeof *ids);
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(jobs); i++) {
        const json_t *job = json_array_get(jobs, i);
        if (who->is_operator || json_get_integer(job, "uid") == who->uid)
            ids[count++] = (uint64_t)json_get_integer(job, "id");
    }
    if (!count)
        return;
    qsort(ids, count, sizeof *ids, by_id);
    add_ranges(&list, ids, count);
    config_warnings_add(ret, NOTE_TOPIC_HOST_CRASH,
                        "the host crashed just after %s %s had ended, whose files may therefore "
                        "be incomplete",
                        count == 1 ? "job" : "jobs", list.buf);
}
