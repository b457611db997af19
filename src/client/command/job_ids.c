/* Parses job ID arguments and applies a subcommand to each job. */
#include "client/command/job_ids.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/location/id_prefix.h"
#include "client/command/cluster.h"
#include "client/command/own_jobs.h"
#include "client/command/sweep_targets.h"
#include "core/job/job_array.h"

#define CONFIRMED_IDS_MAX 4u

void job_ids_done(struct job_ids *l)
{
    for (size_t i = 0; i < l->count; i++)
        free(l->items[i].indices);
    free(l->items);
    *l = (struct job_ids){ .items = NULL };
}

void job_ids_add(struct job_ids *l, uint64_t id)
{
    ARRAY_ROOM(l->items, l->alloc, l->count + 1);
    l->items[l->count++] = (struct job_id_arg){ .id = id };
}

/* Accepts "7", "[3-9,12]", or "[8-95%4]" with the throttle that divvy queue shows. */
static char *read_indices(const char *words)
{
    AUTO(job_array) struct job_array a = { .indices = NULL };
    size_t len = strlen(words);
    bool brackets = words[0] == '[' && words[len - 1] == ']';
    char *indices = text_fmt("%.*s", (int)(brackets ? len - 2 : len), words + brackets);
    indices[strcspn(indices, "%")] = '\0';
    if (job_array_parse(indices, &a, NULL) == 0 && (brackets || a.count == 1))
        return indices;
    free(indices);
    return NULL;
}

bool job_ids_add_arg(struct job_ids *l, const char *word)
{
    auto_free char *digits = text_dup(word[0] == '#' ? word + 1 : word);
    char *under = strchr(digits, '_');
    char *indices = NULL;
    uint64_t id = 0;
    if (under)
        *under++ = '\0';
    if (under)
        indices = read_indices(under);
    bool has_bad_indices = under && !indices;
    if (has_bad_indices || text_parse_u64(digits, 1, INT64_MAX, "job", &id, NULL) < 0) {
        free(indices);
        return false;
    }
    job_ids_add(l, id);
    l->items[l->count - 1].indices = indices;
    return true;
}

void job_ids_parse_arg(struct job_ids *l, const char *word)
{
    if (!job_ids_add_arg(l, word))
        subcommand_reject_args("'%.64s' is not a job ID; write 41, or 41_7 and 41_[3-9] for array "
                               "tasks ('divvy queue' lists them)",
                               word);
}

static bool names_several(const char *numbers)
{
    return strpbrk(numbers, ",-") != NULL;
}

bool job_ids_is_range(const char *word)
{
    bool is_option = word[0] == '-';
    bool has_only_numbers = !word[strspn(word, "0123456789,-")];
    return !is_option && has_only_numbers && names_several(word);
}

static bool wants_confirmation(const struct session *s)
{
    return s->screen.tty && !s->json;
}

void job_ids_confirm(const struct session *s, const char *action, const struct job_ids *l,
                     const char *rest)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (!wants_confirmation(s) || !l->count)
        return;
    for (size_t i = 0; i < l->count && i < CONFIRMED_IDS_MAX; i++) {
        const char *indices = l->items[i].indices;
        /* The low half of a Slurm task's key is the ID of its array. */
        uint64_t id = s->cluster ? (uint32_t)l->items[i].id : l->items[i].id;
        text_addf(&t, "%s%s%" PRIu64, i ? ", " : "", id_prefix("#"), id);
        if (indices)
            text_addf(&t, names_several(indices) ? "_[%s]" : "_%s", indices);
    }
    if (l->count > CONFIRMED_IDS_MAX)
        text_addf(&t, " and %zu more", l->count - CONFIRMED_IDS_MAX);
    subcommand_note("%s %s%s", action, t.buf, rest);
}

/* Adds the array tasks selected by `id` to `ret`. */
static int add_tasks(const struct client *c, const struct job_id_arg *id, const struct job_view *v,
                     struct job_ids *ret, struct err *e)
{
    AUTO(job_array) struct job_array all = { .indices = NULL };
    AUTO(job_array) struct job_array some = { .indices = NULL };
    if (!v->array || v->array_id != id->id)
        return err_set(e, -ENOENT, "job %" PRIu64 " is not an array", id->id);
    int r = job_array_parse(v->array, &all, e);
    if (r == 0)
        r = job_array_parse(id->indices ? id->indices : v->array, &some, e);
    for (size_t i = 0; r == 0 && i < some.count; i++) {
        int64_t at = job_array_position(&all, some.indices[i]);
        if (at < 0)
            return err_set(e, -ENOENT, "array %" PRIu64 " has no task %u; it has %s", id->id,
                           some.indices[i], v->array);
        job_ids_add(ret, cluster_job_key(c, id->id + (uint64_t)at, id->id, some.indices[i]));
        ret->items[ret->count - 1].by_index = id->indices != NULL;
    }
    return r;
}

static int resolve(struct client *c, const struct job_id_arg *id, bool whole, struct job_ids *ret,
                   struct err *e)
{
    struct job_view v = { .id = 0 };
    if (!id->indices && !whole) {
        job_ids_add(ret, id->id);
        return 0;
    }
    int r = whole ? client_job_with_retry(c, id->id, &v, e) : client_job(c, id->id, &v, e);
    if (r == 0 && (id->indices || (v.array && v.array_id == id->id)))
        r = add_tasks(c, id, &v, ret, e);
    else if (r == 0)
        job_ids_add(ret, id->id);
    job_view_done(&v);
    return r;
}

int job_ids_resolve(const struct session *s, struct client *c, bool whole, struct job_ids *l)
{
    AUTO(job_ids) struct job_ids resolved = { .subcommand = l->subcommand, .sweep = l->sweep };
    struct err e = ERR_INIT;
    int status = STATUS_OK;
    for (size_t i = 0; i < l->count; i++)
        if (resolve(c, &l->items[i], whole, &resolved, &e) < 0)
            status = subcommand_fail(s, &e);
    struct job_ids asked = *l;
    *l = resolved;
    resolved = asked;
    return status;
}

int job_ids_each_of_batch(struct client *c, const struct job_view *member, struct job_filter f,
                          void (*fn)(const struct job_view *v, void *arg), void *arg, struct err *e)
{
    int more = 1;
    f.batch_id = member->batch_id;
    f.after = member->batch_id - 1;
    while (more > 0) {
        AUTO(job_list) struct job_list page = { .jobs = NULL };
        more = client_jobs(c, &f, &page, e);
        for (size_t i = 0; i < page.count; i++)
            fn(&page.jobs[i], arg);
    }
    return more;
}

#define KEY_AFTER_RESTORE 0x1703
#define KEY_MINE 'm'

static const struct argp_option release_options[] = {
    { "after-restore", KEY_AFTER_RESTORE, NULL, 0,
      "release the jobs that restoring a backup has held: yours or, for an operator, everyone's" },
    { "mine", KEY_MINE, NULL, 0, "all your waiting jobs" },
    { "sweep", JOB_IDS_KEY_SWEEP, NULL, 0, JOB_IDS_SWEEP_HELP },
    { 0 },
};
static const struct argp_option *const hold_options = release_options + 1;
static const struct argp_option *const sweep_option = release_options + 2;

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct job_ids *l = state->input;
    switch (key) {
    case JOB_IDS_KEY_SWEEP:
        l->sweep = true;
        return 0;
    case KEY_AFTER_RESTORE:
        l->after_restore = l->optional = true;
        return 0;
    case KEY_MINE:
        l->mine = l->optional = true;
        return 0;
    case ARGP_KEY_ARG:
        job_ids_parse_arg(l, arg);
        return 0;
    case ARGP_KEY_NO_ARGS:
        if (!l->optional && l->takes_mine)
            subcommand_reject_args("which job? divvy %s 41, or --mine", l->subcommand);
        if (!l->optional)
            subcommand_reject_args("which job? divvy %s 41", l->subcommand);
        return ARGP_ERR_UNKNOWN;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

int job_ids_for_each(struct session *s, int argc, char **argv, const char *subcommand,
                     const char *doc, bool pending_task, job_ids_fn fn)
{
    AUTO(job_ids) struct job_ids jobs = { .subcommand = subcommand, .optional = true };
    AUTO(text) struct text t = TEXT_INIT;
    int status = STATUS_OK;
    struct subcommand_syntax words = { .parser = parse, .args = "[ID...]", .doc = doc };
    words.options = pending_task ? NULL : sweep_option;
    subcommand_parse(s, &words, argc, argv, &jobs);
    AUTO_PTR(client_close) struct client *c = subcommand_connect(s, &status);
    if (c)
        status = jobs.count ? job_ids_resolve(s, c, false, &jobs)
                            : own_jobs_add_latest(s, c, pending_task, &jobs);
    for (size_t i = 0; c && i < jobs.count; i++) {
        jobs.items[i].sweep = jobs.sweep;
        int one = fn(s, c, &jobs.items[i], &t);
        status = status == STATUS_OK ? one : status;
    }
    int printed = t.len ? subcommand_print(&t) : STATUS_OK;
    return status == STATUS_OK ? printed : status;
}

/* Requests the action for one argument. On success, appends its ID to `jobs`. */
static int job_ids_send_action(const struct session *s, struct client *c,
                               const struct job_id_arg *id, enum job_action what, bool quiet,
                               json_t *jobs)
{
    struct err e = ERR_INIT;
    auto_free char *note = NULL;
    if (client_job_action(c, id->id, what, id->indices, &note, &e) < 0)
        return subcommand_fail(s, &e);
    if (note && !quiet)
        subcommand_note("%s", note);
    json_add(jobs, json_integer((json_int_t)id->id));
    return STATUS_OK;
}

static bool is_selected(const struct job_ids *call, enum job_action what, const struct job_view *v)
{
    if (call->after_restore)
        return v->hold == JOB_HOLD_RESTORE;
    if (!own_jobs_is_submitted(v))
        return false;
    return what == JOB_ACTION_HOLD ? job_view_is_waiting(v) : v->hold != JOB_HOLD_NONE;
}

/* `v` may stand for several tasks. */
static int act_on_listed(struct client *c, const struct job_view *v, enum job_action what,
                         json_t *done, struct err *e)
{
    auto_free char *note = NULL, *index = v->array_id ? text_fmt("%u", v->array_index) : NULL;
    uint64_t id = v->array_id ? v->array_id : v->id;
    int r = client_job_action(c, id, what, v->indices ? v->indices : index, &note, e);
    if (r >= 0)
        json_add(done, json_integer((json_int_t)id));
    return r;
}

static bool is_denial(int error)
{
    return error == -EPERM || error == -EACCES;
}

/* A job may have started or ended since it was listed, and a restore also holds those of others. */
static bool is_harmless(const struct job_ids *call, int error)
{
    if (is_denial(error))
        return call->after_restore;
    return error == -EALREADY || error == -EBUSY;
}

/* Implements --mine and --after-restore. */
static int act_by_filter(const struct session *s, struct client *c, const struct job_ids *call,
                         enum job_action what, json_t *done)
{
    struct err e = ERR_INIT;
    struct job_filter f = { .fold = true };
    int more = 1, status = STATUS_OK;
    f.has_uid = call->mine;
    f.uid = getuid();
    while (more > 0) {
        AUTO(job_list) struct job_list page = { .jobs = NULL };
        more = client_jobs(c, &f, &page, &e);
        for (const struct job_view *v = page.jobs; v && v < page.jobs + page.count; v++) {
            int r = is_selected(call, what, v) ? act_on_listed(c, v, what, done, &e) : 0;
            if (r >= 0 || is_harmless(call, r))
                continue;
            status = subcommand_fail(s, &e);
            if (!is_denial(r)) /* an operator's hold concerns only that job */
                return status;
        }
    }
    if (more < 0)
        return subcommand_fail(s, &e);
    if (json_array_size(done) || status != STATUS_OK)
        return status;
    if (call->after_restore)
        subcommand_note("a restore holds no job that you may release");
    else
        subcommand_note("you have no %s job", what == JOB_ACTION_HOLD ? "waiting" : "held");
    return STATUS_OK;
}

static void confirm_action(const struct session *s, const struct job_ids *jobs,
                           enum job_action what)
{
    bool holds = what == JOB_ACTION_HOLD;
    if (what == JOB_ACTION_REQUEUE)
        job_ids_confirm(s, "requeued", jobs, "");
    else if (jobs->count)
        job_ids_confirm(s, holds ? "held" : "released", jobs, "");
    else if (wants_confirmation(s))
        subcommand_note("%s", holds
                                  ? "held your waiting jobs; jobs that you submit later still start"
                                  : "released the held jobs");
}

int job_ids_run_action(struct session *s, int argc, char **argv, const char *subcommand,
                       const char *doc, enum job_action what)
{
    AUTO(job_ids) struct job_ids jobs = { .subcommand = subcommand };
    int status = STATUS_OK;
    struct subcommand_syntax words = { .parser = parse, .args = "ID...", .doc = doc };
    jobs.takes_mine = what != JOB_ACTION_REQUEUE;
    words.options = jobs.takes_mine ? hold_options : NULL;
    if (what == JOB_ACTION_RELEASE)
        words.options = release_options;
    subcommand_parse(s, &words, argc, argv, &jobs);
    bool by_filter = jobs.after_restore || jobs.mine;
    if (by_filter && (jobs.count || jobs.sweep))
        return subcommand_usage_error(s, "use either job IDs or %s",
                                      jobs.mine ? "--mine" : "--after-restore");
    AUTO_PTR(client_close) struct client *c = subcommand_connect(s, &status);
    auto_json json_t *done = json_array();
    if (c && by_filter)
        status = act_by_filter(s, c, &jobs, what, done);
    else if (c)
        status = job_ids_expand_sweeps(
            s, c, what == JOB_ACTION_HOLD ? SWEEP_UNFINISHED : SWEEP_HELD, &jobs);
    /* Each running job of a batch file would have its own note. */
    bool quiet = jobs.sweep && what == JOB_ACTION_HOLD && jobs.count > 1;
    for (size_t i = 0; c && i < jobs.count; i++) {
        int one = job_ids_send_action(s, c, &jobs.items[i], what, quiet, done);
        status = status == STATUS_OK ? one : status;
    }
    if (c && jobs.takes_mine)
        sweep_note_omitted_reruns(c, &jobs);
    if (status == STATUS_OK && json_array_size(done))
        confirm_action(s, &jobs, what);
    if (c && s->json) {
        auto_json json_t *j = json_object();
        json_put(j, "jobs", json_incref(done));
        (void)subcommand_print_json(j); /* the exit status reports the jobs' failures */
    }
    return status;
}
