#include "cmd/divvy/jobs/job_verbs.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <signal.h>

#include "base/macros.h"
#include "client/command/cluster.h"
#include "client/command/job_selection.h"
#include "client/command/own_jobs.h"
#include "client/command/sweep_targets.h"
#include "cmd/divvy/jobs/pause_progress.h"

struct job_verb {
    const char *name, *doc;
    const char *on_cluster; /* the request for Slurm's waiting jobs, if that is another; or NULL */
    bool (*suits)(const struct job_view *v); /* for a range or a filter */
    const char *kind;                        /* of those jobs, for messages */
    const char *past;                        /* for the confirmation; NULL with takes_signal */
    bool takes_signal, takes_after_restore, defaults_to_mine;
};

/* ---- the table ---- */

static bool is_running(const struct job_view *v)
{
    return v->state == JOB_RUNNING;
}

/* SIGCONT also ends a pause between two runs. divvyd skips such a job for other signals. */
static bool may_take_signal(const struct job_view *v)
{
    return is_running(v) || v->paused;
}

static bool is_waiting(const struct job_view *v)
{
    return job_awaits_first_run(&v->facts);
}

/* Only divvyd knows whether a pending job could not start. */
static bool may_be_released(const struct job_view *v)
{
    return v->hold || v->state == JOB_PENDING;
}

/* The command must not suspend itself halfway. */
static bool may_be_paused(const struct job_view *v)
{
    return v->id != own_jobs_enclosing_id();
}

static bool is_held_or_paused(const struct job_view *v)
{
    return v->hold || v->paused;
}

static bool is_held_by_restore(const struct job_view *v)
{
    return v->hold == JOB_HOLD_RESTORE;
}

static const struct job_verb verbs[] = {
#define JOB_VERB(word, summary, ...) { .name = word, __VA_ARGS__ },
#include "client/command/job_verbs.def"
#undef JOB_VERB
};

static const struct job_verb *find_verb(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(verbs); i++)
        if (text_same(verbs[i].name, name))
            return &verbs[i];
    return NULL;
}

bool job_verb_exists(const char *name)
{
    return find_verb(name) != NULL;
}

/* ---- the command line ---- */

struct verb_call {
    const struct job_verb *verb;
    const struct session *session;
    struct client *client;
    struct job_selection chosen;
    struct job_signal signal;
    const char *signal_name; /* as typed */
    struct job_ids done;
    json_t *done_names; /* the set of the items in `done` */
    json_t *errors;     /* the set of the messages that were printed */
    int status;         /* of the first failure */
};

static void verb_call_done(struct verb_call *call)
{
    client_close(call->client);
    job_selection_done(&call->chosen);
    job_ids_done(&call->done);
    json_decref(call->done_names);
    json_decref(call->errors);
}

static void read_signal(struct verb_call *call, const struct option_args *args)
{
    struct err e = ERR_INIT;
    if (args->count && job_signal_parse(args->values[0], &call->signal, &e) < 0)
        subcommand_reject_args("%s", e.text);
    if (args->count < (job_selection_has_filter(&call->chosen) ? 1U : 2U))
        subcommand_reject_args("which signal, and which job? divvy signal USR1 41");
    call->signal_name = args->values[0];
}

static void parse_options(struct session *s, int argc, char **argv, struct verb_call *call)
{
    const struct job_verb *verb = call->verb;
    struct job_selection *chosen = &call->chosen;
    const struct option_row rows[] = {
        { "after-restore", 0, NULL,
          "release the jobs that restoring a backup has held: yours or, for an operator, "
          "everyone's",
          OPTION_FLAG(&chosen->of_all_users) },
        JOB_SELECTION_OPTIONS(chosen, 'n'),
        { 0 },
    };
    struct option_syntax syntax = { verb->takes_after_restore ? rows : rows + 1,
                                    .max_args = OPTION_ANY_ARGS,
                                    .args = verb->defaults_to_mine ? "[ID...]" : "ID...",
                                    .doc = verb->doc };
    if (verb->takes_signal)
        syntax.args = "SIGNAL ID...";
    struct option_args args = option_rows_parse(s, &syntax, argc, argv);
    if (verb->takes_signal)
        read_signal(call, &args);
    job_selection_add_args(chosen, args.values + verb->takes_signal);
    if (verb->defaults_to_mine && job_selection_is_empty(chosen) && !chosen->jobs.sweep)
        chosen->filter.mine = true;
    job_selection_check(chosen, s, true);
}

/* ---- requests ---- */

static void fail(struct verb_call *call, const struct err *e)
{
    if (json_object_get(call->errors, e->text))
        return;
    json_put_bool(call->errors, e->text, true);
    int status = subcommand_fail(call->session, e);
    call->status = call->status == STATUS_OK ? status : call->status;
}

static bool is_verb(const struct verb_call *call, const char *name)
{
    return text_same(call->verb->name, name);
}

static bool keeps_from_starting(const struct verb_call *call)
{
    return is_verb(call, "hold") || is_verb(call, "pause");
}

bool job_verb_would_change(const char *name, const struct job_view *v)
{
    return find_verb(name)->suits(v) && !text_same(name, v->hold ? "hold" : "release");
}

static bool skips_unsuitable(const struct verb_call *call, const struct job_id_arg *id)
{
    return call->verb->on_cluster || call->chosen.jobs.sweep || id->was_found;
}

static int post(const struct verb_call *call, const struct job_id_arg *id, json_t **ret,
                struct err *e)
{
    const struct job_verb *verb = call->verb;
    const char *request =
        call->session->cluster && verb->on_cluster ? verb->on_cluster : verb->name;
    auto_free char *path = text_fmt("/v1/jobs/%" PRIu64 "/%s", id->id, request);
    auto_json json_t *body = json_object();
    if (verb->takes_signal)
        job_signal_put(body, &call->signal);
    job_ids_put_tasks(body, id);
    if (skips_unsuitable(call, id))
        json_put_bool(body, "skip_unsuitable", true);
    return client_post(call->client, path, body, ret, e);
}

/* Slurm cannot skip a job, and a restore also holds the jobs of other users. */
static bool is_harmless(const struct verb_call *call, const struct job_id_arg *id, int error)
{
    if (error == -EPERM || error == -EACCES)
        return call->chosen.of_all_users;
    return skips_unsuitable(call, id) && (error == -EALREADY || error == -EBUSY);
}

static char *name_of(const struct job_id_arg *id)
{
    return id->indices ? text_fmt("%" PRIu64 "_[%s]", id->id, id->indices)
                       : text_fmt("%" PRIu64, id->id);
}

static void record(struct verb_call *call, const struct job_id_arg *id)
{
    auto_free char *name = name_of(id);
    if (!json_object_get(call->done_names, name))
        job_ids_add_copy(&call->done, id);
    json_put_bool(call->done_names, name, true);
}

static void read_answer(struct verb_call *call, const struct job_id_arg *id, const json_t *answer)
{
    struct err e = ERR_INIT;
    const json_t *jobs = json_object_get(answer, "jobs");
    bool has_affected = !jobs || json_array_size(jobs);
    const char *note = json_get_text(answer, "note");
    if (note && !json_object_get(call->errors, note)) {
        json_put_bool(call->errors, note, true);
        subcommand_note("%s", note);
    }
    if (job_ids_read_refusal(json_object_get(answer, "refused"), &e) < 0)
        fail(call, &e);
    for (size_t i = 0; id->batch_id && i < json_array_size(jobs); i++)
        record(call,
               &(struct job_id_arg){ .id = (uint64_t)json_integer_value(json_array_get(jobs, i)) });
    if (has_affected && !id->batch_id)
        record(call, id);
}

/* A Slurm cluster takes no signal from Divvy, so a job that has started would escape a pause. */
static int check_cluster_pause(const struct verb_call *call, struct err *e)
{
    struct job_filter f = { .states = 1u << JOB_STARTING | 1u << JOB_RUNNING };
    AUTO(job_walk) struct job_walk walk = { call->client, f, e };
    for (const struct job_view *v; (v = job_walk_next(&walk));)
        if (job_ids_include(&call->chosen.jobs, v))
            return cluster_check_subcommand("signal", e);
    return walk.error;
}

/*
 * Returns the response for each job, or null where the request has failed. A hold begins with the
 * last job, because holding an earlier one ends its reservation, and a later one could then start.
 */
static json_t *post_all(struct verb_call *call)
{
    const struct job_ids *jobs = &call->chosen.jobs;
    json_t *answers = json_array();
    int r = 0;
    for (size_t i = 0; i < jobs->count; i++)
        json_add(answers, json_null());
    for (size_t i = 0; i < jobs->count && r != -EHOSTDOWN; i++) {
        size_t at = keeps_from_starting(call) ? jobs->count - 1 - i : i;
        struct err e = ERR_INIT;
        json_t *answer = NULL;
        r = post(call, &jobs->items[at], &answer, &e);
        if (r < 0 && !is_harmless(call, &jobs->items[at], r))
            fail(call, &e);
        if (r >= 0) /* the position exists */
            (void)json_array_set_new(answers, at, answer ? answer : json_object());
    }
    return answers;
}

static void send_requests(struct verb_call *call)
{
    const struct job_ids *jobs = &call->chosen.jobs;
    struct err e = ERR_INIT;
    bool pauses_on_cluster = call->session->cluster && is_verb(call, "pause") && jobs->count;
    if (is_verb(call, "requeue") && own_jobs_enclosing_id()) /* It may stop its own job. */
        (void)signal(SIGTERM, SIG_IGN);                      /* cannot fail */
    auto_json json_t *answers = post_all(call);
    for (size_t i = 0; i < jobs->count; i++)
        if (!json_is_null(json_array_get(answers, i)))
            read_answer(call, &jobs->items[i], json_array_get(answers, i));
    if (pauses_on_cluster && check_cluster_pause(call, &e) < 0)
        fail(call, &e);
}

/*
 * Reading a large sweep takes seconds, in which its jobs could start. The requests are repeated
 * afterwards, which reports their results.
 */
static void hold_batches_at_once(const struct verb_call *call)
{
    const struct job_ids *named = &call->chosen.jobs;
    for (size_t i = 0; i < named->count; i++) {
        auto_json json_t *answer = NULL;
        AUTO(job_view) struct job_view v = {};
        if (client_job(call->client, named->items[i].id, &v, NULL) < 0 || !v.batch_id)
            continue;
        const struct job_id_arg batch = { .id = v.id, .batch_id = v.batch_id };
        (void)post(call, &batch, &answer, NULL); /* see above */
    }
}

/* ---- results ---- */

/* Their requests skip a job that does not suit them. */
static void check_typed_ids(struct verb_call *call)
{
    const struct job_ids *jobs = &call->chosen.jobs;
    for (size_t i = 0; i < jobs->count; i++) {
        struct err e = ERR_INIT;
        auto_free char *name = name_of(&jobs->items[i]);
        if (jobs->items[i].was_found || json_object_get(call->done_names, name))
            continue;
        (void)err_set(&e, -EALREADY, "job %s is not %s", name, call->verb->kind);
        fail(call, &e);
    }
}

/* `first` is the first job that the command line named. */
static void report_nothing(struct verb_call *call, uint64_t first)
{
    const struct job_selection *chosen = &call->chosen;
    const struct filter *f = &chosen->filter;
    const char *kind = call->verb->kind;
    struct err e = ERR_INIT;
    if (chosen->of_all_users)
        subcommand_note("a restore holds no job that you may release");
    else if (f->mine && !f->name && !f->states)
        subcommand_note("you have no %s job", kind);
    else if (job_selection_has_filter(chosen))
        subcommand_note("no %s job matches", kind);
    else if (chosen->jobs.sweep)
        (void)err_set(&e, -EALREADY, "no job of sweep %" PRIu64 " is %s", first, kind);
    else
        (void)err_set(&e, -ENOENT, "none of these jobs is %s", kind);
    if (e.code)
        fail(call, &e);
}

static void confirm(const struct verb_call *call)
{
    auto_free char *sent = call->signal_name ? text_fmt("sent %s to", call->signal_name) : NULL;
    const char *action = sent ? sent : call->verb->past, *remark = "";
    if (job_selection_has_filter(&call->chosen) && keeps_from_starting(call))
        remark = "; jobs that you submit later still start";
    if (call->signal.signal == SIGCONT)
        action = "resumed";
    if (call->signal.signal == SIGSTOP) {
        action = "paused";
        remark = "; after SIGSTOP, a job keeps its GPU, and its time counts";
    }
    job_ids_confirm(call->session, action, &call->done, remark);
}

static void print_json(const struct job_ids *done)
{
    auto_json json_t *answer = json_object();
    json_t *jobs = json_array();
    for (size_t i = 0; i < done->count; i++)
        json_add(jobs, json_integer((json_int_t)done->items[i].id));
    json_put(answer, "jobs", jobs);
    (void)subcommand_print_json(answer); /* the exit status reports the jobs' failures */
}

static void act(struct verb_call *call)
{
    const struct session *s = call->session;
    const struct job_verb *verb = call->verb;
    struct job_selection *chosen = &call->chosen;
    const struct job_scope scope = { chosen->of_all_users ? is_held_by_restore : verb->suits,
                                     .takes_hooks = chosen->of_all_users,
                                     .ignores_running = verb->suits == is_waiting };
    uint64_t first = chosen->jobs.count ? chosen->jobs.items[0].id : 0;
    bool has_filter = job_selection_has_filter(chosen);
    call->status = job_selection_find(s, call->client, &scope, chosen);
    if (chosen->jobs.sweep && !s->cluster && keeps_from_starting(call))
        hold_batches_at_once(call);
    if (call->status == STATUS_OK)
        call->status = job_ids_expand_sweeps(s, call->client, SWEEP_UNFINISHED, &chosen->jobs);
    send_requests(call);
    if (call->status == STATUS_OK && verb->on_cluster && !chosen->jobs.sweep)
        check_typed_ids(call);
    if (call->status == STATUS_OK && !call->done.count)
        report_nothing(call, first);
    if (!has_filter)
        sweep_note_omitted_reruns(call->client, &chosen->jobs);
}

int subcommand_job_verb(struct session *s, int argc, char **argv)
{
    AUTO(verb_call) struct verb_call call = { find_verb(s->subcommand), s };
    assert(call.verb);
    call.chosen.jobs.takes_batches = true;
    parse_options(s, argc, argv, &call);
    call.client = subcommand_connect(s, &call.status);
    if (!call.client)
        return call.status;
    call.done_names = json_object();
    call.errors = json_object();
    act(&call);
    if (call.status == STATUS_OK)
        confirm(&call);
    bool has_paused = is_verb(&call, "pause") && !s->cluster && call.done.count;
    struct err e = ERR_INIT;
    if (has_paused && pause_progress_follow(call.client, &call.done, &e) < 0)
        fail(&call, &e);
    if (s->json)
        print_json(&call.done);
    return call.status;
}
