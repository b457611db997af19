#include "client/command/job_ids.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/location/id_prefix.h"
#include "client/command/cluster.h"
#include "core/job/job_array.h"
#include "core/job/sweep/view_tasks.h"

#define CONFIRMED_IDS_MAX 4u

void job_ids_done(struct job_ids *l)
{
    for (size_t i = 0; i < l->count; i++)
        free(l->items[i].indices);
    free(l->items);
    *l = (struct job_ids){};
}

struct job_id_arg *job_ids_add(struct job_ids *l, uint64_t id)
{
    ARRAY_ROOM(l->items, l->alloc, l->count + 1);
    l->items[l->count] = (struct job_id_arg){ .id = id };
    return &l->items[l->count++];
}

void job_ids_add_copy(struct job_ids *l, const struct job_id_arg *item)
{
    struct job_id_arg *copy = job_ids_add(l, item->id);
    *copy = *item;
    copy->indices = text_dup(item->indices);
}

struct job_ids job_ids_take_items(struct job_ids *l)
{
    struct job_ids taken = *l;
    l->items = NULL;
    l->count = l->alloc = 0;
    return taken;
}

static bool stands_for(const struct job_id_arg *item, const struct job_view *v)
{
    AUTO(job_array) struct job_array tasks = {};
    if (item->batch_id)
        return item->batch_id == v->batch_id;
    if (!item->indices)
        return item->id == v->id || item->id == v->array_id;
    return item->id == v->array_id && job_array_parse(item->indices, &tasks, NULL) == 0 &&
           job_array_position(&tasks, v->array_index) >= 0;
}

bool job_ids_include(const struct job_ids *l, const struct job_view *v)
{
    for (size_t i = 0; i < l->count; i++)
        if (stands_for(&l->items[i], v))
            return true;
    return false;
}

int job_ids_read_refusal(const json_t *refusal, struct err *e)
{
    if (!json_is_object(refusal))
        return 0;
    int code = (int)json_get_integer(refusal, "code");
    const char *why = json_get_text(refusal, "message");
    return err_set(e, code < 0 ? code : -EREMOTEIO, "%s", why ? why : "divvyd gave no reason");
}

/* Accepts "7", "[3-9,12]", or "[8-95%4]" with the throttle that divvy queue shows. */
static char *read_indices(const char *words)
{
    AUTO(job_array) struct job_array a = {};
    size_t len = strlen(words);
    bool brackets = words[0] == '[' && words[len - 1] == ']';
    char *indices = text_fmt("%.*s", (int)(brackets ? len - 2 : len), words + brackets);
    indices[strcspn(indices, "%")] = '\0';
    if (job_array_parse(indices, &a, NULL) == 0 && (brackets || a.count == 1))
        return indices;
    free(indices);
    return NULL;
}

bool job_ids_add_word(struct job_ids *l, const char *word)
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
    job_ids_add(l, id)->indices = indices;
    return true;
}

void job_ids_parse_arg(struct job_ids *l, const char *word)
{
    if (!job_ids_add_word(l, word))
        subcommand_reject_args("'%.64s' is not a job ID; write 41, or 41_7 and 41_[3-9] for array "
                               "tasks ('divvy queue' lists them)",
                               word);
}

void job_ids_put_tasks(json_t *body, const struct job_id_arg *item)
{
    if (item->indices)
        json_put_text(body, "indices", item->indices);
    if (item->batch_id)
        json_put_bool(body, "batch", true);
}

json_t *job_ids_cancel_body(const struct job_id_arg *items, size_t count)
{
    json_t *jobs = json_array();
    for (size_t i = 0; i < count; i++) {
        json_t *j = json_object();
        json_put_u64(j, "id", items[i].id);
        job_ids_put_tasks(j, &items[i]);
        json_add(jobs, j);
    }
    json_t *body = json_object();
    json_put(body, "jobs", jobs);
    return body;
}

void job_ids_confirm(const struct session *s, const char *action, const struct job_ids *l,
                     const char *rest)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (!s->screen.tty || s->json || !l->count)
        return;
    for (size_t i = 0; i < l->count && i < CONFIRMED_IDS_MAX; i++) {
        const char *indices = l->items[i].indices;
        /* The low half of a Slurm task's key is the ID of its array. */
        uint64_t id = s->cluster ? (uint32_t)l->items[i].id : l->items[i].id;
        text_addf(&t, "%s%s%" PRIu64, i ? ", " : "", id_prefix("#"), id);
        if (indices)
            text_addf(&t, strpbrk(indices, ",-") ? "_[%s]" : "_%s", indices);
    }
    if (l->count > CONFIRMED_IDS_MAX)
        text_addf(&t, " and %zu more", l->count - CONFIRMED_IDS_MAX);
    subcommand_note("%s %s%s", action, t.buf, rest);
}

/* Adds the array tasks selected by `id` to `ret`. */
static int add_tasks(const struct client *c, const struct job_id_arg *id, const struct job_view *v,
                     struct job_ids *ret, struct err *e)
{
    AUTO(job_array) struct job_array all = {};
    AUTO(job_array) struct job_array some = {};
    if (!v->array || v->array_id != id->id)
        return err_set(e, -ENOENT, "job %" PRIu64 " is not an array", id->id);
    int r = view_tasks_read(v, &all, e);
    if (r == 0)
        r = job_array_parse(id->indices ? id->indices : v->array, &some, e);
    for (size_t i = 0; r == 0 && i < some.count; i++) {
        int64_t at = job_array_position(&all, some.indices[i]);
        if (at < 0)
            return err_set(e, -ENOENT, "array %" PRIu64 " has no task %u; it has %s", id->id,
                           some.indices[i], v->array);
        uint64_t task = job_array_task_id(&all, id->id, (size_t)at);
        job_ids_add(ret, cluster_job_key(c, task, id->id, some.indices[i]));
        ret->items[ret->count - 1].by_index = id->indices != NULL;
    }
    return r;
}

static int resolve(struct client *c, const struct job_id_arg *id, bool whole, struct job_ids *ret,
                   struct err *e)
{
    struct job_view v = {};
    if (!id->indices && !whole) {
        job_ids_add_copy(ret, id);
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
    AUTO(job_ids) struct job_ids asked = job_ids_take_items(l);
    struct err e = ERR_INIT;
    int status = STATUS_OK;
    for (size_t i = 0; i < asked.count; i++)
        if (resolve(c, &asked.items[i], whole, l, &e) < 0)
            status = subcommand_fail(s, &e);
    return status;
}

void job_walk_done(struct job_walk *w)
{
    job_list_done(&w->page);
}

const struct job_view *job_walk_next(struct job_walk *w)
{
    while (w->next == w->page.count && !w->is_last_page) {
        job_list_done(&w->page);
        w->page = (struct job_list){};
        w->next = 0;
        int more = client_jobs(w->client, &w->filter, &w->page, w->err);
        w->error = more < 0 ? more : 0;
        w->is_last_page = more <= 0;
    }
    return w->next < w->page.count ? &w->page.jobs[w->next++] : NULL;
}
