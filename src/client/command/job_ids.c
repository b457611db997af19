/* Parses job ID arguments and applies a subcommand to each job. */
#include "client/command/job_ids.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "client/command/cluster.h"
#include "client/command/own_jobs.h"
#include "core/job/job_array.h"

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

void job_ids_parse_arg(struct job_ids *l, const char *word)
{
    auto_free char *digits = text_dup(word[0] == '#' ? word + 1 : word);
    char *under = strchr(digits, '_');
    char *indices = NULL;
    uint64_t id = 0;
    if (under)
        *under++ = '\0';
    if (under)
        indices = read_indices(under);
    if (text_parse_u64(digits, 1, INT64_MAX, "job", &id, NULL) < 0 || (under && !indices))
        subcommand_reject_args("'%.64s' is not a job ID; write 41, or 41_7 and 41_[3-9] for array "
                               "tasks ('divvy queue' lists them)",
                               word);
    job_ids_add(l, id);
    l->items[l->count - 1].indices = indices;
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
    AUTO(job_ids) struct job_ids resolved = { .subcommand = l->subcommand };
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

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct job_ids *l = state->input;
    if (key == ARGP_KEY_ARG)
        job_ids_parse_arg(l, arg);
    else if (key == ARGP_KEY_NO_ARGS && !l->optional)
        subcommand_reject_args("which job? divvy %s 41", l->subcommand);
    return key == ARGP_KEY_ARG ? 0 : ARGP_ERR_UNKNOWN;
}

int job_ids_for_each(struct session *s, int argc, char **argv, const char *subcommand,
                     const char *doc, bool pending_task, job_ids_fn fn)
{
    AUTO(job_ids) struct job_ids jobs = { .subcommand = subcommand, .optional = s->screen.tty };
    AUTO(text) struct text t = TEXT_INIT;
    int status = STATUS_OK;
    struct subcommand_syntax words = { .parser = parse, .args = "[ID...]", .doc = doc };
    subcommand_parse(s, &words, argc, argv, &jobs);
    AUTO_PTR(client_close) struct client *c = subcommand_connect(s, &status);
    if (c)
        status = jobs.count ? job_ids_resolve(s, c, false, &jobs)
                            : own_jobs_add_latest(s, c, pending_task, &jobs);
    for (size_t i = 0; c && i < jobs.count; i++) {
        int one = fn(s, c, &jobs.items[i], &t);
        status = status == STATUS_OK ? one : status;
    }
    int printed = t.len ? subcommand_print(&t) : STATUS_OK;
    return status == STATUS_OK ? printed : status;
}

/* Requests the action for one argument. On success, appends its ID to `jobs` (may be NULL). */
static int job_ids_send_action(const struct session *s, struct client *c,
                               const struct job_id_arg *id, enum job_action what, json_t *jobs)
{
    struct err e = ERR_INIT;
    auto_free char *note = NULL;
    if (client_job_action(c, id->id, what, id->indices, &note, &e) < 0)
        return subcommand_fail(s, &e);
    if (note)
        subcommand_note("%s", note);
    if (jobs)
        (void)json_array_append_new(jobs, json_integer((json_int_t)id->id));
    return STATUS_OK;
}

int job_ids_run_action(struct session *s, int argc, char **argv, const char *subcommand,
                       const char *doc, enum job_action what)
{
    AUTO(job_ids) struct job_ids jobs = { .subcommand = subcommand };
    int status = STATUS_OK;
    struct subcommand_syntax words = { .parser = parse, .args = "ID...", .doc = doc };
    subcommand_parse(s, &words, argc, argv, &jobs);
    AUTO_PTR(client_close) struct client *c = subcommand_connect(s, &status);
    auto_json json_t *done = json_array();
    for (size_t i = 0; c && i < jobs.count; i++) {
        int one = job_ids_send_action(s, c, &jobs.items[i], what, done);
        status = status == STATUS_OK ? one : status;
    }
    if (c && s->json) {
        auto_json json_t *j = json_object();
        json_put(j, "jobs", json_incref(done));
        (void)subcommand_print_json(j); /* the exit status reports the jobs' failures */
    }
    return status;
}
