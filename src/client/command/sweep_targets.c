#include "client/command/sweep_targets.h"

#include <errno.h>
#include <inttypes.h>

#include "base/map.h"
#include "base/location/id_prefix.h"
#include "client/rpc/outage.h"
#include "client/rpc/single_request.h"
#include "core/job/job_array.h"
#include "core/job/state_words.h"

#define IDS_EXAMINED_MAX 100 /* A longer list comes from a script, and each ID takes a request. */
#define COPIES_SOUGHT 100    /* among this many of the owner's later jobs */

static bool is_in_part(const struct sweep_task *task, enum sweep_part part)
{
    switch (part) {
    case SWEEP_UNFINISHED:
        return !job_state_ended(task->state);
    case SWEEP_PENDING:
        return task->state == JOB_PENDING && !task->has_run;
    case SWEEP_HELD_BY_LIMIT:
        return task->held_by_limit;
    case SWEEP_UNSUCCESSFUL:
        return sweep_task_needs_rerun(task);
    case SWEEP_ALL:
        break;
    }
    return true;
}

/* The end of the tasks that were first submitted in one array with `task`. */
static const struct sweep_task *end_of_array(const struct sweep *s, const struct sweep_task *task)
{
    uint64_t array_id = task->array_id;
    while (task < s->tasks + s->count && task->array_id == array_id)
        task++;
    return task;
}

/* True if the ID of the array would also reach `task`, which is not wanted. */
static bool is_in_the_way(const struct sweep_task *task, enum sweep_part part)
{
    if (part == SWEEP_HELD_BY_LIMIT)
        return task->held && !task->held_by_limit;
    return part == SWEEP_UNSUCCESSFUL && task->run_id != task->id && is_in_part(task, part);
}

/* A rerun's array may also have copies of tasks that are no part of the sweep. */
static bool needs_indices(const struct sweep *s, const struct sweep_task *task,
                          enum sweep_part part)
{
    if (!task->array_id)
        return false;
    if (task->run_id != task->id || s->is_part)
        return true;
    for (size_t i = 0; i < s->count; i++)
        if (s->tasks[i].array_id == task->array_id && is_in_the_way(&s->tasks[i], part))
            return true;
    return false;
}

static char *indices_from(const struct sweep *s, const struct sweep_task *first,
                          enum sweep_part part)
{
    struct text t = TEXT_INIT;
    const struct sweep_task *end = end_of_array(s, first);
    auto_free uint32_t *indices = mem_new((size_t)(end - first) * sizeof *indices);
    size_t count = 0;
    for (const struct sweep_task *task = first; task < end; task++)
        if (task->submission == first->submission && is_in_part(task, part))
            indices[count++] = task->array_index;
    job_array_add_text(&t, indices, count);
    return text_take(&t);
}

/* Leaves out the runs of `batches`, a set of batch files. */
static void add_targets(const struct sweep *s, enum sweep_part part, const struct map *batches,
                        struct job_ids *ret)
{
    AUTO(map) struct map added = MAP_INIT;
    for (size_t i = 0; i < s->count; i++) {
        struct sweep_task *task = &s->tasks[i];
        uint64_t id = part == SWEEP_ALL ? task->run_id : task->submission;
        bool is_in_batch = task->batch_id && map_get(batches, task->batch_id);
        if (!is_in_part(task, part) || is_in_batch || map_get(&added, id))
            continue;
        map_put(&added, id, task);
        struct job_id_arg *item = job_ids_add(ret, id);
        item->by_index = part == SWEEP_ALL && ret->names_tasks && task->array_id;
        if (part != SWEEP_ALL && needs_indices(s, task, part))
            item->indices = indices_from(s, task, part);
    }
}

void sweep_add_targets(const struct sweep *s, enum sweep_part part, struct job_ids *ret)
{
    const struct map none = MAP_INIT;
    add_targets(s, part, &none, ret);
}

/* A batch of reruns may also have copies that are no part of the sweep. */
static bool is_batch_within(struct client *c, const struct sweep *s, const struct sweep_task *task)
{
    AUTO(job_view) struct job_view run = {};
    AUTO(sweep) struct sweep whole = {};
    if (task->batch_id == s->id)
        return true;
    return client_job(c, task->run_id, &run, NULL) == 0 &&
           sweep_read_original(c, &run, SWEEP_OF_BATCH, &whole, NULL) == 0 && whole.id == s->id;
}

/* Appends an item for each such batch file that has a target, and adds it to the set `batches`. */
static void add_batches(struct client *c, const struct sweep *s, enum sweep_part part,
                        struct map *batches, struct job_ids *ret)
{
    AUTO(map) struct map examined = MAP_INIT;
    for (size_t i = 0; i < s->count; i++) {
        struct sweep_task *task = &s->tasks[i];
        if (!task->batch_id || !is_in_part(task, part) || map_get(&examined, task->batch_id))
            continue;
        map_put(&examined, task->batch_id, task);
        if (!is_batch_within(c, s, task))
            continue;
        map_put(batches, task->batch_id, task);
        job_ids_add(ret, task->run_id)->batch_id = task->batch_id;
    }
}

void sweep_add_targets_in_batches(struct client *c, const struct sweep *s, enum sweep_part part,
                                  struct job_ids *ret)
{
    AUTO(map) struct map batches = MAP_INIT;
    if (ret->takes_batches)
        add_batches(c, s, part, &batches, ret);
    add_targets(s, part, &batches, ret);
}

/* A lookup takes several requests, and divvy wait must outlast a restart between them. */
static int read_across_restart(struct client *c, const struct job_view *member, struct sweep *ret,
                               struct err *e)
{
    struct outage outage = {};
    for (;;) {
        AUTO(job_view) struct job_view probe = {};
        int r = sweep_read_original(c, member, SWEEP_OF_BATCH, ret, e);
        if (client_is_connected(c) || !outage_should_retry(&outage, r))
            return r;
        sweep_done(ret);
        r = client_job_with_retry(c, member->id, &probe, e);
        if (r < 0)
            return r;
    }
}

/* `seen` is the set of the sweeps that have been added. */
static int add_sweep(struct client *c, uint64_t id, enum sweep_part part, struct map *seen,
                     struct job_ids *ret, struct err *e)
{
    static const char *const words[] = { "known", "waiting or running", "waiting", "held",
                                         "unsuccessful" };
    AUTO(job_view) struct job_view v = {};
    AUTO(sweep) struct sweep sweep = {};
    size_t before = ret->count;
    int r = client_job_with_retry(c, id, &v, e);
    if (r < 0 || map_get(seen, job_sweep_id(&v.facts)))
        return r;
    r = read_across_restart(c, &v, &sweep, e);
    if (r < 0 || map_get(seen, sweep.id))
        return r;
    map_put(seen, sweep.id, ret);
    map_put(seen, job_sweep_id(&v.facts), ret);
    sweep_add_targets_in_batches(c, &sweep, part, ret);
    if (ret->count > before)
        return 0;
    if (sweep.of_batch)
        return err_set(e, -EALREADY, "no job of sweep %" PRIu64 " is %s", sweep.id, words[part]);
    if (part == SWEEP_PENDING && !v.array_id && job_is_between_runs(&v.facts))
        return err_set(e, -EBUSY, "job %" PRIu64 " has started; to reach it, leave out --sweep",
                       v.id);
    job_ids_add(ret, v.array_id ? v.array_id : v.id); /* divvyd says why there is nothing to do. */
    return 0;
}

int job_ids_expand_sweeps(const struct session *s, struct client *c, enum sweep_part part,
                          struct job_ids *l)
{
    if (!l->sweep)
        return STATUS_OK;
    AUTO(job_ids) struct job_ids asked = job_ids_take_items(l);
    AUTO(map) struct map seen = MAP_INIT;
    struct err e = ERR_INIT;
    int r = s->cluster ? err_set(&e, -EINVAL, "--sweep has no equivalent on a Slurm cluster") : 0;
    for (size_t i = 0; r == 0 && i < asked.count; i++)
        r = add_sweep(c, asked.items[i].id, part, &seen, l, &e);
    if (r < 0)
        job_ids_done(l);
    return r < 0 ? subcommand_fail(s, &e) : STATUS_OK;
}

/* ---- reruns that a plain ID leaves out ---- */

/* This is much cheaper than reading the ended tasks of a large array. */
static bool may_have_unfinished_copy(struct client *c, const struct job_view *v)
{
    AUTO(job_list) struct job_list page = {};
    struct job_filter f = {
        .has_uid = true, .uid = v->uid, .after = v->id, .fold = true, .limit = COPIES_SOUGHT
    };
    int more = client_jobs(c, &f, &page, NULL);
    for (size_t i = 0; i < page.count; i++)
        if (page.jobs[i].copy_of)
            return true;
    return more > 0;
}

/* Returns the job or array of such a rerun, or 0. */
static uint64_t unfinished_rerun(struct client *c, const struct job_id_arg *id,
                                 const struct job_view *v)
{
    AUTO(sweep) struct sweep sweep = {};
    AUTO(job_array) struct job_array named = {};
    if (v->array_id != v->id || id->by_index)
        return job_state_ended(v->rerun.state) ? 0 : v->rerun.id;
    if (id->indices && job_array_parse(id->indices, &named, NULL) < 0)
        return 0;
    if (!may_have_unfinished_copy(c, v) || sweep_read(c, v, SWEEP_OF_ARRAY, &sweep, NULL) < 0)
        return 0;
    for (size_t i = 0; i < sweep.count; i++) {
        const struct sweep_task *task = &sweep.tasks[i];
        bool is_named = !id->indices || job_array_position(&named, task->index) >= 0;
        if (is_named && task->run_id != task->id && !job_state_ended(task->state))
            return task->submission;
    }
    return 0;
}

static bool has_id(const struct job_ids *l, uint64_t id)
{
    for (size_t i = 0; i < l->count; i++)
        if (l->items[i].id == id)
            return true;
    return false;
}

void sweep_note_omitted_reruns(struct client *c, const struct job_ids *l)
{
    if (l->sweep || l->count > IDS_EXAMINED_MAX || client_has_backend(c))
        return;
    for (size_t i = 0; i < l->count; i++) {
        AUTO(job_view) struct job_view v = {};
        if (client_job(c, l->items[i].id, &v, NULL) < 0)
            return;
        uint64_t rerun = unfinished_rerun(c, &l->items[i], &v);
        if (rerun && !has_id(l, rerun))
            subcommand_note("this leaves out %s%" PRIu64 ", a rerun of %s%" PRIu64
                            " that has not ended; add --sweep to include reruns",
                            id_prefix("#"), rerun, id_prefix("#"), v.id);
    }
}
