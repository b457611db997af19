#include "cmd/slurm/job_query.h"

#include <errno.h>
#include <string.h>

#include "client/rpc/job_pages.h"
#include "cmd/slurm/command.h"
#include "core/job/job_array.h"
#include "core/job/qos.h"
#include "core/job/sweep/view_tasks.h"

void jobs_done(struct job_query *l)
{
    for (size_t i = 0; i < l->count; i++)
        job_view_done(&l->list[i]);
    free(l->list);
    *l = (struct job_query){};
}

/* Inserts in job ID order. Lists arrive sorted, so this nearly always appends. */
static void add(struct job_query *l, struct job_view *take)
{
    size_t at = l->count;
    while (at > 0 && l->list[at - 1].id > take->id)
        at--;
    if (at > 0 && l->list[at - 1].id == take->id) {
        job_view_done(&l->list[at - 1]);
        l->list[at - 1] = *take;
    } else {
        ARRAY_ROOM(l->list, l->alloc, l->count + 1);
        memmove(l->list + at + 1, l->list + at, (l->count - at) * sizeof *l->list);
        l->list[at] = *take;
        l->count++;
    }
    *take = (struct job_view){};
}

/*
 * Merges the sorted list `more` into `l` in linear time. Inserting one by one would be quadratic,
 * since finished jobs can be many and have lower IDs. For a job in both lists, `more` wins.
 */
static void merge(struct job_query *l, struct job_query *more)
{
    struct job_query all = { .list = NULL, .details = l->details };
    size_t i = 0, k = 0;
    ARRAY_ROOM(all.list, all.alloc, l->count + more->count + 1);
    while (i < l->count || k < more->count) {
        bool own = k == more->count || (i < l->count && l->list[i].id < more->list[k].id);
        if (!own && i < l->count && l->list[i].id == more->list[k].id)
            job_view_done(&l->list[i++]);
        all.list[all.count++] = own ? l->list[i++] : more->list[k++];
    }
    free(l->list);
    free(more->list);
    *more = (struct job_query){};
    *l = all;
}

int jobs_add_page(struct client *c, struct job_filter *f, int64_t from_wall_us,
                  struct job_query *ret, struct err *e)
{
    AUTO(job_list) struct job_list page = {};
    struct job_query found = {};
    f->details = ret->details;
    int more = client_jobs_since(c, f, from_wall_us, &page, e);
    for (size_t i = 0; i < page.count; i++)
        add(&found, &page.jobs[i]);
    merge(ret, &found);
    return more;
}

int jobs_add_by_filter(struct client *c, const struct job_filter *filter, struct job_query *ret,
                       struct err *e)
{
    struct job_filter f = *filter;
    int more = 1;
    while (more > 0)
        more = jobs_add_page(c, &f, 0, ret, e);
    return more;
}

int jobs_parse_id(const char *word, size_t len, uint64_t *ret_id, char **ret_indices, struct err *e)
{
    auto_free char *id = text_fmt("%.*s", (int)len, word);
    AUTO(job_array) struct job_array a = {};
    char *indices = strchr(id, '_');
    if (indices)
        *indices++ = '\0';
    id[strcspn(id, ".+")] = '\0'; /* drop a step or heterogeneous job suffix */
    if (text_parse_u64(id, 1, INT64_MAX, "job", ret_id, NULL) < 0)
        return err_set(e, -EINVAL, "Invalid job id %.*s", (int)(len > 64 ? 64 : len), word);
    *ret_indices = NULL;
    if (!indices || strcmp(indices, "*") == 0 || strcmp(indices, "[*]") == 0)
        return 0;
    indices += indices[0] == '[';
    indices[strcspn(indices, "]%.")] = '\0';
    if (job_array_parse(indices, &a, NULL) < 0)
        return err_set(e, -EINVAL, "Invalid job id %.*s", (int)(len > 64 ? 64 : len), word);
    *ret_indices = text_dup(indices);
    return 0;
}

/* Fetches an array's tasks from the job list, which is much faster than one by one. */
static int add_listed(struct client *c, const struct job_view *first, size_t count, bool fold,
                      struct job_query *ret, struct err *e)
{
    static const uint32_t both[] = { 0, JOB_STATES_ENDED }; /* unfinished jobs first */
    int r = 0;
    for (size_t i = 0; i < 2 && r >= 0; i++) {
        struct job_filter f = { .after = first->array_id - 1,
                                .limit = (uint32_t)(count < JOB_LIST_MAX ? count : JOB_LIST_MAX),
                                .fold = fold,
                                .details = ret->details,
                                .has_uid = true,
                                .uid = first->uid,
                                .states = both[i] };
        struct job_query found = {};
        for (r = 1; r > 0;) {
            struct job_list page = {};
            r = client_jobs(c, &f, &page, e);
            if (page.count && page.jobs[page.count - 1].id >= first->array_id + count)
                r = r < 0 ? r : 0;
            for (size_t k = 0; k < page.count; k++)
                if (page.jobs[k].array_id == first->array_id)
                    add(&found, &page.jobs[k]);
            job_list_done(&page);
        }
        merge(ret, &found);
    }
    return r;
}

/* Adds the tasks of an array that have these indices; NULL: all. */
static int add_tasks(struct client *c, const struct job_view *first, const char *indices, bool fold,
                     struct job_query *ret, struct err *e)
{
    AUTO(job_array) struct job_array all = {};
    AUTO(job_array) struct job_array some = {};
    int r = view_tasks_read(first, &all, e);
    if (r == 0 && !indices)
        return add_listed(
            c, first, job_array_task_id(&all, first->array_id, all.count - 1) + 1 - first->array_id,
            fold, ret, e);
    if (r == 0)
        r = job_array_parse(indices, &some, e);
    for (size_t i = 0; r == 0 && i < some.count; i++) {
        struct job_view v = {};
        int64_t at = job_array_position(&all, some.indices[i]);
        if (at < 0)
            return err_set(e, -ENOENT, "Invalid job id specified");
        r = client_job(c, job_array_task_id(&all, first->array_id, (size_t)at), &v, e);
        if (r == 0)
            add(ret, &v);
    }
    return r;
}

static int add_named(struct client *c, uint64_t id, const char *indices, bool fold,
                     struct job_query *ret, struct err *e)
{
    struct job_view v = {};
    int r = client_job(c, id, &v, e);
    if (r < 0)
        return r;
    if (v.array && v.array_id == id) {
        r = add_tasks(c, &v, indices, fold, ret, e);
        job_view_done(&v);
        return r;
    }
    if (indices) {
        job_view_done(&v);
        return err_set(e, -ENOENT, "Invalid job id specified");
    }
    add(ret, &v);
    return 0;
}

char *jobs_id_end(const char *p)
{
    for (bool inside = false; *p && (inside || *p != ','); p++)
        inside = *p == '[' || (inside && *p != ']');
    return (char *)p;
}

int jobs_add_by_id(struct client *c, const char *words, bool fold, struct job_query *ret,
                   struct err *e)
{
    int missing = 0;
    for (const char *p = words; *p;) {
        auto_free char *indices = NULL;
        uint64_t id = 0;
        size_t len = (size_t)(jobs_id_end(p) - p);
        if (len) {
            int r = jobs_parse_id(p, len, &id, &indices, e);
            if (r == 0)
                r = add_named(c, id, indices, fold, ret, e);
            if (r < 0 && r != -ENOENT)
                return r;
            missing = r < 0 ? r : missing;
        }
        p += len + (p[len] == ',');
    }
    return missing;
}

void jobs_keep(struct job_query *l, bool (*keep)(const struct job_view *v, const void *arg),
               const void *arg)
{
    size_t kept = 0;
    for (size_t i = 0; i < l->count; i++) {
        if (keep(&l->list[i], arg))
            l->list[kept++] = l->list[i];
        else
            job_view_done(&l->list[i]);
    }
    l->count = kept;
}

struct slurm_job jobs_row(const struct job_view *v, int64_t now_wall_us)
{
    return (struct slurm_job){
        .v = v, .host = command_host(), .group = command_group, .now_wall_us = now_wall_us
    };
}

struct json_cursor {
    const struct job_query *jobs;
    size_t count;
    int64_t now_wall_us;
    json_t *(*make)(const struct slurm_job *row);
};

static json_t *next_json(void *arg)
{
    struct json_cursor *t = arg;
    if (t->count == t->jobs->count)
        return NULL;
    struct slurm_job row = jobs_row(&t->jobs->list[t->count++], t->now_wall_us);
    return t->make(&row);
}

int jobs_print_json(const struct job_query *l, int64_t now_wall_us, json_t *take_answer,
                    json_t *(*make)(const struct slurm_job *row))
{
    struct json_cursor t = { .jobs = l, .now_wall_us = now_wall_us, .make = make };
    return command_print_list(take_answer, next_json, &t);
}

static void add_indices(struct text *t, const struct job_view *v)
{
    if (v->indices)
        text_addf(t, "%s", v->indices);
    else
        text_addf(t, "%u", v->array_index);
}

/* Adds the task indices of `more` to those of `v`. */
static void join(struct job_view *v, const struct job_view *more)
{
    AUTO(job_array) struct job_array a = {};
    AUTO(text) struct text all = TEXT_INIT;
    AUTO(text) struct text words = TEXT_INIT;
    add_indices(&all, v);
    text_add(&all, ",");
    add_indices(&all, more);
    if (job_array_parse(all.buf, &a, NULL) < 0)
        return;
    job_array_add_text(&words, a.indices, a.count);
    /* v->json owns the view's strings */
    (void)json_object_set_new(v->json, "joined", json_string(words.buf));
    v->indices = json_string_value(json_object_get(v->json, "joined"));
}

static bool is_new_task(const struct job_view *v)
{
    return v->array_id && v->state == JOB_PENDING && !v->attempt;
}

void jobs_merge_pending_tasks(struct job_query *l)
{
    size_t kept = 0;
    for (size_t i = 0; i < l->count; i++) {
        struct job_view *last = kept ? &l->list[kept - 1] : NULL;
        if (last && is_new_task(last) && is_new_task(&l->list[i]) &&
            last->array_id == l->list[i].array_id) {
            join(last, &l->list[i]);
            job_view_done(&l->list[i]);
        } else {
            l->list[kept++] = l->list[i];
        }
    }
    l->count = kept;
}

bool jobs_list_has(const char *list, const char *word)
{
    size_t len = word ? strlen(word) : 0;
    if (!list || !*list)
        return true;
    for (const char *p = list; *p && len;) {
        size_t n = strcspn(p, ",");
        if (n == len && strncmp(p, word, len) == 0)
            return true;
        p += n + (p[n] == ',');
    }
    return false;
}

bool jobs_match_qos(const char *list, const struct job_view *v)
{
    return jobs_list_has(list, v->qos && v->qos[0] ? v->qos : QOS_DEFAULT);
}

bool jobs_match_user(const char *users, const struct job_view *v)
{
    auto_free char *uid = text_fmt("%u", (unsigned)v->uid);
    return jobs_list_has(users, v->user) || jobs_list_has(users, uid);
}

void jobs_filter_by_user(const char *users, struct job_filter *ret)
{
    if (users && !strchr(users, ',') && strlen(users) < sizeof ret->user &&
        users[strspn(users, "0123456789")])
        text_fit(ret->user, sizeof ret->user, users);
}
