#include "cmd/divvy/jobs/submit_call.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/location/id_prefix.h"
#include "client/rpc/single_request.h"
#include "client/submit/remote_job.h"
#include "cmd/divvy/jobs/retry_lock.h"
#include "cmd/divvy/jobs/wait.h"
#include "client/command/sweep_targets.h"
#include "core/job/default_output.h"
#include "core/job/job_array.h"
#include "core/job/job_params.h"
#include "slurm/client/submit_command.h"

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
    struct job_view v = {};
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
    AUTO(job_array) struct job_array a = {};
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

bool submit_is_redirected(const struct session *s)
{
    struct stat st;
    if (s->remote_job)
        return s->remote_job->is_redirected;
    return isatty(STDERR_FILENO) && fstat(STDOUT_FILENO, &st) == 0 && S_ISREG(st.st_mode);
}

static bool has_reader(const struct session *s, bool quiet)
{
    return !quiet && (s->screen.tty || submit_is_redirected(s));
}

int submit_print_answer(const struct session *s, bool quiet, const struct text *ids,
                        const char *line)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (!has_reader(s, quiet))
        return subcommand_print(ids);
    if (!s->screen.tty) {
        subcommand_note("%s", line);
        return subcommand_print(ids);
    }
    text_addf(&t, "%s\n", line);
    return subcommand_print(&t);
}

static int print_one(const struct session *s, const struct submit_call *call,
                     const struct client_submitted *job, const char *line)
{
    AUTO(text) struct text id = TEXT_INIT;
    if (s->json) {
        auto_json json_t *j = submitted_to_json(job);
        return subcommand_print_json(j);
    }
    text_addf(&id, "%s%" PRIu64 "\n", id_prefix(""), job->id);
    return submit_print_answer(s, call->quiet, &id, line);
}

static void describe_job(struct text *t, struct client *client, const struct job_spec *spec,
                         const struct client_submitted *job)
{
    text_addf(t, "%s%" PRIu64 " %s asks for ", id_prefix("#"), job->id, spec->name);
    request_add_text(t, &spec->request);
    if (slurm_command_nodes(spec) > 1)
        text_addf(t, " on each of %u nodes", slurm_command_nodes(spec));
    if (!spec->array) /* they are those of its first task only */
        add_gpus(t, job->gpus);
    text_addf(t, "%s%s; output in ", spec->array ? ", array " : "", spec->array ? spec->array : "");
    add_output(t, client, spec, job->id);
}

int submit_print_job(const struct session *s, struct client *client, const struct submit_call *c,
                     const struct job_spec *spec, const struct client_submitted *job)
{
    AUTO(text) struct text line = TEXT_INIT;
    if (!s->json && has_reader(s, c->quiet)) /* it may ask divvyd */
        describe_job(&line, client, spec, job);
    return print_one(s, c, job, line.buf);
}

int submit_print_copy(const struct session *s, const struct submit_call *call, const char *action,
                      const struct client_submitted *job)
{
    auto_free char *line = text_fmt("%s %s%" PRIu64, action, id_prefix("#"), job->id);
    return print_one(s, call, job, line);
}

static int wait_for_one(const struct session *s, struct client *c, uint64_t id)
{
    struct job_view v = {};
    struct err e = ERR_INIT;
    if (client_wait(c, id, CLIENT_UNTIL_ENDED, -1, &v, &e) < 0)
        return subcommand_fail(s, &e);
    if (v.array_id || v.batch_id)
        submission_report_failure(&v);
    else
        submission_report_end(&v);
    int status = v.state == JOB_CANCELLED ? 130 : job_exit_status(&v.exit);
    job_view_done(&v);
    return status;
}

/* Lists the tasks of the batch itself, even if they are reruns. Returns an exit status. */
static int find_batch(const struct session *s, struct client *c, uint64_t id, struct job_ids *ret)
{
    AUTO(job_view) struct job_view v = {};
    AUTO(sweep) struct sweep batch = {};
    struct err e = ERR_INIT;
    if (client_job_with_retry(c, id, &v, &e) < 0 ||
        sweep_read(c, &v, SWEEP_OF_BATCH, &batch, &e) < 0)
        return subcommand_fail(s, &e);
    sweep_add_targets(&batch, SWEEP_ALL, ret);
    return STATUS_OK;
}

int submit_wait_for_end(const struct session *s, struct client *c, uint64_t id, bool batch)
{
    AUTO(job_ids) struct job_ids jobs = {};
    retry_lock_release();
    if (!batch)
        job_ids_add(&jobs, id);
    int status = batch ? find_batch(s, c, id, &jobs) : job_ids_resolve(s, c, true, &jobs);
    int waited =
        jobs.count == 1 ? wait_for_one(s, c, jobs.items[0].id) : wait_for_jobs(s, c, &jobs);
    return status == STATUS_OK ? waited : status;
}
