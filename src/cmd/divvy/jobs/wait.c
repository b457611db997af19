/* `divvy wait`: waits for jobs and exits with their status. */
#include "cmd/divvy/jobs/wait.h"

#include <inttypes.h>
#include <string.h>

#include "base/map.h"
#include "base/location/id_prefix.h"
#include "client/command/job_selection.h"
#include "client/command/own_jobs.h"
#include "client/command/sweep_targets.h"
#include "client/rpc/outage.h"
#include "client/rpc/single_request.h"
#include "client/submit/submission.h"
#include "cmd/divvy/sweep/note_groups.h"
#include "client/sweep/task_result.h"
#include "core/job/job_array.h"
#include "core/job/sweep/view_tasks.h"

#define POLL_MAX_US (15 * CLOCK_SECOND) /* how soon a job that cannot start is reported */
#define FAILURES_NAMED 10 /* after that many, only the first job with each new error is named */
#define ERRORS_QUOTED 10
#define DEPENDENCIES_READ 16 /* in each poll, to find one that cannot start */

struct wait_call {
    const struct job_ids *jobs;
    bool json, sweep;
    int64_t end_us;       /* a boot time; INT64_MAX: none */
    struct text reported; /* the last cause of a failed start or a hold */
    json_t *errors;       /* the keys of the errors that were reported */
    struct note_groups notes;
    size_t unsuccessful, unfinished, unnamed, rerun;
    uint64_t rerun_id;  /* the latest run of one of the `rerun` jobs */
    uint64_t array_id;  /* of the last array that was named as a whole */
    uint64_t next_task; /* in that array, after the job just seen, if it has grown; 0: none */
};

static const char doc[] = "Waits for jobs to end, and exits with the first nonzero status in "
                          "argument order.\vThe exit status is 124 if --timeout expires, and 125 "
                          "if Divvy itself fails. Waiting continues across a restart of divvyd. "
                          "Options such as --mine select batch jobs that have not ended.";

/* `ret` has no clauses if the job has no reason. */
static void read_reason(const struct job_view *v, struct reason *ret)
{
    if (reason_from_json(json_object_get(v->json, "reason_facts"), ret, NULL) < 0)
        ret->count = 0;
}

static bool awaits_job(const struct reason_clause *c)
{
    switch (c->code) {
    case REASON_TO_START:
    case REASON_TO_COMPLETE:
    case REASON_TO_FAIL:
    case REASON_TO_END:
    case REASON_SINGLETON:
        return true;
    default:
        return false;
    }
}

/* The job that `term` names, such as 41_3, or else the first task of its array. 0: unknown. */
static uint64_t awaited_id(struct client *c, const struct reason_clause *term)
{
    AUTO(job_view) struct job_view v = {};
    AUTO(job_array) struct job_array tasks = {};
    const char *index = strchr(term->text, '_');
    if (!index)
        return term->job;
    if (client_job(c, term->job, &v, NULL) < 0)
        return 0;
    if (!v.array || view_tasks_read(&v, &tasks, NULL) < 0)
        return 0;
    int64_t position = job_array_position(&tasks, (uint32_t)strtoul(index + 1, NULL, 10));
    return position < 0 ? 0 : job_array_task_id(&tasks, v.array_id, (size_t)position);
}

/* Prints `cause` unless it is the one in `reported`. */
static void note_failed_start(const struct job_view *v, const char *cause, struct text *reported)
{
    if (text_same(cause, reported->buf))
        return;
    text_clear(reported);
    text_add(reported, cause);
    auto_free char *printable = text_dup(cause);
    text_make_printable(printable);
    subcommand_note("%s%s could not start, and will be tried again: %s", id_prefix("#"),
                    job_label(&v->facts).text, printable);
}

/* In `reported`, this and the sweep's ID stand for a hold by --max-failures. */
#define REPORTED_HOLD "held sweep "

static void note_failure_hold(struct client *c, const struct job_view *v, struct text *reported)
{
    auto_free char *cause = text_fmt(REPORTED_HOLD "%" PRIu64, job_sweep_id(&v->facts));
    if (text_same(cause, reported->buf))
        return;
    text_clear(reported);
    text_add(reported, cause);
    sweep_note_failure_hold_of(c, v);
}

struct awaited_jobs {
    uint64_t ids[DEPENDENCIES_READ];
    size_t count;
};

/* Returns true if a fault keeps `v` from starting, and says why. Otherwise adds its dependencies. */
static bool examine(struct client *c, const struct job_view *v, struct awaited_jobs *awaited,
                    struct text *reported)
{
    struct reason why = {};
    if (sweep_is_held_by_limit(v)) {
        note_failure_hold(c, v, reported);
        return true;
    }
    read_reason(v, &why);
    if (why.count && why.clauses[0].code == REASON_START_FAILED) {
        note_failed_start(v, why.clauses[0].text, reported);
        return true;
    }
    for (size_t i = 0; i < why.count && awaited->count < DEPENDENCIES_READ; i++) {
        uint64_t id = awaits_job(&why.clauses[i]) ? awaited_id(c, &why.clauses[i]) : 0;
        if (id)
            awaited->ids[awaited->count++] = id;
    }
    return false;
}

/* Reports the failed start of the job, or else of the nearest job that it depends on. */
static void report_failed_start(struct client *c, const struct job_view *v, struct text *reported)
{
    struct awaited_jobs awaited = {};
    if (examine(c, v, &awaited, reported))
        return;
    for (size_t i = 0; i < awaited.count; i++) {
        AUTO(job_view) struct job_view other = {};
        if (client_job(c, awaited.ids[i], &other, NULL) < 0)
            continue; /* the next poll looks again */
        if (examine(c, &other, &awaited, reported))
            return;
    }
}

/* The timeout for client_wait that ends at this boot time; INT64_MAX gives none. */
static int64_t time_left_us(int64_t end_us)
{
    int64_t now_us = clock_now().boot_us;
    if (end_us == INT64_MAX)
        return -1;
    return end_us > now_us ? end_us - now_us : 0;
}

/* As client_wait until the job has ended, but looks at it meanwhile. `end_us` is a boot time. */
static int watch(struct client *c, uint64_t id, int64_t end_us, struct text *reported,
                 struct job_view *ret, struct err *e)
{
    struct outage outage = {};
    if (client_has_backend(c)) /* Slurm does not retry starts, and each poll runs a program */
        return client_wait(c, id, CLIENT_UNTIL_ENDED, time_left_us(end_us), ret, e);
    for (int64_t step_us = 0;; step_us += step_us < POLL_MAX_US ? CLOCK_SECOND : 0) {
        int64_t left_us = time_left_us(end_us);
        bool last = left_us >= 0 && left_us <= step_us;
        int r = client_wait(c, id, CLIENT_UNTIL_ENDED, last ? left_us : step_us, ret, e);
        if (outage_should_retry(&outage, r) && !last)
            continue;
        if (r < 0)
            return r;
        if (ret->start_wall_us && text_starts(reported->buf, REPORTED_HOLD) && step_us)
            text_clear(reported); /* The sweep has resumed, and may be held again. */
        report_failed_start(c, ret, reported);
        if (last || job_state_ended(ret->state))
            return 0;
        job_view_done(ret);
    }
}

/* Returns false if the error has been reported before, or if enough others have. */
static bool record_error(struct wait_call *call, const struct task_result *result)
{
    auto_free char *key = task_result_error_key(result);
    if (json_object_get(call->errors, key) || json_object_size(call->errors) >= ERRORS_QUOTED)
        return false;
    json_put_bool(call->errors, key, true);
    return true;
}

/* A typo fails every task of a sweep in the same way, so each error is quoted once. */
static void report_failure(struct client *c, struct wait_call *call, const struct job_view *v)
{
    AUTO(task_result) struct task_result result = {};
    AUTO(job_view) struct job_view recorded = {};
    bool may_have_record = v->state == JOB_FAILED && !client_has_backend(c);
    if (may_have_record)                             /* The response to a wait has no result. */
        (void)client_job(c, v->id, &recorded, NULL); /* Otherwise the log is read. */
    task_result_make(recorded.id ? &recorded : v, &result);
    bool is_new = record_error(call, &result);
    if (call->unsuccessful++ < FAILURES_NAMED || is_new)
        submission_report_failure(v);
    else
        call->unnamed++;
    call->rerun += v->rerun.id != 0;
    if (v->rerun.id)
        call->rerun_id = v->rerun.id;
    if (!is_new || !result.error)
        return;
    if (task_shares_log(c, recorded.id ? &recorded : v))
        subcommand_note("the log that it shares with other tasks says: %s", result.error);
    else
        subcommand_note("its log says: %s", result.error);
}

static void report_unnamed(const struct wait_call *call)
{
    if (call->unnamed)
        subcommand_note(
            "%zu more ended without completing, %zu in all; divvy show groups the errors "
            "of a sweep",
            call->unnamed, call->unsuccessful);
    if (call->rerun && !call->sweep)
        subcommand_note(
            "%zu of the unsuccessful jobs had been resubmitted, for example as job %s%" PRIu64
            "; add --sweep to wait for the latest runs",
            call->rerun, id_prefix(""), call->rerun_id);
    if (call->unfinished > FAILURES_NAMED)
        subcommand_note("%zu more have not ended", call->unfinished - FAILURES_NAMED);
}

/* True for the last task of an array that is waited for as a whole. */
static bool ends_array(const struct job_id_arg *id, const struct job_view *v)
{
    AUTO(job_array) struct job_array all = {};
    if (id->by_index || !v->array || job_array_parse(v->array, &all, NULL) < 0)
        return false;
    return v->array_index == all.indices[all.count - 1];
}

static void print_json(struct client *c, const struct wait_call *call, const struct job_id_arg *id,
                       const struct job_view *v)
{
    bool is_last = id == &call->jobs->items[call->jobs->count - 1];
    bool ends_sweep = v->batch_id ? is_last : v->array_id && (is_last || ends_array(id, v));
    if (call->sweep && ends_sweep)
        sweep_annotate(c, v, SWEEP_OF_BATCH, v->json);
    else if (ends_array(id, v))
        sweep_annotate(c, v, SWEEP_OF_ARRAY, v->json);
    (void)subcommand_print_json(v->json); /* the job's status takes precedence */
}

static uint64_t task_after(const struct job_view *v)
{
    AUTO(job_array) struct job_array all = {};
    if (!view_tasks_have_joined(v) || view_tasks_read(v, &all, NULL) < 0)
        return 0;
    size_t next = (size_t)(job_array_position(&all, v->array_index) + 1);
    return next < all.count ? job_array_task_id(&all, v->array_id, next) : 0;
}

static int wait_one(const struct session *s, struct client *c, struct wait_call *call,
                    const struct job_id_arg *id)
{
    AUTO(job_view) struct job_view v = {};
    struct err e = ERR_INIT;
    call->next_task = 0;
    if (watch(c, id->id, call->end_us, &call->reported, &v, &e) < 0)
        return subcommand_fail(s, &e);
    if (v.id == v.array_id && !id->by_index)
        call->array_id = v.id;
    if (v.array_id == call->array_id && !id->by_index)
        call->next_task = task_after(&v);
    bool is_named = id->by_index || (call->jobs->count == 1 && !call->sweep);
    if (sweep_withdrawal_of(&v) == WITHDRAWAL_DROPPED && !is_named)
        return STATUS_OK;
    if (sweep_is_unsuccessful(v.state))
        report_failure(c, call, &v);
    if (!job_state_ended(v.state) && call->unfinished++ < FAILURES_NAMED)
        subcommand_note("%s%s is still %s", id_prefix("#"), job_label(&v.facts).text,
                        v.paused ? "paused" : job_state_name(v.state));
    note_groups_add(&call->notes, job_label(&v.facts), v.notes, false);
    if (call->json)
        print_json(c, call, id, &v);
    if (!job_state_ended(v.state))
        return 124;
    return v.state == JOB_CANCELLED ? 130 : job_exit_status(&v.exit); /* maybe of an earlier run */
}

static int wait_each(const struct session *s, struct client *c, struct wait_call *call,
                     const struct job_ids *jobs)
{
    int status = STATUS_OK;
    for (size_t i = 0; i < jobs->count; i++) {
        int one = wait_one(s, c, call, &jobs->items[i]);
        uint64_t listed = i + 1 < jobs->count ? jobs->items[i + 1].id : 0;
        status = status == STATUS_OK ? one : status;
        while (call->next_task && call->next_task != listed) { /* It has joined during the wait. */
            one = wait_one(s, c, call, &(struct job_id_arg){ .id = call->next_task });
            status = status == STATUS_OK ? one : status;
        }
    }
    return status;
}

/* Waits for the runs that have no exit status in `statuses` yet, and adds theirs. */
static void wait_for_new(const struct session *s, struct client *c, struct wait_call *call,
                         const struct job_ids *runs, struct map *statuses)
{
    AUTO(job_ids) struct job_ids unseen = {};
    for (size_t i = 0; i < runs->count; i++)
        if (!map_get(statuses, runs->items[i].id))
            job_ids_add(&unseen, runs->items[i].id);
    call->jobs = &unseen;
    for (size_t i = 0; i < unseen.count; i++) {
        int status = wait_one(s, c, call, &unseen.items[i]);
        free(map_remove(statuses, unseen.items[i].id)); /* Two sweeps can share a run. */
        map_put(statuses, unseen.items[i].id, mem_dup(&status, sizeof status));
    }
    call->jobs = NULL;
}

/* Tasks may be rerun or added during the wait, so the lookup is repeated until it finds no new run. */
static int wait_for_latest_runs(const struct session *s, struct client *c, struct wait_call *call,
                                const struct job_ids *named)
{
    AUTO(map) struct map statuses = MAP_INIT;
    int status;
    size_t known;
    do {
        AUTO(job_ids) struct job_ids runs = { .sweep = true };
        for (size_t i = 0; i < named->count; i++)
            job_ids_add(&runs, named->items[i].id);
        known = statuses.count;
        status = job_ids_expand_sweeps(s, c, SWEEP_ALL, &runs);
        wait_for_new(s, c, call, &runs, &statuses);
        for (size_t i = 0; status == STATUS_OK && i < runs.count; i++)
            status = *(const int *)map_get(&statuses, runs.items[i].id);
    } while (statuses.count > known);
    void *entry;
    for (size_t i = 0; (entry = map_next(&statuses, &i));)
        free(entry);
    return status;
}

static int wait_all(const struct session *s, struct client *c, struct wait_call call)
{
    call.sweep = call.jobs->sweep;
    call.reported = (struct text)TEXT_INIT;
    call.errors = json_object();
    int status = call.sweep ? wait_for_latest_runs(s, c, &call, call.jobs)
                            : wait_each(s, c, &call, call.jobs);
    report_unnamed(&call);
    note_groups_report(&call.notes);
    note_groups_done(&call.notes);
    json_decref(call.errors);
    text_done(&call.reported);
    return status;
}

int wait_for_jobs(const struct session *s, struct client *c, const struct job_ids *jobs)
{
    return wait_all(s, c, (struct wait_call){ .jobs = jobs, .end_us = INT64_MAX });
}

/* A filter leaves out the jobs whose end would depend on the user, or on this command. */
static bool is_awaitable(const struct job_view *v)
{
    return !v->attached && v->id != own_jobs_enclosing_id();
}

/* Completes the list of jobs to wait for. Returns an exit status. */
static int find_jobs(const struct session *s, struct client *c, struct job_selection *chosen)
{
    const struct filter *f = &chosen->filter;
    struct job_ids *jobs = &chosen->jobs;
    struct job_scope scope = { .states = JOB_STATES_ALL };
    if (job_selection_has_filter(chosen))
        scope = (struct job_scope){ .suits = is_awaitable };
    if (!f->mine || f->name || f->states || f->account[0]) {
        int found = job_selection_find(s, c, &scope, chosen);
        if (found == STATUS_OK && f->name && !jobs->count) /* The job may have failed already. */
            return subcommand_usage_error(
                s,
                "no waiting or running job has that name; for a job that has ended, give its ID");
        return found != STATUS_OK || jobs->sweep ? found : job_ids_resolve(s, c, true, jobs);
    }
    int status = own_jobs_add_unfinished(s, c, jobs);
    if (status == STATUS_OK && s->screen.tty)
        subcommand_note("waiting for %zu job%s", jobs->count, jobs->count == 1 ? "" : "s");
    return status;
}

int subcommand_wait(struct session *s, int argc, char **argv)
{
    AUTO(job_selection) struct job_selection chosen = { .jobs.items = NULL };
    int64_t timeout_us = -1;
    int status = STATUS_OK;
    s->own_failure = STATUS_DIVVY_FAILED;
    const struct option_row rows[] = {
        JOB_SELECTION_OPTIONS(&chosen, 'n'),
        { "timeout", 'T', "TIME", "wait at most this long, as in 90s or 2h",
          OPTION_DURATION(&timeout_us) },
        { 0 },
    };
    struct option_syntax syntax = { rows, .max_args = OPTION_ANY_ARGS, .args = "ID...",
                                    .doc = doc };
    job_selection_add_args(&chosen, option_rows_parse(s, &syntax, argc, argv).values);
    if (job_selection_is_empty(&chosen) && !chosen.jobs.sweep)
        chosen.filter.mine = s->screen.tty; /* A script may have lost its ID. */
    job_selection_check(&chosen, s, true);
    AUTO_PTR(client_close) struct client *c = subcommand_connect(s, &status);
    struct wait_call call = { .jobs = &chosen.jobs, .json = s->json };
    call.end_us = timeout_us < 0 ? INT64_MAX : clock_now().boot_us + timeout_us;
    if (!c)
        return status;
    status = find_jobs(s, c, &chosen);
    int waited = wait_all(s, c, call);
    return status == STATUS_OK ? waited : status;
}
