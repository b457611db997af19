/* `divvy change`: converts job options to a change request. */
#include "client/submit/change_options.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "base/location/id_prefix.h"
#include "base/macros.h"
#include "client/command/job_selection.h"
#include "client/command/sweep_targets.h"
#include "client/rpc/single_request.h"
#include "client/submit/correction.h"
#include "client/submit/gpu_fraction.h"
#include "client/submit/job_spec.h"
#include "client/submit/overwritten_variables.h"
#include "client/command/subcommand.h"
#include "client/submit/change_params.h"
#include "core/job/job_array.h"
#include "core/job/job_json.h"
#include "core/job/state_words.h"
#include "core/proto/job_change.h"
#include "slurm/client/update_command.h"

static bool is_relative(const char *value)
{
    return value && (value[0] == '+' || value[0] == '-');
}

bool change_is_relative(const struct job_options *o)
{
    return is_relative(o->values[OPT_TIME].value);
}

/* True for `--time +1h`. */
static bool adds_time(const struct job_options *o, int64_t *ret_us)
{
    const char *value = o->values[OPT_TIME].value;
    if (!value || value[0] != '+')
        return false;
    return text_parse_duration(value + 1, "--time", ret_us, NULL) >= 0;
}

bool change_adds_needless_time(const struct job_options *o, const struct job_view *v)
{
    int64_t by_us;
    if (!v->soft_time || !v->nominal_us || job_state_ended(v->state))
        return false;
    if (!adds_time(o, &by_us))
        return false;
    int64_t ran_us = job_view_limit_used_us(v, clock_now().wall_us);
    return !v->limit_us || MAX_OF(ran_us, v->nominal_us) + by_us <= v->limit_us;
}

/* "+1h", "-30m" */
static int change_limit(const char *value, int64_t limit_us, int64_t *ret_us, struct err *e)
{
    int64_t by_us = 0;
    int r = text_parse_duration(value + 1, "--time", &by_us, e);
    if (r < 0)
        return r;
    if (!limit_us)
        return err_set(e, -EINVAL, "the job has no time limit to adjust by %.32s", value);
    if (value[0] == '-' && by_us >= limit_us)
        return err_set(e, -EINVAL, "--time %.32s would leave no time", value);
    *ret_us = limit_us + (value[0] == '-' ? -by_us : by_us);
    return 0;
}

/* "%4" */
static int change_array(const char *value, json_t *change, struct err *e)
{
    uint64_t most = 0;
    if (value[0] != '%')
        return err_set(e, -EINVAL,
                       "--array: the tasks cannot be changed, only how many run at a time: --array "
                       "%%4, or %%0 for all");
    json_put_text(change, "array", value);
    return text_parse_u64(value + 1, 0, JOB_ARRAY_TASKS_MAX, "--array", &most, e);
}

/* Parses the options by building a job with a dummy command. */
static int read_options(const struct job_options *o, json_t **ret, struct err *e)
{
    AUTO(job_spec) struct job_spec spec = {};
    auto_free char *left_out = NULL;
    char *nothing[] = { NULL };
    char *command[] = { (char *)"true", NULL };
    struct submit_context where = {
        .cwd = "/", .environ_ = nothing, .command = command, .now_wall_us = clock_now().wall_us
    };
    int r = job_options_to_spec(o, &where, &spec, &left_out, e);
    if (r == 0)
        *ret = job_spec_to_json(&spec, false);
    return r;
}

/* Options that qualify a request need one to be valid. The job's own request is unchanged. */
static void add_placeholder_request(struct job_options *o)
{
    if (job_options_request_gpu(o))
        return;
    if (o->values[OPT_GPU_MEM_MAX].value)
        o->values[OPT_GPU_MEM].value = o->values[OPT_GPU_MEM_MAX].value;
    else if (o->values[OPT_MPS].value || o->values[OPT_DEDICATED].value)
        o->values[OPT_GPU_MEM].value = "1G";
    else if (o->values[OPT_GPU].value)
        o->values[OPT_GPUS].value = "1";
}

static void copy_key(json_t *change, const json_t *spec, const char *key)
{
    json_t *value = json_object_get(spec, key);
    json_put(change, key, value ? json_incref(value) : json_null());
}

/* Copies a field, and the keys that belong to it. Those that `spec` lacks become null. */
static void copy_field(json_t *change, const json_t *spec, const char *field)
{
    copy_key(change, spec, field);
    if (text_same(field, "request"))
        copy_key(change, spec, "together");
    if (text_same(field, "request") && json_object_get(spec, "gpu_mem_min_bytes"))
        copy_key(change, spec, "gpu_mem_min_bytes");
    if (text_same(field, "request") && json_object_get(spec, "no_mig"))
        copy_key(change, spec, "no_mig");
    if (text_same(field, "request") && json_object_get(spec, "gpu_mem_auto"))
        copy_key(change, spec, "gpu_mem_auto");
    if (text_same(field, "signal")) {
        copy_key(change, spec, "signal_before_us");
        copy_key(change, spec, "signal_to");
    }
}

static bool is_cleared(const struct job_option_given *given)
{
    const char *value = given->source->value;
    return given->clearable && (strcasecmp(value, "none") == 0 || !value[0]);
}

static int change_from_fields(const struct job_options *o, int64_t limit_us, json_t **ret,
                              struct err *e)
{
    struct job_options remaining = *o; /* shallow copy; must not be freed */
    struct job_option_given given;
    int64_t new_limit_us = 0;
    auto_json json_t *change = json_object();
    bool new_request = false;
    int r = 0;
    for (size_t i = 0; r == 0 && job_options_next(o, &i, &given);) {
        const struct job_option_value *v = given.source;
        bool array = v == &o->values[OPT_ARRAY];
        bool relative = v == &o->values[OPT_TIME] && is_relative(v->value);
        if (v == &o->values[OPT_PARAM])
            return err_set(e, -EINVAL,
                           "--param: a copy keeps its values; add values to the sweep itself, as "
                           "in divvy change 41 --param seed=1..5");
        if (!job_change_allows(given.field))
            return err_set(e, -EINVAL, "--%s cannot be changed; submit a new job instead",
                           given.name);
        if (array)
            r = change_array(v->value, change, e);
        if (relative)
            r = change_limit(v->value, limit_us, &new_limit_us, e);
        if (array || relative || is_cleared(&given))
            remaining.values[v - o->values].value = NULL;
        new_request |= text_same(given.field, "request");
    }
    if (!new_request) /* or the placeholder would become the job's request */
        add_placeholder_request(&remaining);
    auto_json json_t *spec = NULL;
    if (r == 0)
        r = read_options(&remaining, &spec, e);
    for (size_t i = 0; r == 0 && job_options_next(o, &i, &given);)
        if (given.source != &o->values[OPT_ARRAY])
            copy_field(change, is_cleared(&given) ? NULL : spec, given.field);
    if (r == 0 && new_limit_us)
        json_put(change, "limit_us", json_integer(new_limit_us));
    if (r == 0)
        *ret = take_ptr(change);
    return r;
}

int change_from_options(const struct job_options *o, int64_t limit_us, json_t **ret, struct err *e)
{
    struct job_options fields = *o; /* shallow copy; must not be freed */
    const char *environment = take_ptr(fields.values[OPT_ENV].value);
    auto_json json_t *change = NULL;
    int r = change_from_fields(&fields, limit_us, &change, e);
    if (r == 0 && environment)
        r = correction_put_environment(environment, change, e);
    if (r == 0)
        *ret = take_ptr(change);
    return r;
}

int change_put_first(struct client *c, const struct job_id_arg *id, struct err *e)
{
    auto_free char *note = NULL; /* it would only repeat the warnings of the submission */
    auto_json json_t *change = json_object();
    json_put_bool(change, "next", true);
    if (id->by_index)
        json_put_bool(change, "task_only", true);
    return client_change(c, id->id, change, &note, e);
}

/* ---- the subcommand ---- */

#define BATCH_TIMEOUT_MS (10 * CLIENT_TIMEOUT_S * 1000) /* divvyd checks each line again */

struct change_call {
    struct job_selection chosen;
    struct job_ids typed; /* as named, whereas `chosen` gets the job ID of each task */
    struct job_options options;
    char **command; /* NULL: unchanged */
    bool has_options, next;
    struct job_ids changed;
};

static const char doc[] =
    "Changes waiting jobs as if they had been submitted with these options; they keep their "
    "position in the queue.\vFor a running job, you can change --time; a longer limit must be "
    "within your limits and delay no reserved start. You can also resize its GPU share with "
    "--gpu-mem and "
    "--gpu-mem-max. --time +1h and -30m are relative to the current limit. The "
    "value none removes a limit, a dependency or a similar setting. The ID of an array means all "
    "its waiting tasks.\n\n"
    "  divvy change 41 --time 4h --slice 2g.20gb\n"
    "  divvy change 41 --time +2h\n"
    "  divvy change 41 --env all -- python3 train.py\n"
    "  divvy change 41 --param seed=1..5\n"
    "  divvy change 41 --next\n"
    "  divvy change 41 42 --dependency none";

void change_reject_name_as_filter(const struct job_options *o, bool has_filter)
{
    if (has_filter && o->values[OPT_NAME].value)
        subcommand_reject_args("here --name sets a new name and selects no job; give the job IDs "
                               "instead of --mine, --user or --state");
}

bool change_begins_command(const struct argp_state *state, const char *word)
{
    bool is_id = !word[strspn(word, "#0123456789_[],-:%")];
    return state->quoted && state->next > state->quoted && !is_id;
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct change_call *c = state->input;
    if (job_option_set(&c->options, key, arg)) {
        c->has_options = true;
        return 0;
    }
    if (key == ARGP_KEY_ARG && change_begins_command(state, arg)) {
        c->command = state->argv + state->next - 1;
        c->has_options = true;
        state->next = state->argc;
        return 0;
    }
    if (key != ARGP_KEY_ARG)
        return ARGP_ERR_UNKNOWN;
    job_selection_add_arg(&c->chosen, arg);
    return 0;
}

static void parse_options(struct session *s, int argc, char **argv, struct change_call *c)
{
    const struct option_row rows[] = {
        { "next", 0, NULL,
          "put the job first among your jobs; an operator puts it first of all. It does not delay "
          "another user's reserved start; --nice 0 undoes it",
          OPTION_FLAG(&c->next), .group = 2 },
        JOB_SELECTION_BESIDE_JOB_OPTIONS(&c->chosen),
        { 0 },
    };
    auto_free struct argp_option *options = job_options_argp(JOB_OPTIONS_CHANGE, NULL);
    struct option_syntax syntax = { rows,
                                    .options = options,
                                    .parser = parse,
                                    .args = "ID... [-- COMMAND [ARGUMENT...]]",
                                    .doc = doc,
                                    .flags = ARGP_IN_ORDER,
                                    .input = c };
    option_rows_parse(s, &syntax, argc, argv);
    if (job_selection_is_empty(&c->chosen))
        subcommand_reject_args("which job? divvy change 41 --time 4h");
    job_selection_check(&c->chosen, s, true);
    change_reject_name_as_filter(&c->options, job_selection_has_filter(&c->chosen));
    if (!c->has_options && !c->next)
        subcommand_reject_args(
            "nothing to change; give an option such as --time 4h (see 'divvy change --help')");
}

static int check_for_slurm(const struct job_options *o, struct err *e)
{
    struct job_option_given given;
    int r = 0;
    for (size_t i = 0; r == 0 && job_options_next(o, &i, &given);)
        r = slurm_update_check_option(given.name, is_cleared(&given), e);
    return r;
}

/* Returns an exit status. */
static int add_correction(const struct session *s, struct client *c, const struct change_call *call,
                          uint64_t id, json_t *change)
{
    AUTO(job_view) struct job_view v = {};
    struct err e = ERR_INIT;
    if (!call->command && !call->options.values[OPT_ENV].value)
        return STATUS_OK;
    if (s->cluster)
        return subcommand_usage_error(
            s, "a Slurm cluster cannot change the command or environment of a job");
    if (client_job(c, id, &v, &e) < 0)
        return subcommand_fail(s, &e);
    if (correction_put_command(s, c, &v, call->command, change, &e) < 0)
        return subcommand_usage_error(s, "%s", e.text);
    if (id == call->chosen.jobs.items[0].id) /* before the first job is changed */
        overwritten_variables_note(c, &call->chosen.jobs, change);
    return STATUS_OK;
}

static bool names_batch_file(struct client *c, const struct job_ids *jobs)
{
    for (size_t i = 0; i < jobs->count; i++) {
        AUTO(job_view) struct job_view v = {};
        AUTO(sweep) struct sweep sweep = {};
        if (client_job(c, jobs->items[i].id, &v, NULL) == 0)
            (void)sweep_read_original(c, &v, SWEEP_OF_BATCH, &sweep,
                                      NULL); /* The caller repeats it. */
        if (sweep.of_batch)
            return true;
    }
    return false;
}

static bool is_waiting(const struct job_view *v)
{
    return v->state == JOB_PENDING && job_awaits_first_run(&v->facts);
}

static bool is_waiting_or_running(const struct job_view *v)
{
    return !job_is_between_runs(&v->facts);
}

static bool applies_to_running(const struct change_call *call)
{
    const struct job_option_value *values = call->options.values;
    struct job_option_given given;
    for (size_t i = 0; job_options_next(&call->options, &i, &given);)
        if (given.source != &values[OPT_TIME] && given.source != &values[OPT_GPU_MEM] &&
            given.source != &values[OPT_GPU_MEM_MAX])
            return false;
    return !call->command && !call->next;
}

/* True if the request depends on the job, so that the lines of a batch file cannot share one. */
static bool differs_by_job(const struct change_call *call)
{
    const char *gpus = call->options.values[OPT_GPUS].value;
    if (call->command || call->next || call->options.values[OPT_ENV].value)
        return true;
    return change_is_relative(&call->options) || (gpus && !text_is_digits(gpus));
}

/* The waiting tasks of an array are changed together, under its ID. */
static void name_pending_arrays(struct job_ids *l)
{
    AUTO(job_ids) struct job_ids found = job_ids_take_items(l);
    uint64_t previous = 0;
    for (size_t i = 0; i < found.count; i++) {
        const struct job_id_arg *item = &found.items[i];
        if (!item->is_pending || !item->indices)
            job_ids_add_copy(l, item);
        else if (item->id != previous)
            previous = job_ids_add(l, item->id)->id;
    }
}

/* Returns an exit status. After a refusal, no job is left to change. */
static int refuse_waiting_task(const struct session *s, struct client *c, struct job_ids *jobs)
{
    for (size_t i = 0; i < jobs->count; i++) {
        AUTO(job_view) struct job_view v = {};
        const struct job_id_arg *id = &jobs->items[i];
        if (!id->by_index || client_job(c, id->id, &v, NULL) < 0 || !is_waiting(&v))
            continue; /* change_one reports a failure */
        job_ids_done(jobs);
        return subcommand_usage_error(
            s,
            "the tasks of an array are changed together: divvy change %s%" PRIu64
            " changes all that wait",
            id_prefix(""), v.array_id);
    }
    return STATUS_OK;
}

/* Returns an exit status. */
static int find_jobs(const struct session *s, struct client *c, struct change_call *call)
{
    struct job_ids *jobs = &call->chosen.jobs;
    bool takes_running = applies_to_running(call);
    const struct job_scope scope = { takes_running ? is_waiting_or_running : is_waiting };
    jobs->takes_batches = !differs_by_job(call) && (jobs->sweep || !takes_running);
    int status = job_selection_find(s, c, &scope, &call->chosen);
    if (status != STATUS_OK)
        return status;
    if (!jobs->count)
        subcommand_note("no job matches, so none was changed");
    name_pending_arrays(jobs);
    for (size_t i = 0; i < jobs->count; i++)
        job_ids_add_copy(&call->typed, &jobs->items[i]);
    if (!jobs->sweep) {
        status = job_ids_resolve(s, c, false, jobs);
        int refusal = call->has_options ? refuse_waiting_task(s, c, jobs) : STATUS_OK;
        return status == STATUS_OK ? refusal : status;
    }
    if (call->command && names_batch_file(c, jobs)) {
        job_ids_done(jobs);
        return subcommand_usage_error(s, CORRECTION_NOT_FOR_BATCH);
    }
    return job_ids_expand_sweeps(s, c, SWEEP_PENDING, jobs);
}

/* Returns an exit status. */
static int change_batch(const struct session *s, struct client *c, struct change_call *call,
                        uint64_t id, json_t *change)
{
    struct err e = ERR_INIT;
    auto_free char *path = text_fmt("/v1/jobs/%" PRIu64, id);
    auto_json json_t *answer = NULL;
    json_put_bool(change, "batch", true);
    if (client_request(c, "PATCH", path, change, BATCH_TIMEOUT_MS, &answer, &e) < 0)
        return subcommand_fail(s, &e);
    const json_t *jobs = json_object_get(answer, "jobs");
    for (size_t i = 0; i < json_array_size(jobs); i++)
        job_ids_add(&call->changed, (uint64_t)json_integer_value(json_array_get(jobs, i)));
    if (json_get_text(answer, "note"))
        subcommand_note("%s", json_get_text(answer, "note"));
    if (job_ids_read_refusal(json_object_get(answer, "refused"), &e) < 0)
        return subcommand_fail(s, &e);
    return STATUS_OK;
}

static int change_one(const struct session *s, struct client *c, struct change_call *call,
                      const struct job_id_arg *id)
{
    struct job_view v = {};
    struct err e = ERR_INIT;
    auto_free char *note = NULL;
    auto_json json_t *change = NULL;
    int r = 0;
    if (change_is_relative(&call->options) || id->by_index || call->options.values[OPT_GPUS].value)
        r = client_job(c, id->id, &v, &e);
    int64_t limit_us = v.limit_us;
    bool needless = change_adds_needless_time(&call->options, &v);
    struct job_label label = job_label(&v.facts);
    struct request old = v.request;
    job_view_done(&v);
    if (r < 0)
        return subcommand_fail(s, &e);
    struct job_options options = call->options; /* borrows */
    if (needless)
        options.values[OPT_TIME].value = NULL;
    struct job_option_value *type = &options.values[OPT_GPU];
    if (!type->value || strcasecmp(type->value, "none") == 0)
        type->value = type->value ? NULL : old.gpu; /* a fraction is of the type after the change */
    r = gpu_fraction_expand(s, &options, &e);
    *type = call->options.values[OPT_GPU];
    if (r < 0 || change_from_options(&options, limit_us, &change, &e) < 0 ||
        (s->cluster && check_for_slurm(&call->options, &e) < 0))
        return subcommand_usage_error(s, "%s", e.text);
    int status = add_correction(s, c, call, id->id, change);
    if (status != STATUS_OK)
        return status;
    if (json_is_true(json_object_get(change, "resumable")))
        subcommand_note("unless the job was submitted with --freeze, later edits reach a restart");
    if (needless)
        subcommand_note("job %s has no --time, so it already has that much time", label.text);
    if (needless && !json_object_size(change))
        return STATUS_OK;
    if (id->batch_id)
        return change_batch(s, c, call, id->id, change);
    if (id->by_index) /* the ID of the first task is also that of the array */
        json_put_bool(change, "task_only", true);
    if (client_change(c, id->id, change, &note, &e) < 0)
        return subcommand_fail(s, &e);
    if (note)
        subcommand_note("%s", note);
    return STATUS_OK;
}

/* Begins with the last job, so that they start in the given order. */
static void put_first(const struct session *s, struct client *c, const struct job_ids *jobs,
                      int *statuses)
{
    for (size_t i = jobs->count; i-- > 0;) {
        struct err e = ERR_INIT;
        if (statuses[i] == STATUS_OK && change_put_first(c, &jobs->items[i], &e) < 0)
            statuses[i] = subcommand_fail(s, &e);
    }
}

/* divvyd puts a job first of all if an operator asks. Slurm never passes other users' jobs. */
static const char *passed_jobs(const struct session *s, struct client *c)
{
    auto_json json_t *me = NULL;
    bool is_operator = !s->cluster && client_get(c, "/v1/me", &me, NULL) == 0 &&
                       json_is_true(json_object_get(me, "operator"));
    return is_operator ? " ahead of all waiting jobs, within quotas and reservations"
                       : " ahead of your other waiting jobs";
}

static void report(const struct session *s, struct client *c, const struct change_call *call,
                   int status)
{
    bool has_filter = job_selection_has_filter(&call->chosen);
    auto_json json_t *answer = json_object();
    json_t *jobs = json_array();
    json_put(answer, "jobs", jobs);
    for (size_t i = 0; i < call->changed.count; i++) {
        uint64_t id =
            call->changed.items[i].id; /* the low half of a Slurm task's key is its array */
        json_add(jobs, json_integer((json_int_t)(s->cluster ? (uint32_t)id : id)));
    }
    bool names_each = !call->chosen.jobs.sweep && !has_filter;
    for (size_t i = 0; i < call->typed.count; i++)
        names_each = names_each && !call->typed.items[i].batch_id;
    if (!has_filter)
        sweep_note_omitted_reruns(c, &call->chosen.jobs);
    const struct job_ids *done = names_each && status == STATUS_OK ? &call->typed : &call->changed;
    if (status == STATUS_OK || done->count)
        job_ids_confirm(s, call->next ? "moved" : "changed", done,
                        call->next ? passed_jobs(s, c) : "");
    if (s->json)
        (void)subcommand_print_json(answer); /* the exit status reports the jobs' failures */
}

static bool has_only_params(const struct change_call *call)
{
    struct job_option_given given;
    for (size_t i = 0; job_options_next(&call->options, &i, &given);)
        if (given.source != &call->options.values[OPT_PARAM])
            return false;
    return !call->command && !call->next;
}

/* Returns an exit status. */
static int change_lists(const struct session *s, const struct change_call *call)
{
    const struct job_ids *jobs = &call->chosen.jobs;
    bool has_one_id = jobs->count == 1 && !job_selection_has_filter(&call->chosen);
    if (!has_one_id || jobs->items[0].indices || jobs->items[0].last)
        return subcommand_usage_error(
            s, "--param needs the ID of one sweep, as in divvy change 41 --param seed=1..5");
    if (!has_only_params(call))
        return subcommand_usage_error(
            s, "--param cannot be combined with other changes; make them in a second command");
    return change_params(s, jobs->items[0].id, call->options.values[OPT_PARAM].value);
}

/* Returns an exit status. */
static int change_jobs(const struct session *s, struct change_call *call)
{
    int status = STATUS_OK;
    AUTO_PTR(client_close) struct client *c = subcommand_connect(s, &status);
    if (c)
        status = find_jobs(s, c, call);
    auto_free int *statuses = mem_new((call->chosen.jobs.count + 1) * sizeof *statuses);
    for (size_t i = 0; c && call->has_options && i < call->chosen.jobs.count; i++)
        statuses[i] = change_one(s, c, call, &call->chosen.jobs.items[i]);
    if (c && call->next)
        put_first(s, c, &call->chosen.jobs, statuses);
    for (size_t i = 0; i < call->chosen.jobs.count; i++) {
        if (statuses[i] == STATUS_OK && !call->chosen.jobs.items[i].batch_id)
            job_ids_add_copy(&call->changed, &call->chosen.jobs.items[i]);
        status = status == STATUS_OK ? statuses[i] : status;
    }
    if (c)
        report(s, c, call, status);
    return status;
}

int subcommand_change(struct session *s, int argc, char **argv)
{
    struct change_call call = { .options = {} };
    parse_options(s, argc, argv, &call);
    int status =
        call.options.values[OPT_PARAM].value ? change_lists(s, &call) : change_jobs(s, &call);
    job_options_done(&call.options);
    job_selection_done(&call.chosen);
    job_ids_done(&call.changed);
    job_ids_done(&call.typed);
    return status;
}
