#include "cmd/web/sweep/named_sweep.h"

#include <errno.h>
#include <inttypes.h>

#include "base/map.h"
#include "client/sweep/expired_jobs.h"
#include "core/job/sweep/view_tasks.h"

#define FIRST_PART_TASKS 400u

struct label {
    uint64_t id;
    struct job_array indices; /* empty: the whole sweep */
};

static void label_done(struct label *l)
{
    job_array_done(&l->indices);
}

static int parse_label(const char *text, struct label *ret, struct err *e)
{
    AUTO(job_ids) struct job_ids ids = {};
    if (!text || !job_ids_add_word(&ids, text))
        return err_set(e, -EINVAL, "write a job as 41, and tasks as 41_7 or 41_[3-9]");
    ret->id = ids.items[0].id;
    return ids.items[0].indices ? job_array_parse(ids.items[0].indices, &ret->indices, e) : 0;
}

static int no_such_task(const struct label *l, struct err *e)
{
    return err_set(e, -ENOENT, "job %" PRIu64 " has no such task", l->id);
}

void named_sweep_done(struct named_sweep *s)
{
    sweep_done(&s->sweep);
    task_results_done(&s->results);
    free(s->user);
    json_decref(s->waiting);
    *s = (struct named_sweep){};
}

bool named_sweep_is_running(const struct named_sweep *s)
{
    return sweep_state(&s->sweep) == JOB_RUNNING;
}

/* ---- states ---- */

static bool is_named(const struct label *l, const struct expired_task *task)
{
    bool is_of_array = task->array_id == l->id || task->latest.array_id == l->id;
    return is_of_array && job_array_position(&l->indices, task->latest.array_index) >= 0;
}

/* `e` already says that there is no such job. */
static int read_expired(struct client *c, const struct label *l, struct named_sweep *ret,
                        struct err *e)
{
    AUTO(expired_tasks) struct expired_tasks tasks = {};
    size_t kept = 0;
    int r = expired_read_sweep(c, l->id, &tasks, e);
    if (r < 0)
        return r;
    for (size_t i = 0; i < tasks.count; i++)
        if (!l->indices.count || is_named(l, &tasks.items[i]))
            tasks.items[kept++] = tasks.items[i];
        else
            job_view_done(&tasks.items[i].latest);
    tasks.count = kept;
    if (!kept)
        return -ENOENT;
    expired_add_results(&tasks, 0, &ret->sweep, &ret->results);
    ret->sweep.uid = tasks.items[0].latest.uid;
    ret->sweep.is_part = l->indices.count > 0;
    ret->user = text_dup(tasks.items[0].latest.user);
    ret->has_expired = true;
    return 0;
}

static int read_part(struct client *c, const struct label *l, const struct job_view *first,
                     struct sweep *s, struct err *e)
{
    size_t kept = 0;
    if (first->array_id != first->id)
        return no_such_task(l, e);
    int r = sweep_read(c, first, SWEEP_OF_ARRAY, s, e);
    if (r < 0)
        return r;
    for (size_t i = 0; i < s->count; i++)
        if (job_array_position(&l->indices, s->tasks[i].array_index) >= 0)
            s->tasks[kept++] = s->tasks[i];
    s->count = kept;
    s->is_part = true;
    return kept ? 0 : no_such_task(l, e);
}

int named_sweep_read(struct client *c, const char *label, struct named_sweep *ret, struct err *e)
{
    AUTO(label) struct label l = {};
    AUTO(job_view) struct job_view v = {};
    int r = parse_label(label, &l, e);
    if (r == 0)
        r = client_job(c, l.id, &v, e);
    if (r < 0)
        return r == -ENOENT ? read_expired(c, &l, ret, e) : r;
    ret->user = text_dup(v.user);
    if (l.indices.count)
        return read_part(c, &l, &v, &ret->sweep, e);
    bool is_later_line = v.batch_id && v.batch_id != v.id;
    return sweep_read_original(c, &v, is_later_line ? SWEEP_OF_ARRAY : SWEEP_OF_BATCH, &ret->sweep,
                               e);
}

int named_sweep_find_task(struct client *c, const char *label, uint64_t *ret_id, struct err *e)
{
    AUTO(label) struct label l = {};
    AUTO(job_view) struct job_view v = {};
    AUTO(job_array) struct job_array all = {};
    int r = parse_label(label, &l, e);
    if (r == 0)
        r = client_job(c, l.id, &v, e);
    if (r < 0)
        return r;
    if (l.indices.count != 1 || v.array_id != v.id)
        return no_such_task(&l, e);
    if (view_tasks_read(&v, &all, e) < 0)
        return e->code;
    int64_t position = job_array_position(&all, l.indices.indices[0]);
    if (position < 0)
        return no_such_task(&l, e);
    *ret_id = job_array_task_id(&all, v.id, (size_t)position);
    return 0;
}

/* ---- results ---- */

static bool is_unchanged(const struct sweep_task *now, const struct sweep_task *before)
{
    if (now->state != JOB_PENDING && !job_state_ended(now->state))
        return false;
    if (now->run_id != before->run_id || now->runs != before->runs)
        return false;
    return now->word == before->word && now->held == before->held;
}

/* Fills `ret` with the results of `earlier` that are still right, by the IDs of their tasks. */
static void find_unchanged(const struct sweep *s, struct named_sweep *earlier, struct map *ret)
{
    AUTO(map) struct map before = MAP_INIT, results = MAP_INIT;
    for (size_t i = 0; i < earlier->sweep.count; i++)
        map_put(&before, earlier->sweep.tasks[i].id, &earlier->sweep.tasks[i]);
    for (size_t i = 0; i < earlier->results.count; i++)
        map_put(&results, earlier->results.items[i].id, &earlier->results.items[i]);
    for (const struct sweep_task *task = s->tasks; task < s->tasks + s->count; task++) {
        struct task_result *result = map_get(&results, task->id);
        if (result && is_unchanged(task, map_get(&before, task->id)))
            map_put(ret, task->id, result);
    }
}

static json_t *first_waiting(struct client *c, const struct sweep *s)
{
    AUTO(job_view) struct job_view v = {};
    for (size_t i = 0; i < s->count; i++)
        if (s->tasks[i].state == JOB_PENDING)
            return client_job(c, s->tasks[i].run_id, &v, NULL) < 0 ? NULL : json_incref(v.json);
    return NULL;
}

/* Chooses among the tasks that are not `known`. Returns false if it has left some out. */
static bool choose_unread(const struct sweep *s, const struct map *known, bool *wanted)
{
    size_t room = FIRST_PART_TASKS + 2 * known->count, unread = 0;
    for (int errors = 1; errors >= 0; errors--)
        for (size_t i = 0; i < s->count; i++)
            if (sweep_is_error(s->tasks[i].state) == errors && !map_get(known, s->tasks[i].id))
                wanted[i] = unread++ < room;
    return unread <= room;
}

/* Replaces the results by the `known` ones, which it moves, and by a part of the others. */
static int read_unknown(struct client *c, struct named_sweep *s, struct map *known, struct err *e)
{
    AUTO(task_results) struct task_results fresh = {};
    struct sweep *sweep = &s->sweep;
    auto_free bool *wanted = mem_new((sweep->count + 1) * sizeof *wanted);
    bool is_rest = choose_unread(sweep, known, wanted);
    sweep->omits_wait_reasons = true;
    int r = task_results_read(c, sweep, wanted, &fresh, e);
    if (r < 0)
        return r;
    for (size_t i = 0; i < fresh.count; i++)
        map_put(known, fresh.items[i].id, &fresh.items[i]);
    struct task_results all = {};
    ARRAY_ROOM(all.items, all.alloc, known->count + 1);
    for (size_t i = 0; i < sweep->count; i++) {
        struct task_result *result = map_get(known, sweep->tasks[i].id);
        if (!result)
            continue;
        all.items[all.count++] = *result;
        *result = (struct task_result){};
    }
    task_results_forget_common_logs(all.items, all.count);
    task_results_done(&s->results);
    s->results = all;
    s->has_unread =
        !is_rest && fresh.count; /* none is left to read if the sweep has just expired */
    return 0;
}

int named_sweep_read_results(struct client *c, struct named_sweep *s, struct named_sweep *earlier,
                             struct err *e)
{
    AUTO(map) struct map known = MAP_INIT;
    if (s->has_expired)
        return 0;
    find_unchanged(&s->sweep, earlier, &known);
    s->waiting = first_waiting(c, &s->sweep);
    return read_unknown(c, s, &known, e);
}

int named_sweep_read_more(struct client *c, struct named_sweep *s, struct err *e)
{
    AUTO(map) struct map known = MAP_INIT;
    for (size_t i = 0; i < s->results.count; i++)
        map_put(&known, s->results.items[i].id, &s->results.items[i]);
    return read_unknown(c, s, &known, e);
}
