#include "client/sweep/expired_jobs.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/macros.h"
#include "client/render/table.h"
#include "client/rpc/reason_format.h"
#include "core/job/attempt_time.h"
#include "core/job/job_array.h"

#define PAGE_RUNS 1000

void expired_tasks_done(struct expired_tasks *l)
{
    for (size_t i = 0; i < l->count; i++)
        job_view_done(&l->items[i].latest);
    free(l->items);
    *l = (struct expired_tasks){};
}

/* Tasks end roughly in the order of their IDs, so the search begins at the end. */
static struct expired_task *find_or_add(struct expired_tasks *l, uint64_t id)
{
    size_t at = l->count;
    while (at && l->items[at - 1].id > id)
        at--;
    if (at && l->items[at - 1].id == id)
        return &l->items[at - 1];
    ARRAY_ROOM(l->items, l->alloc, l->count + 1);
    memmove(&l->items[at + 1], &l->items[at], (l->count++ - at) * sizeof *l->items);
    l->items[at] = (struct expired_task){ .id = id };
    return &l->items[at];
}

static int add_run(struct expired_tasks *l, json_t *row, struct err *e)
{
    struct job_view run;
    if (job_view_from_json(row, &run, e) < 0)
        return err_wrap(e, -EREMOTEIO, "divvyd's response");
    client_format_job_reason(&run);
    const json_t *original = json_object_get(row, "rerun_of");
    struct expired_task *task =
        find_or_add(l, original ? (uint64_t)json_get_integer(original, "id") : run.id);
    task->array_id = original ? (uint64_t)json_get_integer(original, "array_id") : run.array_id;
    task->runs++;
    task->duration_us += job_view_attempt_run_us(&run, run.end_wall_us);
    task->gpu_hours +=
        json_number_value(json_object_get(json_object_get(row, "usage"), "held_card_hours"));
    job_view_done(&task->latest);
    task->latest = run;
    return 0;
}

static int read_runs(struct client *c, const char *filter, uint64_t id, struct expired_tasks *ret,
                     struct err *e)
{
    json_int_t after = 0;
    int r = 0;
    do {
        auto_json json_t *page = NULL;
        auto_free char *path = text_fmt("/v1/history?%s=%" PRIu64 "&limit=%d&after=%lld", filter,
                                        id, PAGE_RUNS, (long long)after);
        r = client_get(c, path, &page, e);
        const json_t *rows = json_object_get(page, "jobs");
        for (size_t i = 0; r == 0 && i < json_array_size(rows); i++)
            r = add_run(ret, json_array_get(rows, i), e);
        after = json_get_integer(page, "next");
    } while (r == 0 && after);
    return r;
}

int expired_read_job(struct client *c, uint64_t id, struct expired_tasks *ret, struct err *e)
{
    return read_runs(c, "job_id", id, ret, e);
}

int expired_read_sweep(struct client *c, uint64_t id, struct expired_tasks *ret, struct err *e)
{
    size_t kept = 0;
    int r = read_runs(c, "sweep_of", id, ret, e);
    for (size_t i = 0; i < ret->count; i++)
        if (json_object_get(ret->items[i].latest.json, "dropped"))
            job_view_done(&ret->items[i].latest);
        else
            ret->items[kept++] = ret->items[i];
    ret->count = kept;
    return r;
}

/* Returns false, and adds nothing, unless the item has indices and names expired tasks. */
static bool add_expired_tasks(struct client *c, const struct job_id_arg *item, struct job_ids *ret)
{
    AUTO(job_view) struct job_view kept = {};
    AUTO(job_array) struct job_array wanted = {};
    AUTO(expired_tasks) struct expired_tasks l = {};
    size_t before = ret->count;
    if (!item->indices || client_job(c, item->id, &kept, NULL) != -ENOENT)
        return false;
    if (job_array_parse(item->indices, &wanted, NULL) < 0 ||
        read_runs(c, "sweep_of", item->id, &l, NULL) < 0)
        return false;
    for (size_t i = 0; i < l.count; i++) {
        const struct job_view *latest = &l.items[i].latest;
        bool is_rerun = latest->array_id == item->id;
        bool is_of_array = is_rerun || l.items[i].array_id == item->id;
        if (is_of_array && job_array_position(&wanted, latest->array_index) >= 0)
            job_ids_add(ret, is_rerun ? latest->id : l.items[i].id)->by_index = true;
    }
    return ret->count > before;
}

void expired_resolve_indices(struct client *c, struct job_ids *ids)
{
    AUTO(job_ids) struct job_ids typed = job_ids_take_items(ids);
    for (size_t i = 0; i < typed.count; i++)
        if (!add_expired_tasks(c, &typed.items[i], ids))
            job_ids_add_copy(ids, &typed.items[i]);
}

static void make_result(const struct expired_task *task, struct task_result *ret)
{
    task_result_make(&task->latest, ret);
    if (task->latest.id != task->id)
        ret->rerun = job_label(&task->latest.facts);
    ret->id = task->id;
    ret->array_id = task->array_id;
    ret->runs = task->runs;
    ret->duration_us = task->duration_us;
    ret->gpu_hours = task->gpu_hours;
}

static char *indices_of(const struct sweep *s)
{
    struct text t = TEXT_INIT;
    auto_free uint32_t *indices = mem_new(s->count * sizeof *indices);
    for (size_t i = 0; i < s->count; i++)
        indices[i] = s->tasks[i].array_index;
    job_array_add_text(&t, indices, s->count);
    return text_take(&t);
}

static void add_member(struct sweep *s, const struct expired_task *task, uint64_t array_id)
{
    const struct job_view *v = &task->latest;
    if (!s->count) {
        s->id = array_id ? array_id : (uint64_t)json_get_integer(v->json, "sweep_id");
        s->name = text_sanitize_for_terminal(v->name);
    }
    s->of_batch |= task->array_id != s->id;
    ARRAY_ROOM(s->tasks, s->alloc, s->count + 1);
    s->tasks[s->count++] = (struct sweep_task){ .id = task->id,
                                                .run_id = v->id,
                                                .state = v->state,
                                                .word = job_word_of_state(v->state),
                                                .array_index = v->array_index };
}

void expired_add_results(const struct expired_tasks *l, uint64_t array_id, struct sweep *ret_sweep,
                         struct task_results *results)
{
    size_t first = results->count;
    for (size_t i = 0; i < l->count; i++) {
        if (array_id && l->items[i].array_id != array_id)
            continue;
        add_member(ret_sweep, &l->items[i], array_id);
        ARRAY_ROOM(results->items, results->alloc, results->count + 1);
        make_result(&l->items[i], &results->items[results->count++]);
    }
    if (!ret_sweep->count)
        return;
    task_results_forget_common_logs(results->items + first, ret_sweep->count);
    ret_sweep->array = ret_sweep->of_batch ? NULL : indices_of(ret_sweep);
}
