#include "cmd/divvy/remote/offer.h"

#include <errno.h>
#include <poll.h>
#include <string.h>

#include "base/file.h"
#include "base/macros.h"
#include "base/paths.h"
#include "client/command/job_ids.h"
#include "client/rpc/single_request.h"
#include "client/submit/command_check.h"
#include "client/submit/remote_job.h"
#include "cmd/divvy/jobs/submit_list.h"
#include "cmd/divvy/remote/same_files.h"
#include "core/job/job_params.h"
#include "core/job/job_time.h"
#include "core/messages/markers.h"

#define EQUAL_WITHIN_US CLOCK_MINUTE /* estimates and amounts of work that count as a tie */
#define UNLIMITED_JOB_US CLOCK_DAY   /* the assumed length of a job without a time limit */
#define PART_OF_GPU 0.25             /* the assumed size of a slice or a share */
#define REQUESTS_MAX 8u              /* different GPU requests of a batch file that are tried */
#define ESTIMATE_TRIES 20            /* divvyd makes only a few estimates at once */
#define ESTIMATE_PAUSE_MS 50

struct survey {
    const struct job_request *request;
    struct client *client;
    json_t *offer, *files;
    json_t *tried; /* the GPU requests that divvyd has accepted */
    size_t jobs;
    bool is_sweep;
};

static char *daemon_identity(const struct session *s)
{
    auto_free char *root = client_root(s->root);
    auto_free char *socket = file_under(root, PATH_DAEMON_SOCKET);
    return same_files_local_identity(socket);
}

static bool starts_now(const json_t *offer)
{
    return json_is_true(json_object_get(offer, "starts_now"));
}

/* The job's remaining GPU time, if it runs for as long as the scheduler expects. */
static double work_of(const struct job_view *v, int64_t now_wall_us)
{
    bool waits_for_release = (v->hold || v->paused) && v->state == JOB_PENDING;
    if (v->request.kind == REQUEST_NOTHING || waits_for_release)
        return 0;
    int64_t length_us = v->limit_us ? job_nominal_us(&v->facts) : UNLIMITED_JOB_US;
    int64_t elapsed_us = job_view_limit_used_us(v, now_wall_us);
    if (elapsed_us < length_us)
        length_us -= elapsed_us;
    double gpus = v->request.count * (v->request.kind == REQUEST_GPUS ? 1 : PART_OF_GPU);
    return gpus * MAX_OF(v->array_tasks, 1u) * (double)length_us;
}

static int put_work(const struct survey *v, struct err *e)
{
    AUTO(daemon_view) struct daemon_view status = {};
    struct job_filter filter = { .fold = true };
    double work_us = 0;
    if (starts_now(v->offer) && !v->is_sweep) /* running jobs are not in its way */
        filter.states = 1u << JOB_PENDING;
    if (client_daemon_status(v->client, &status, e) < 0)
        return e->code;
    AUTO(job_walk) struct job_walk walk = { v->client, filter, e };
    for (const struct job_view *job; (job = job_walk_next(&walk));)
        work_us += work_of(job, clock_now().wall_us);
    json_put(v->offer, "work_us", json_real(work_us / MAX_OF(status.gpus_queue, 1u)));
    return walk.error;
}

static bool has_share_of(const struct job_view *job, uint32_t gpu)
{
    for (size_t i = 0; i < job->place.count; i++)
        if (job->place.items[i].kind == ALLOCATION_SHARE && job->place.items[i].ordinal == gpu)
            return true;
    return false;
}

/* A share starts at once even on a busy GPU, where it then takes turns with its neighbors. */
static int put_neighbors(const struct survey *v, const json_t *estimate, struct err *e)
{
    const char *place = json_get_text_or_empty(estimate, "expected_place");
    struct job_filter filter = { .states =
                                     1u << JOB_PREPARING | 1u << JOB_STARTING | 1u << JOB_RUNNING };
    uint64_t neighbors = 0;
    if (!starts_now(estimate) || !text_starts(place, "gpu"))
        return 0;
    char *part = NULL;
    uint32_t gpu = (uint32_t)strtoul(place + strlen("gpu"), &part, 10);
    AUTO(job_walk) struct job_walk walk = { v->client, filter, e };
    for (const struct job_view *job; text_starts(part, "/shared") && (job = job_walk_next(&walk));)
        neighbors += has_share_of(job, gpu);
    json_put_u64(v->offer, "neighbors", neighbors);
    return walk.error;
}

static void put_start(json_t *offer, const json_t *estimate)
{
    int64_t start_us = json_get_integer(estimate, "expected_start_wall_us");
    json_put_bool(offer, "starts_now", starts_now(estimate));
    if (starts_now(estimate) || json_get_integer(estimate, "preempts"))
        json_put_i64(offer, "wait_us", 0);
    else if (start_us)
        json_put_i64(offer, "wait_us", start_us - clock_now().wall_us);
}

/* Fails if divvyd would refuse the job. The first job's start stands for a whole sweep. */
static int estimate_start(struct survey *v, const struct job_spec *spec, struct err *e)
{
    if (json_array_size(v->tried) == REQUESTS_MAX)
        return 0;
    struct job_spec eligible = *spec;
    eligible.hold = JOB_HOLD_NONE;
    eligible.dependency = NULL;
    eligible.begin_wall_us = 0;
    auto_json json_t *body = job_spec_to_json(&eligible, true), *estimate = NULL;
    json_t *request = json_pack("[O?]", json_object_get(body, "request"));
    if (json_list_has(v->tried, request)) {
        json_decref(request);
        return 0;
    }
    json_add(v->tried, request);
    for (int tries = 0; tries < ESTIMATE_TRIES; tries++) {
        int r = client_post(v->client, "/v1/when", body, &estimate, e);
        if (r == 0 && !v->jobs) {
            put_start(v->offer, estimate);
            return put_neighbors(v, estimate, e);
        }
        if (r == 0 || !strstr(e->text, MARKER_TRY_AGAIN))
            return r;
        (void)poll(NULL, 0, ESTIMATE_PAUSE_MS);
    }
    return 0;
}

/* A busy server accepts a missing program, which may yet appear. Another server may have it now. */
static int check_program(const struct job_command *task, char *const *env, struct err *e)
{
    struct command_check_input call = {
        .argv = task->argv, .cwd = task->cwd, .env = env, .before = ""
    };
    if (task->script)
        return command_check_interpreter(task->argv[0], task->script, e);
    if (command_check(&call, NULL) < 0)
        return err_set(e, -EINVAL, "it has no program %.200s", task->argv[0]);
    if (command_check_script_arg(&call, NULL) == -ENOENT)
        return err_set(e, -EINVAL, "it does not have the script for %.200s", task->argv[0]);
    return 0;
}

static int survey_job(const struct job_spec *spec, void *survey, struct err *e)
{
    struct survey *v = survey;
    auto_json json_t *values = job_params_values(spec->params, 0);
    AUTO(task_command) struct job_command task = job_params_command(&spec->command, values);
    bool runs_host_program = !spec->container.image && !text_same(task.argv[0], "srun");
    same_files_describe_directory(v->files, spec->cwd);
    if (runs_host_program && !spec->script)
        same_files_describe_command(v->files, &task, spec->env);
    if (spec->dependency)
        json_put_bool(v->offer, "depends", true);
    if (!(v->request->flags & JOB_REQUEST_ESTIMATE))
        return 0;
    if (runs_host_program && !v->jobs && check_program(&task, spec->env, e) < 0)
        return e->code;
    int r = estimate_start(v, spec, e);
    v->is_sweep = v->jobs || spec->array;
    v->jobs++;
    return r;
}

static int survey_command(const struct session *s, struct command_line *l, struct survey *v)
{
    static char shell[] = "/bin/sh";
    static char *placeholder[] = { shell, NULL };
    AUTO(job_spec) struct job_spec spec = {};
    struct err e = ERR_INIT;
    l->submission.estimates = command_line_find(l, "when");
    if (!l->submission.command && l->submission.estimates) {
        l->submission.command = placeholder;
        l->submission.quoted = l->submission.is_placeholder = true;
    }
    int status = submission_spec(s, &l->submission, text_same(s->subcommand, "submit"), &spec);
    if (status != STATUS_OK)
        return status;
    if (spec.script)
        same_files_describe_script(v->files, v->request->cwd, l->submission.command[0]);
    return survey_job(&spec, v, &e) < 0 ? subcommand_fail(s, &e) : STATUS_OK;
}

static int survey_batch(const struct session *s, struct command_line *l, const char *file,
                        struct survey *v)
{
    struct err e = ERR_INIT;
    same_files_describe_script(v->files, v->request->cwd, file);
    if (batch_for_each(s, file, &l->submission, survey_job, v, &e) < 0)
        return subcommand_usage_error(s, "%s", e.text);
    return STATUS_OK;
}

static int survey_copy(const struct session *s, struct survey *v)
{
    AUTO(job_spec) struct job_spec spec = {};
    struct err e = ERR_INIT;
    if (remote_job_read_copy(s, &spec, &e) < 0 || survey_job(&spec, v, &e) < 0)
        return subcommand_fail(s, &e);
    return STATUS_OK;
}

int offer_make(const struct session *s, const struct job_request *request, struct command_line *l,
               json_t *offer)
{
    struct err e = ERR_INIT;
    int status = STATUS_OK;
    AUTO_PTR(client_close) struct client *c = subcommand_connect(s, &status);
    if (!c)
        return status;
    auto_json json_t *tried = json_array();
    auto_free char *daemon = daemon_identity(s);
    struct survey v = {
        .request = request, .client = c, .offer = offer, .files = json_object(), .tried = tried
    };
    const struct command_item *batch = command_line_find(l, "batch");
    json_put(offer, "files", v.files);
    json_put_text(offer, "daemon", daemon);
    if (batch)
        status = survey_batch(s, l, batch->value, &v);
    else if (request->copy)
        status = survey_copy(s, &v);
    else if (!command_line_find(l, "again"))
        status = survey_command(s, l, &v);
    if (status != STATUS_OK || s->cluster)
        return status;
    json_put_bool(offer, "sweep", v.is_sweep);
    /* Even for a single server: it shows that divvyd answers, before anything is at stake. */
    return put_work(&v, &e) < 0 ? subcommand_fail(s, &e) : STATUS_OK;
}

/* Negative if `a` has fewer. They are counted only for a GPU job that starts now. */
static int compare_neighbors(const json_t *a, const json_t *b)
{
    if (!json_object_get(a, "neighbors") || !json_object_get(b, "neighbors"))
        return 0;
    int64_t of_a = json_get_integer(a, "neighbors"), of_b = json_get_integer(b, "neighbors");
    return (of_a > of_b) - (of_a < of_b);
}

/* Negative if `a` has clearly less under `key`, or if only it has a value. */
static int compare_times(const json_t *a, const json_t *b, const char *key)
{
    const json_t *of_a = json_object_get(a, key), *of_b = json_object_get(b, key);
    if (!of_a || !of_b)
        return !of_a - !of_b;
    double more_us = json_number_value(of_a) - json_number_value(of_b);
    return (more_us > EQUAL_WITHIN_US) - (more_us < -EQUAL_WITHIN_US);
}

bool offer_is_better(const struct session *s, const json_t *offer, const json_t *other)
{
    if (starts_now(offer) != starts_now(other))
        return starts_now(offer);
    int order = compare_neighbors(offer, other);
    if (!order)
        order = compare_times(offer, other, "wait_us");
    if (!order)
        order = compare_times(offer, other, "work_us");
    if (order)
        return order < 0;
    auto_free char *own = daemon_identity(s);
    return text_same(own, json_get_text_or_empty(offer, "daemon"));
}

const char *offer_merit(const json_t *offer)
{
    if (starts_now(offer))
        return "which can start the job now";
    if (json_object_get(offer, "wait_us"))
        return "where the job is expected to start first";
    return "which has the least queued work per GPU";
}
