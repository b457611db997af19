#include "cmd/web/sweep/sweep_json.h"

#include <inttypes.h>
#include <math.h>

#include "base/macros.h"

#define CAUSES_MAX 5u
#define CAUSE_TASKS_MAX 6u /* that a cause names */
#define FNV_OFFSET UINT64_C(14695981039346656037)
#define FNV_PRIME UINT64_C(1099511628211)

static struct job_label label_of(const struct task_result *r)
{
    return job_label_of(r->id, r->array_id, r->array_index);
}

static void put_shared(json_t *out, const char *key, json_t *value)
{
    if (value)
        json_put(out, key, json_incref(value));
}

/* ---- the whole sweep ---- */

void sweep_json_put_summary(json_t *out, const struct named_sweep *s)
{
    json_put_u64(out, "id", s->sweep.id);
    json_put_text(out, "name", s->sweep.name);
    json_put_u64(out, "tasks", s->sweep.count);
    sweep_put_state(out, &s->sweep);
    struct word_counts counts = sweep_count_words(&s->sweep);
    json_put(out, "words", word_counts_to_json(&counts));
    json_put_text(out, "state_word", sweep_state_word(&s->sweep));
}

static void put_progress(json_t *out, const struct sweep *s)
{
    size_t ended = 0, held = 0, held_by_limit = 0, startable = 0;
    for (const struct sweep_task *task = s->tasks; task < s->tasks + s->count; task++) {
        ended += job_state_ended(task->state);
        held += task->held;
        held_by_limit += task->held_by_limit;
        startable += task->word == JOB_WORD_WAITING;
    }
    json_put_u64(out, "ended", ended);
    json_put_u64(out, "held", held);
    json_put_u64(out, "held_by_limit", held_by_limit);
    json_put_u64(out, "startable", startable);
    json_put_bool(out, "can_rerun", sweep_may_rerun(s) && (held_by_limit || sweep_needs_rerun(s)));
}

/* Each commit once, and once more if some tasks had uncommitted changes. */
static json_t *commits_of(const struct task_results *l)
{
    auto_json json_t *seen = json_object();
    json_t *list = json_array();
    for (const struct task_result *r = l->items; r < l->items + l->count; r++) {
        const char *commit = json_get_text(r->git, "commit");
        if (!commit)
            continue;
        json_t *modified = json_object_get(r->git, "modified");
        auto_free char *key =
            text_fmt("%d%d%s", json_is_true(modified), json_is_false(modified), commit);
        json_t *entry = json_object_get(seen, key);
        if (!entry) {
            entry = json_object();
            json_put_text(entry, "commit", commit);
            put_shared(entry, "modified", modified);
            json_put(seen, key, entry);
            json_add(list, json_incref(entry));
        }
        json_put_i64(entry, "tasks", json_get_integer(entry, "tasks") + 1);
    }
    return list;
}

static void put_end(json_t *out, const struct task_result *r)
{
    if (!sweep_is_unsuccessful(r->state))
        return;
    json_put_text(out, "error", r->error);
    json_put_text(out, "reason", r->reason);
    put_shared(out, "reason_facts", r->reason_facts);
}

static json_t *causes_of(const struct task_results *l)
{
    AUTO(error_groups) struct error_groups groups = {};
    json_t *list = json_array();
    error_groups_make(l, &groups);
    for (size_t i = 0; i < groups.count && json_array_size(list) < CAUSES_MAX; i++) {
        const struct error_group *g = &groups.items[i];
        if (!sweep_is_error(g->tasks[0]->state))
            continue;
        json_t *j = json_object(), *labels = json_array();
        for (size_t k = 0; k < MIN_OF(g->count, CAUSE_TASKS_MAX); k++)
            json_add(labels, json_text(label_of(g->tasks[k]).text));
        json_put(j, "labels", labels);
        json_put_u64(j, "tasks", g->count);
        json_put_bool(j, "varies", g->varies);
        put_end(j, g->tasks[0]);
        json_add(list, j);
    }
    return list;
}

/* Returns an object with a key for each parameter: true if its value differs between tasks. */
static json_t *params_of(const struct task_results *l)
{
    auto_json json_t *firsts = json_object();
    json_t *varies = json_object(), *value;
    const char *name;
    for (const struct task_result *r = l->items; r < l->items + l->count; r++) {
        json_object_foreach(r->params, name, value)
        {
            const json_t *first = json_object_get(firsts, name);
            if (!first)
                json_put(firsts, name, json_incref(value));
            if (!first || !json_equal(first, value))
                json_put_bool(varies, name, first != NULL);
        }
    }
    return varies;
}

/* The names of the parameters; with `varying`, only those with several values. */
static json_t *names_of(json_t *params, bool varying)
{
    json_t *list = json_array(), *varies;
    const char *name;
    json_object_foreach(params, name, varies)
    {
        if (!varying || json_is_true(varies))
            json_add(list, json_text(name));
    }
    return list;
}

/* ---- the table ---- */

static json_t *row_to_json(const struct task_result *r)
{
    json_t *j = json_object();
    json_put_text(j, "label", label_of(r).text);
    json_put_nonempty(j, "rerun", r->rerun.text);
    json_put_text(j, "name", r->marked_name);
    put_shared(j, "params", r->params);
    put_shared(j, "unused_params", r->unused_params);
    json_put_text(j, "state", job_state_name(r->state));
    json_put_text(j, "state_word", r->state_word);
    json_put_u64(j, "runs", r->runs);
    if (r->duration_us >= 0)
        json_put_i64(j, "duration_us", r->duration_us);
    json_put_nonzero(j, "gpu_mem_peak_bytes", (int64_t)r->gpu_mem_peak_bytes);
    json_put_text(j, "last_line", r->last_line);
    put_end(j, r);
    return j;
}

static void put_table(json_t *out, const struct task_rows *rows, uint64_t wanted_page)
{
    size_t pages = MAX_OF((rows->count + SWEEP_PAGE_ROWS - 1) / SWEEP_PAGE_ROWS, 1);
    size_t page = MIN_OF(MAX_OF(wanted_page, 1), pages);
    size_t end = MIN_OF(page * SWEEP_PAGE_ROWS, rows->count);
    json_t *list = json_array();
    for (size_t i = (page - 1) * SWEEP_PAGE_ROWS; i < end; i++)
        json_add(list, row_to_json(rows->items[i].task));
    json_put(out, "rows", list);
    json_put_u64(out, "matches", rows->count);
    json_put_u64(out, "page", page);
    json_put_u64(out, "pages", pages);
}

/* ---- the plot ---- */

static uint64_t add_to_hash(uint64_t hash, uint64_t n)
{
    return (hash ^ n) * FNV_PRIME;
}

/* A completed task keeps its values and its result, so the tasks and `x` determine the points. */
static char *version_of(const struct task_rows *rows, const char *x)
{
    uint64_t hash = FNV_OFFSET;
    for (size_t i = 0; i < rows->count; i++)
        if (!isnan(rows->items[i].result))
            hash = add_to_hash(hash, rows->items[i].task->id);
    return text_fmt("%" PRIx64 "%s", hash, x ? x : "");
}

/* Each point is [label, x, y]. Without a parameter, x is the index, or in a batch file the ID. */
static json_t *points_of(const struct task_rows *rows, const char *x, bool of_batch)
{
    json_t *points = json_array();
    for (size_t i = 0; i < rows->count; i++) {
        const struct task_result *r = rows->items[i].task;
        auto_free char *position = text_fmt("%" PRIu64, of_batch ? r->id : r->array_index);
        const char *value = x ? json_get_text(r->params, x) : position;
        double y = rows->items[i].result;
        if (value && !isnan(y))
            json_add(points, json_pack("[oof]", json_text(label_of(r).text), json_text(value), y));
    }
    return points;
}

static size_t count_missing(const struct task_rows *rows)
{
    size_t count = 0;
    for (size_t i = 0; i < rows->count; i++)
        count += rows->items[i].task->state == JOB_COMPLETED && isnan(rows->items[i].result);
    return count;
}

static json_t *plot_of(const struct sweep *s, const struct task_rows *rows, json_t *params,
                       const struct sweep_page *page)
{
    json_t *j = json_object(), *choices = names_of(params, true);
    bool is_chosen = page->x && json_list_has_text(choices, page->x);
    const char *x = is_chosen ? page->x : json_string_value(json_array_get(choices, 0));
    auto_free char *version = version_of(rows, x);
    json_put(j, "choices", choices);
    json_put_text(j, "x", x);
    json_put_text(j, "version", version);
    json_put_u64(j, "missing", count_missing(rows));
    if (!text_same(version, page->plotted))
        json_put(j, "points", points_of(rows, x, s->of_batch));
    return j;
}

static json_t *waiting_of(json_t *job)
{
    json_t *j = json_object();
    put_shared(j, "reason", json_object_get(job, "reason"));
    put_shared(j, "reason_facts", json_object_get(job, "reason_facts"));
    put_shared(j, "expected_start_wall_us", json_object_get(job, "expected_start_wall_us"));
    return j;
}

json_t *sweep_json_of_page(const struct named_sweep *s, const struct sweep_page *page)
{
    AUTO(task_rows) struct task_rows rows = {};
    auto_json json_t *params = params_of(&s->results);
    json_t *j = json_object();
    sweep_json_put_summary(j, s);
    put_progress(j, &s->sweep);
    json_put_text(j, "user", s->user);
    json_put_u64(j, "uid", s->sweep.uid);
    json_put_bool(j, "of_batch", s->sweep.of_batch);
    json_put_bool(j, "expired", s->has_expired);
    if (s->has_unread)
        json_put_u64(j, "read", s->results.count);
    else
        json_put(j, "gpu_hours", json_real(task_results_gpu_hours(&s->results)));
    json_put(j, "commits", commits_of(&s->results));
    json_put(j, "causes", causes_of(&s->results));
    json_put(j, "params", names_of(params, false));
    if (s->waiting)
        json_put(j, "waiting", waiting_of(s->waiting));
    task_rows_select(&s->results, &page->query, &rows);
    if (rows.has_results)
        json_put(j, "plot", plot_of(&s->sweep, &rows, params, page));
    task_rows_sort(&rows, &page->query);
    put_table(j, &rows, page->number);
    return j;
}
