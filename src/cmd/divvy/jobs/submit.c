/* `divvy submit`: submits a command, a script, a batch file or a copy of an earlier job. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/strv.h"
#include "client/submit/correction.h"
#include "cmd/divvy/jobs/submit_list.h"
#include "base/location/id_prefix.h"
#include "client/submit/remote_job.h"
#include "cmd/divvy/jobs/submit_when.h"
#include "cmd/divvy/jobs/wait.h"
#include "client/command/short_help.h"
#include "client/submit/change_options.h"
#include "client/command/job_ids.h"
#include "client/rpc/single_request.h"
#include "client/submit/freeze_job.h"
#include "client/submit/gpu_fraction.h"
#include "client/submit/overwritten_variables.h"
#include "client/submit/param_warnings.h"
#include "client/submit/submission.h"
#include "client/submit/submit_notice.h"
#include "cmd/divvy/sweep/resume.h"
#include "cmd/divvy/sweep/sweep.h"
#include "core/job/default_output.h"
#include "core/job/job_array.h"
#include "core/job/job_params.h"
#include "slurm/client/submit_command.h"
#include "core/messages/reason.h"
#include "host/snapshot/manifest.h"

#define KEY_QUIET 'q'
#define KEY_WAIT 'W'
#define KEY_BATCH 0x1102
#define KEY_AGAIN 0x1103
#define KEY_WHEN 0x1104
#define KEY_FAILED 0x1105
#define KEY_SNAPSHOT 0x1110
#define KEY_FREEZE 0x1111

struct submit_call {
    struct submission submission;
    bool quiet, wait, when, failed;
    bool linked; /* --snapshot */
    struct job_snapshot snapshot;
    const char *batch;    /* a file of jobs; NULL: none */
    struct job_ids again; /* --again: the jobs to resubmit */
};

static const struct argp_option own_options[] = {
    { NULL, 0, NULL, 0, "Submission:", 4 },
    { "batch", KEY_BATCH, "FILE", 0,
      "one job for each line of this file (-: standard input), as in --time 2h -- ./train.sh 1",
      4 },
    { "again", KEY_AGAIN, "ID", 0,
      "resubmit this job; the options of divvy change modify the copy, as does -- COMMAND", 4 },
    { "failed", KEY_FAILED, NULL, 0,
      "with --again: only the jobs whose latest run ended without completing, and the dependent "
      "jobs that this cancelled",
      4 },
    { "f", 0, NULL, OPTION_ALIAS | OPTION_HIDDEN, NULL, 4 }, /* a released abbreviation */
    { "sweep", JOB_IDS_KEY_SWEEP, NULL, 0, "with --again: " JOB_IDS_SWEEP_HELP, 4 },
    { "freeze", KEY_FREEZE, NULL, OPTION_EVERYDAY,
      "run scripts and settings as they are now; later edits of the git project's Python, shell "
      "and configuration files do not affect the job",
      4 },
    { "snapshot", KEY_SNAPSHOT, NULL, 0,
      "deprecated: run in a copy of the git project, which has links to its data and results", 4 },
    { "wait", KEY_WAIT, NULL, OPTION_EVERYDAY, "wait for the job, and exit with its status", 4 },
    { "w", 0, NULL, OPTION_ALIAS | OPTION_HIDDEN, NULL, 4 }, /* a released abbreviation */
    { "when", KEY_WHEN, NULL, 0,
      "submit nothing, and print when and where the job would start, and the commands of a sweep; "
      "the command is optional",
      4 },
    { "dry-run", 0, NULL, OPTION_ALIAS, NULL, 4 },
    { "quiet", KEY_QUIET, NULL, 0, "print only the job ID (the default without a terminal)", 4 },
    { 0 },
};

static const char doc[] =
    "Submits a command or a script as a batch job and prints its job ID.\vA script may set options "
    "in #DIVVY lines; the command line overrides them. "
    "Without --freeze, files such as train.py are read when the job runs.\n\n"
    "  divvy submit --gpus 1 --time 2h -- python3 train.py\n"
    "  divvy submit --gpu-mem 8G train.sh data/";

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct submit_call *c = state->input;
    switch (key) {
    case KEY_QUIET:
        c->quiet = true;
        return 0;
    case KEY_BATCH:
        c->batch = arg;
        return 0;
    case KEY_AGAIN:
        job_ids_parse_arg(&c->again, arg);
        return 0;
    case KEY_FAILED:
        c->failed = true;
        return 0;
    case JOB_IDS_KEY_SWEEP:
        c->again.sweep = true;
        return 0;
    case KEY_FREEZE:
        c->snapshot.project.freezes = true;
        c->submission.snapshot = &c->snapshot;
        return 0;
    case KEY_SNAPSHOT:
        c->linked = true;
        c->submission.snapshot = &c->snapshot;
        return 0;
    case KEY_WHEN:
        c->when = true;
        return 0;
    case KEY_WAIT:
        c->wait = true;
        return 0;
    default:
        return submission_parse(&c->submission, key, arg, state);
    }
}

/* Appends " on A100-SXM4-80GB": the GPU models that the job may get, if the server has several. */
static void add_gpus(struct text *t, const json_t *gpus)
{
    size_t n = json_array_size(gpus);
    for (size_t i = 0; i < n; i++) {
        const char *name = json_string_value(json_array_get(gpus, i));
        text_addf(t, "%s%s", i == 0 ? " on " : i + 1 < n ? ", " : " or ", name ? name : "?");
    }
}

/*
 * Returns the name that a job gets if its default output `path` exists. The job may have created
 * that file itself by now, so its view is read after looking for the files.
 */
static char *output_beside(struct client *c, uint64_t id, const char *path)
{
    struct job_view v = { .id = 0 };
    struct stat st;
    char *name = text_dup(path);
    for (uint32_t number = 2; lstat(name, &st) == 0 && default_output_is_taken(&st, geteuid());
         number++) {
        free(name);
        name = default_output_numbered(path, number);
    }
    int r = text_same(name, path) ? -ENOENT : client_job(c, id, &v, NULL);
    if (r == 0 && v.state == JOB_STARTING) {
        job_view_done(&v);
        r = client_wait(c, id, CLIENT_UNTIL_STARTED, CLOCK_SECOND, &v, NULL);
    }
    if (r == 0 && v.start_wall_us) {
        auto_free char *pattern = job_array_output(v.output, id, v.array_index);
        free(name);
        name = job_output_path(pattern, id, 0);
    }
    job_view_done(&v);
    return name;
}

/* "/home/a/divvy-7.out", or for an array "/home/a/divvy-7_0.out and so on". */
static void add_output(struct text *t, struct client *c, const struct job_spec *spec, uint64_t id)
{
    AUTO(job_array) struct job_array a = { .indices = NULL };
    bool array = spec->array && job_array_parse(spec->array, &a, NULL) == 0 && a.count;
    auto_json json_t *values = job_params_values(spec->params, array ? a.indices[0] : 0);
    AUTO(task_command) struct job_command task = job_params_command(&spec->command, values);
    auto_free char *first = job_array_output(task.output, id, array ? a.indices[0] : 0);
    auto_free char *last = job_array_output(spec->output, id, array ? a.indices[a.count - 1] : 0);
    auto_free char *path = job_output_path(first, id, 0);
    auto_free char *actual = default_output_is_exclusive(spec) && !client_has_backend(c)
                                 ? output_beside(c, id, path)
                                 : NULL;
    text_addf(t, "%s%s", actual ? actual : path, text_same(first, last) ? "" : " and so on");
}

static json_t *submitted_to_json(const struct client_submitted *job)
{
    json_t *j = json_object();
    json_put_u64(j, "id", job->id);
    id_prefix_put_host(j);
    json_put_text(j, "note", job->note);
    json_put(j, "cards", job->gpus ? json_incref(job->gpus) : json_array());
    return j;
}

static bool prints_only_ids(const struct session *s, const struct submit_call *call)
{
    return call->quiet || !s->screen.tty;
}

static int print_submitted(const struct session *s, struct client *client,
                           const struct submit_call *c, const struct job_spec *spec,
                           const struct client_submitted *job)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (s->json) {
        auto_json json_t *j = submitted_to_json(job);
        return subcommand_print_json(j);
    }
    if (prints_only_ids(s, c)) {
        text_addf(&t, "%s%" PRIu64 "\n", id_prefix(""), job->id);
    } else {
        text_addf(&t, "%s%" PRIu64 " %s asks for ", id_prefix("#"), job->id, spec->name);
        format_request(&t, &spec->request, WORDING_STANDARD);
        if (slurm_command_nodes(spec) > 1)
            text_addf(&t, " on each of %u nodes", slurm_command_nodes(spec));
        if (!spec->array) /* they are those of its first task only */
            add_gpus(&t, job->gpus);
        text_addf(&t, "%s%s; output in ", spec->array ? ", array " : "",
                  spec->array ? spec->array : "");
        add_output(&t, client, spec, job->id);
        text_add(&t, "\n");
    }
    return subcommand_print(&t);
}

static int wait_for_one(const struct session *s, struct client *c, uint64_t id)
{
    struct job_view v = { .id = 0 };
    struct err e = ERR_INIT;
    if (client_wait(c, id, CLIENT_UNTIL_ENDED, -1, &v, &e) < 0)
        return subcommand_fail(s, &e);
    if (v.array_id || v.batch_id)
        submission_report_failure(&v);
    else
        submission_report_end(&v);
    int status =
        v.exit.kind == EXIT_NONE && v.state == JOB_CANCELLED ? 130 : job_exit_status(&v.exit);
    job_view_done(&v);
    return status;
}

/* Lists the tasks of the batch itself, even if they are reruns. Returns an exit status. */
static int find_batch(const struct session *s, struct client *c, uint64_t id, struct job_ids *ret)
{
    AUTO(job_view) struct job_view v = { .id = 0 };
    AUTO(sweep) struct sweep batch = { .tasks = NULL };
    struct err e = ERR_INIT;
    if (client_job_with_retry(c, id, &v, &e) < 0 ||
        sweep_read(c, &v, SWEEP_OF_BATCH, &batch, &e) < 0)
        return subcommand_fail(s, &e);
    sweep_add_targets(&batch, SWEEP_ALL, ret);
    return STATUS_OK;
}

/* Waits for a job, an array or a batch. Returns the status of the first failure. */
static int wait_for_end(const struct session *s, struct client *c, uint64_t id, bool batch)
{
    AUTO(job_ids) struct job_ids jobs = { .subcommand = "submit" };
    if (!batch)
        job_ids_add(&jobs, id);
    int status = batch ? find_batch(s, c, id, &jobs) : job_ids_resolve(s, c, true, &jobs);
    int waited =
        jobs.count == 1 ? wait_for_one(s, c, jobs.items[0].id) : wait_for_jobs(s, c, &jobs);
    return status == STATUS_OK ? waited : status;
}

static int submit_batch(const struct session *s, struct submit_call *call)
{
    if (call->submission.command)
        return subcommand_usage_error(
            s, "--batch reads the commands from %.200s; remove the command %.64s", call->batch,
            call->submission.command[0]);
    if (call->wait)
        return subcommand_usage_error(
            s, "--wait cannot be combined with --batch; afterwards, run: divvy wait --mine");
    int status = batch_submit(s, call->batch, &call->submission, call->quiet);
    job_options_done(&call->submission.options);
    return status;
}

static bool copies_batch(const struct submit_call *call, const struct job_view *v)
{
    if (call->again.sweep)
        return v->batch_id;
    return call->failed && v->batch_id && !v->array_id;
}

static bool resumes_sweep(const struct submit_call *call)
{
    return call->again.sweep && call->failed;
}

static void note_what_is_kept(struct client *c, const struct submit_call *call,
                              const struct job_view *v, const struct job_ids *sources,
                              const json_t *change)
{
    resume_note_old_code(c, &call->snapshot, v, sources, change);
    correction_note_other_program(c, v, change);
    if (call->failed && !call->again.sweep)
        sweep_note_failure_hold_of(c, v);
}

static int print_copy(const struct session *s, const struct submit_call *call, const char *action,
                      const struct client_submitted *job)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (s->json) {
        auto_json json_t *j = submitted_to_json(job);
        return subcommand_print_json(j);
    }
    if (prints_only_ids(s, call))
        text_addf(&t, "%s%" PRIu64 "\n", id_prefix(""), job->id);
    else
        text_addf(&t, "%s %s%" PRIu64 "\n", action, id_prefix("#"), job->id);
    return subcommand_print(&t);
}

/* Resubmits job `v` or its array, and prints the new job ID. */
static int submit_copy(const struct session *s, struct client *c, const struct submit_call *call,
                       const struct job_view *v, json_t *change)
{
    AUTO(client_submitted) struct client_submitted job = { .id = 0 };
    struct err e = ERR_INIT;
    int r = client_resubmit(c, v->id, change, &job, &e);
    if (r == -EALREADY && copies_batch(call, v))
        (void)err_set(&e, r, "no job of sweep %" PRIu64 " has failed in its latest run",
                      v->batch_id);
    if (r < 0)
        return subcommand_fail(s, &e);
    submit_notice_print(job.note);
    note_what_is_kept(c, call, v, NULL, change);
    int status = print_copy(s, call, "submitted", &job);
    bool waits = call->wait && !resumes_sweep(call);
    return status == STATUS_OK && waits ? wait_for_end(s, c, job.id, false) : status;
}

static int choose_snapshot_of_copy(const struct session *s, struct submit_call *call,
                                   const struct job_view *v, json_t *change, struct err *e)
{
    if (!call->submission.snapshot || !v->cwd) /* divvyd refuses another user's job */
        return job_snapshot_check_kept(&v->command, e);
    if (call->linked)
        return job_snapshot_renew(&call->snapshot, v->cwd, change, e);
    return job_freeze_renew(s, &call->snapshot, v, change, e);
}

/* Adds the parts of the change that depend on the job. */
static int complete_change(const struct session *s, struct client *c, struct submit_call *call,
                           const struct job_view *v, bool batch, json_t *change, struct err *e)
{
    if (batch && json_object_get(change, "array"))
        return err_set(e, -EINVAL, "a batch file has no array indices or throttle");
    if (batch && call->submission.command)
        return err_set(e, -EINVAL, CORRECTION_NOT_FOR_BATCH);
    int r = correction_put_command(s, c, v, call->submission.command, change, e);
    return r < 0 ? r : choose_snapshot_of_copy(s, call, v, change, e);
}

/* `v` is the first of `failed`. If there is none, divvyd may still restore dependent jobs. */
static int rerun_failed(const struct session *s, struct client *c, const struct submit_call *call,
                        const struct job_view *v, const struct job_ids *failed, json_t *change)
{
    uint64_t batch_id = 0;
    bool is_from_batch = failed->count && v->batch_id;
    if (is_from_batch || failed->count > 1) {
        auto_json json_t *copies = resume_copies(failed, change);
        int status = batch_submit_copies(s, c, copies, call->quiet, &batch_id);
        if (status == STATUS_OK)
            note_what_is_kept(c, call, v, failed, change);
        return status;
    }
    auto_json json_t *copy = json_copy(change);
    json_put_bool(copy, "failed", true);
    if (failed->count && failed->items[0].indices)
        json_put_text(copy, "indices", failed->items[0].indices);
    return submit_copy(s, c, call, v, copy);
}

static int resume_sweep(const struct session *s, struct client *c, struct submit_call *call,
                        const struct job_view *member, json_t *change)
{
    AUTO(sweep) struct sweep sweep = { .tasks = NULL };
    AUTO(job_ids) struct job_ids failed = { .items = NULL }, held = { .items = NULL };
    AUTO(job_view) struct job_view v = { .id = 0 };
    struct err e = ERR_INIT;
    if (sweep_read_original(c, member, SWEEP_OF_BATCH, &sweep, &e) < 0)
        return subcommand_fail(s, &e);
    sweep_add_targets(&sweep, SWEEP_UNSUCCESSFUL, &failed);
    sweep_add_targets(&sweep, SWEEP_HELD_BY_LIMIT, &held);
    if (client_job(c, failed.count ? failed.items[0].id : member->id, &v, &e) < 0)
        return subcommand_fail(s, &e);
    if (complete_change(s, c, call, &v, sweep.of_batch, change, &e) < 0)
        return subcommand_usage_error(s, "%s", e.text);
    AUTO(job_ids) struct job_ids changed = { .items = NULL };
    sweep_add_targets(&sweep, SWEEP_UNSUCCESSFUL, &changed);
    sweep_add_targets(&sweep, SWEEP_HELD_BY_LIMIT, &changed);
    overwritten_variables_note(c, &changed, change);
    bool only_releases = held.count && !failed.count;
    int status = only_releases
                     ? print_copy(s, call, "resuming", &(struct client_submitted){ .id = sweep.id })
                     : rerun_failed(s, c, call, &v, &failed, change);
    if (status == STATUS_OK)
        status = resume_held(s, c, &held, change);
    return status == STATUS_OK && call->wait ? wait_for_jobs(s, c, &call->again) : status;
}

/* The copy of an array is one array, so it cannot hold the corrections of single tasks. */
static void note_omitted_runs(struct client *c, const struct job_view *member, bool batch)
{
    AUTO(sweep) struct sweep sweep = { .tasks = NULL };
    if (sweep_read(c, member, batch ? SWEEP_OF_BATCH : SWEEP_OF_ARRAY, &sweep, NULL) < 0)
        return;
    for (size_t i = 0; i < sweep.count; i++) {
        if (!sweep.tasks[i].array_id || sweep.tasks[i].run_id == sweep.tasks[i].id)
            continue;
        subcommand_note("this copies the original tasks, not reruns such as %s%" PRIu64
                        "; a correction made in a rerun applies only if you repeat it",
                        id_prefix("#"), sweep.tasks[i].run_id);
        return;
    }
}

static bool names_tasks(const json_t *change)
{
    const char *array = json_get_text(change, "array");
    return array && array[0] != '%';
}

/* With --snapshot, each source moves from its own snapshot, which a rerun may have renewed. */
static void name_old_snapshot(struct client *c, uint64_t source, json_t *copy)
{
    AUTO(job_view) struct job_view v = { .id = 0 };
    const char *to = json_get_text(json_object_get(copy, "snapshot"), "to");
    if (client_job(c, source, &v, NULL) < 0 || !v.cwd) /* The copy then fails too. */
        return;
    auto_free char *from = snapshot_of_path(v.cwd);
    if (from && to)
        json_put(copy, "snapshot", json_pack("{ssss}", "from", from, "to", to));
}

/* Copies `sources`, of which `first` is the view of the first. */
static int copy_latest_runs(const struct session *s, struct client *c,
                            const struct submit_call *call, const struct job_view *v,
                            const struct job_view *first, const struct job_ids *sources,
                            json_t *change)
{
    auto_json json_t *copies = json_array();
    uint64_t batch_id = 0;
    for (size_t i = 0; i < sources->count; i++)
        json_add(copies, resume_change_for(v, &sources->items[i], change));
    if (remote_job_exports_copy(s) && sources->count > 1)
        return subcommand_usage_error(s, "only one job or array can be copied to another server, "
                                         "and the latest runs of these tasks belong to several");
    if (remote_job_exports_copy(s))
        return remote_job_export_copy(s, c, first->id, json_array_get(copies, 0));
    if (sources->count == 1 && !copies_batch(call, v))
        return submit_copy(s, c, call, first, json_array_get(copies, 0));
    for (size_t i = 0; i < sources->count; i++) {
        json_put_u64(json_array_get(copies, i), "id", sources->items[i].id);
        if (call->linked)
            name_old_snapshot(c, sources->items[i].id, json_array_get(copies, i));
    }
    if (!call->failed && copies_batch(call, v))
        note_omitted_runs(c, v, true);
    int status = batch_submit_copies(s, c, copies, call->quiet, &batch_id);
    if (status != STATUS_OK)
        return status;
    note_what_is_kept(c, call, first, sources, change);
    return call->wait ? wait_for_end(s, c, batch_id, true) : STATUS_OK;
}

/* Copies `v` as it was submitted, with its array. Of a batch, only dependents remain to be restored. */
static int copy_original(const struct session *s, struct client *c, const struct submit_call *call,
                         const struct job_view *v, json_t *change)
{
    if (remote_job_exports_copy(s))
        return remote_job_export_copy(s, c, v->id, change);
    if (!call->failed && !names_tasks(change))
        note_omitted_runs(c, v, false);
    return submit_copy(s, c, call, v, change);
}

/* The copy of a whole array is one new array, so it cannot have several sources. */
static bool copies_reruns(const struct submit_call *call, const struct job_view *v,
                          const struct job_ids *sources, const json_t *change)
{
    if (copies_batch(call, v))
        return sources->count;
    if (sources->count > 1)
        return call->failed || names_tasks(change);
    return sources->count && sources->items[0].id != (v->array_id ? v->array_id : v->id);
}

static int copy_job(const struct session *s, struct client *c, struct submit_call *call,
                    const struct job_view *v, json_t *change)
{
    AUTO(job_ids) struct job_ids sources = { .items = NULL };
    AUTO(job_view) struct job_view latest = { .id = 0 };
    struct err e = ERR_INIT;
    struct resume_selection wanted = {
        .batch = copies_batch(call, v),
        .failed = call->failed,
        .tasks = names_tasks(change) ? json_get_text(change, "array") : NULL,
    };
    if (resume_find_sources(c, v, &wanted, &sources, &e) < 0)
        return subcommand_fail(s, &e);
    bool of_reruns = copies_reruns(call, v, &sources, change);
    if (of_reruns && client_job(c, sources.items[0].id, &latest, &e) < 0)
        return subcommand_fail(s, &e);
    if (complete_change(s, c, call, of_reruns ? &latest : v, wanted.batch, change, &e) < 0)
        return subcommand_usage_error(s, "%s", e.text);
    if (v->id == call->again.items[0].id) /* Several IDs are compared with each other. */
        overwritten_variables_note(c, call->again.count > 1 ? &call->again : &sources, change);
    if (of_reruns && !call->failed && !wanted.batch && sources.count == 1)
        resume_note_latest_run(&latest);
    if (call->failed)
        json_put_bool(change, "failed", true);
    return of_reruns ? copy_latest_runs(s, c, call, v, &latest, &sources, change)
                     : copy_original(s, c, call, v, change);
}

static int submit_copies(const struct session *s, struct client *c, struct submit_call *call,
                         uint64_t id, json_t *change)
{
    AUTO(job_view) struct job_view v = { .id = 0 };
    struct err e = ERR_INIT;
    if (client_job(c, id, &v, &e) < 0)
        return subcommand_fail(s, &e);
    bool batch = copies_batch(call, &v);
    bool copies_sweep = batch || call->again.sweep;
    if (copies_sweep && remote_job_exports_copy(s))
        return subcommand_usage_error(
            s, "only one job or array can be copied to another server; leave out %s",
            call->again.sweep ? "--sweep" : "--failed");
    if (resumes_sweep(call))
        return resume_sweep(s, c, call, &v, change);
    bool is_later_task = v.array_id && v.array_id != v.id;
    if (call->failed && is_later_task) {
        (void)err_set(&e, -EINVAL,
                      "--failed needs the ID of the array, and #%" PRIu64 " is one of its tasks",
                      v.id);
        return subcommand_fail(s, &e);
    }
    return copy_job(s, c, call, &v, change);
}

/* A copy from another server is a new submission, so none of its values is marked as unused. */
static void warn_of_params(const struct job_spec *spec)
{
    char **warnings = NULL;
    param_warnings_find(spec, NULL, &warnings);
    for (size_t i = 0; warnings && warnings[i]; i++)
        subcommand_note("%s", warnings[i]);
    strv_free(warnings);
}

static int submit_copy_from_server(const struct session *s, const struct submit_call *call)
{
    AUTO(job_spec) struct job_spec spec = { .name = NULL };
    AUTO(client_submitted) struct client_submitted job = { .id = 0 };
    struct err e = ERR_INIT;
    int status = STATUS_OK;
    if (remote_job_read_copy(s, &spec, &e) < 0 || job_snapshot_adopt(&spec.command, &e) < 0)
        return subcommand_fail(s, &e);
    AUTO_PTR(client_close) struct client *c = subcommand_connect(s, &status);
    if (!c)
        return status;
    client_set_fail_fast(c, call->wait);
    correction_note_old_script(&spec.command, NULL);
    warn_of_params(&spec);
    status = submission_send(s, c, &spec, &job);
    if (status == STATUS_OK)
        status = print_submitted(s, c, call, &spec, &job);
    return status == STATUS_OK && call->wait ? wait_for_end(s, c, job.id, false) : status;
}

/* Each of these options refers to one job or sweep, or gives one result. */
static bool needs_single_id(const struct session *s, const struct submit_call *call)
{
    bool selects_tasks = call->failed || call->again.sweep;
    bool has_one_result = call->wait || s->json;
    return selects_tasks || has_one_result || call->submission.snapshot;
}

/* Returns why the command line is invalid, or NULL. `array` is the value of --array, or NULL. */
static const char *again_usage_error(const struct session *s, const struct submit_call *call,
                                     const char *array)
{
    bool array_has_tasks = array && array[0] != '%';
    bool id_has_tasks = false;
    for (size_t i = 0; i < call->again.count; i++)
        id_has_tasks |= call->again.items[i].indices != NULL;
    bool has_tasks = id_has_tasks || array_has_tasks;
    bool has_stray_word = call->submission.command && !call->submission.quoted;
    if (has_stray_word)
        return "each --again takes one job ID; write -- before a new command";
    if (call->again.count > 1 && needs_single_id(s, call))
        return "give only one job ID to rerun a sweep or its failed tasks, and with --wait, "
               "--json or --freeze";
    if (change_is_relative(&call->submission.options))
        return "--time: with --again, give an absolute limit, such as 4h";
    if (array_has_tasks && id_has_tasks)
        return "name the tasks either in --again or with --array, not both";
    if (call->failed && has_tasks)
        return "--failed selects the tasks; do not name any";
    return NULL;
}

static int submit_again(const struct session *s, struct submit_call *call)
{
    auto_json json_t *common = NULL;
    struct err e = ERR_INIT;
    int status = STATUS_OK;
    if (call->again.sweep) /* any task stands for its sweep */
        free(take_ptr(call->again.items[0].indices));
    const char *array = take_ptr(call->submission.options.values[OPT_ARRAY].value);
    const char *mistake = again_usage_error(s, call, array);
    if (mistake)
        return subcommand_usage_error(s, "%s", mistake);
    if (gpu_fraction_expand(s, &call->submission.options, &e) < 0 ||
        change_from_options(&call->submission.options, 0, &common, &e) < 0)
        return subcommand_usage_error(s, "%s", e.text);
    AUTO_PTR(client_close) struct client *c = subcommand_connect(s, &status);
    if (!c)
        return status;
    client_set_fail_fast(c, call->wait);
    size_t count = call->again.count; /* Waiting for a sweep replaces its ID by its tasks. */
    for (size_t i = 0; status == STATUS_OK && i < count; i++) {
        const struct job_id_arg *id = &call->again.items[i];
        auto_json json_t *change = json_deep_copy(common);
        auto_free char *tasks =
            text_fmt("%s%s", id->indices ? id->indices : "", array ? array : "");
        if (id->indices || array)
            json_put_text(change, "array", tasks);
        status = submit_copies(s, c, call, id->id, change);
    }
    return status;
}

static int submit_command(const struct session *s, struct submit_call *call)
{
    AUTO(job_spec) struct job_spec spec = { .name = NULL };
    AUTO(client_submitted) struct client_submitted job = { .id = 0 };
    struct err e = ERR_INIT;
    int status = submission_spec(s, &call->submission, true, &spec);
    if (status != STATUS_OK)
        return status;
    AUTO_PTR(client_close) struct client *c = subcommand_connect(s, &status);
    if (!c)
        return status;
    if (submission_add_snapshot(s, &call->submission, &spec, &e) < 0)
        return subcommand_usage_error(s, "%s", e.text);
    client_set_fail_fast(c, call->wait);
    status = submission_send(s, c, &spec, &job);
    if (status == STATUS_OK)
        status = print_submitted(s, c, call, &spec, &job);
    if (status != STATUS_OK)
        return status;
    if (!call->quiet && !submission_slurm_reads_request(s, &spec))
        submission_warn_no_gpu(&spec, job.id);
    return call->wait ? wait_for_end(s, c, job.id, false) : STATUS_OK;
}

int subcommand_submit(struct session *s, int argc, char **argv)
{
    struct submit_call call = { .quiet = false };
    int status = STATUS_OK;
    auto_free struct argp_option *options = job_options_argp(JOB_OPTIONS_SUBMIT, own_options);
    struct subcommand_syntax words = {
        .options = options,
        .parser = parse,
        .args = "SCRIPT [ARGUMENT...]\n-- COMMAND [ARGUMENT...]\n--batch FILE\n--again ID",
        .doc = doc,
        .flags = ARGP_IN_ORDER
    };
    subcommand_parse(s, &words, argc, argv, &call);
    if (call.when && (call.wait || call.batch || call.again.count))
        return subcommand_usage_error(s,
                                      "--when cannot be combined with --wait, --batch or --again");
    if (call.failed && !call.again.count)
        return subcommand_usage_error(
            s, "--failed needs an array or a batch file: divvy submit --again 41 --failed");
    if (call.again.sweep && !call.again.count)
        return subcommand_usage_error(
            s, "--sweep needs --again; to submit a new sweep, use --param or --batch");
    if (call.again.count && s->cluster)
        return subcommand_usage_error(s, "--again has no equivalent on a Slurm cluster");
    if (call.linked && call.snapshot.project.freezes)
        return subcommand_usage_error(s, "--freeze replaces --snapshot; give only one of them");
    if (call.when)
        return submit_when(s, &call.submission);
    s->own_failure = call.wait ? STATUS_DIVVY_FAILED : 0;
    if (call.batch) {
        status = submit_batch(s, &call);
    } else if (call.again.count) {
        status =
            remote_job_has_copy(s) ? submit_copy_from_server(s, &call) : submit_again(s, &call);
        job_options_done(&call.submission.options);
        job_ids_done(&call.again);
    } else {
        status = submit_command(s, &call);
    }
    job_snapshot_done(&call.snapshot);
    return status;
}
