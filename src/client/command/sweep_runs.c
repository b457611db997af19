#include "client/command/sweep_runs.h"

#include <errno.h>
#include <string.h>

#include "base/macros.h"
#include "base/map.h"
#include "client/command/cluster.h"
#include "client/render/table.h"
#include "client/rpc/single_request.h"
#include "core/job/job_array.h"
#include "core/job/sweep/view_tasks.h"

#define UNLISTED JOB_STATES /* in place of a state */
#define PAGE_JOBS 1000u
#define PAGE_PENDING_JOBS 64u /* divvyd explains only this many pending jobs in a list */
#define PAGE_GAP_JOBS 16      /* a new request is cheaper than listing more unwanted jobs */

void sweep_done(struct sweep *s)
{
    free(s->name);
    free(s->array);
    free(s->tasks);
    *s = (struct sweep){};
}

static void add_task(struct sweep *s, uint64_t id, uint32_t index, enum job_state state)
{
    ARRAY_ROOM(s->tasks, s->alloc, s->count + 1);
    s->tasks[s->count++] = (struct sweep_task){ .id = id,
                                                .index = index,
                                                .run_id = id,
                                                .state = state,
                                                .array_id = s->id,
                                                .array_index = index,
                                                .submission = s->id };
}

static int by_id(const void *key, const void *task)
{
    uint64_t x = *(const uint64_t *)key, y = ((const struct sweep_task *)task)->id;
    return x < y ? -1 : x > y;
}

bool sweep_is_held_by_limit(const struct job_view *v)
{
    return v->state == JOB_PENDING && v->hold == JOB_HOLD_MAX_FAILURES;
}

enum withdrawal sweep_withdrawal_of(const struct job_view *v)
{
    const json_t *why = json_object_get(v->json, "reason_facts");
    return v->state == JOB_CANCELLED ? withdrawal_of(why) : WITHDRAWAL_NONE;
}

static void record_run(struct sweep_task *task, const struct job_view *v)
{
    task->state = job_view_latest_state(v);
    task->word = v->rerun.id ? job_word_of_state(task->state) : job_word_of(&v->facts, v->paused);
    task->withdrawal = v->rerun.id ? WITHDRAWAL_NONE : sweep_withdrawal_of(v);
    task->batch_id = v->rerun.id ? 0 : v->batch_id;
    task->has_run = !v->rerun.id && v->has_run;
    task->held = v->hold && !job_state_ended(v->state);
    task->held_by_limit = sweep_is_held_by_limit(v);
    if (v->id == task->id) {
        task->runs = (uint32_t)json_get_integer(v->json, "runs");
        task->ended_runs_us = json_get_integer(v->json, "ended_runs_us");
        task->ended_gpu_hours = json_number_value(json_object_get(v->json, "ended_gpu_hours"));
    }
    if (v->rerun.id)
        task->run_id = v->rerun.id;
}

/* `v` is one task, or several pending ones. Tasks that cannot be identified stay unlisted. */
static bool record_state(struct sweep *s, const struct job_view *v)
{
    AUTO(job_array) struct job_array folded = {};
    struct sweep_task *task = bsearch(&v->id, s->tasks, s->count, sizeof *task, by_id);
    if (!task)
        return true;
    record_run(task, v);
    if (v->indices && job_array_parse(v->indices, &folded, NULL) < 0)
        return false;
    for (size_t left = folded.count; left && task < s->tasks + s->count; task++) {
        if (job_array_position(&folded, task->index) < 0)
            continue;
        record_run(task, v);
        left--;
    }
    return true;
}

/*
 * Records the tasks that are in one of the `wanted` states (as in job_filter). Clears *is_complete
 * if it may have missed one.
 */
static int list_tasks(struct client *c, struct sweep *s, uint32_t wanted, bool *is_complete,
                      struct err *e)
{
    struct job_filter f = {
        .has_uid = true, .uid = s->uid, .states = wanted, .after = s->id - 1, .fold = !s->of_batch
    };
    int r = 1;
    if (client_has_backend(c) || !s->count) { /* Slurm's tasks are read one by one */
        *is_complete = false;
        return 0;
    }
    while (r > 0 && f.after < s->tasks[s->count - 1].id) {
        AUTO(job_list) struct job_list page = {};
        r = client_jobs(c, &f, &page, e);
        for (size_t i = 0; i < page.count; i++)
            if (!record_state(s, &page.jobs[i]))
                *is_complete = false;
    }
    return r < 0 ? r : 0;
}

/* Unlisted tasks have completed if the lists were complete. Otherwise they are asked for. */
static int read_unlisted(struct client *c, struct sweep *s, bool is_complete, struct err *e)
{
    size_t kept = 0;
    for (size_t i = 0; i < s->count; i++) {
        AUTO(job_view) struct job_view v = { .state = JOB_COMPLETED };
        struct sweep_task task = s->tasks[i];
        int r = task.state == UNLISTED && !is_complete ? client_job(c, task.id, &v, e) : 0;
        if (r == -ENOENT)
            continue; /* past the retention time */
        if (r < 0)
            return r;
        if (task.state == UNLISTED)
            record_run(&task, &v);
        s->tasks[kept++] = task;
    }
    s->count = kept;
    return 0;
}

/* The order of the two lists covers tasks that end meanwhile. */
static int read_array(struct client *c, const struct job_view *member, struct sweep *s,
                      struct err *e)
{
    AUTO(job_array) struct job_array all = {};
    bool is_complete = true;
    int r = view_tasks_read(member, &all, e);
    if (r < 0)
        return r;
    for (size_t i = 0; i < all.count; i++) {
        uint64_t id = job_array_task_id(&all, s->id, i);
        add_task(s, cluster_job_key(c, id, s->id, all.indices[i]), all.indices[i], UNLISTED);
    }
    r = list_tasks(c, s, 0, &is_complete, e);
    if (r == 0)
        r = list_tasks(c, s, JOB_STATES_ENDED & ~(1u << JOB_COMPLETED), &is_complete, e);
    return r < 0 ? r : read_unlisted(c, s, is_complete, e);
}

static void add_member(const struct job_view *v, struct sweep *s)
{
    s->auto_sized |= v->array_id && v->request.auto_mem;
    add_task(s, v->id, (uint32_t)v->id, v->state);
    struct sweep_task *task = &s->tasks[s->count - 1];
    task->array_id = v->array_id;
    task->array_index = v->array_index;
    task->submission = v->array_id ? v->array_id : v->id;
    record_run(task, v);
}

static int read_tasks(struct client *c, const struct job_view *member, enum sweep_scope scope,
                      struct sweep *ret, struct err *e)
{
    ret->uid = member->uid;
    ret->name = text_sanitize_for_terminal(member->name);
    ret->is_visible = member->argv != NULL;
    ret->of_batch = member->batch_id && (scope == SWEEP_OF_BATCH || !member->array);
    if (ret->of_batch) {
        ret->id = member->batch_id;
        struct job_filter f = { .states = JOB_STATES_ALL, .batch_id = ret->id };
        f.after = ret->id - 1;
        AUTO(job_walk) struct job_walk walk = { c, f, e };
        for (const struct job_view *v; (v = job_walk_next(&walk));)
            add_member(v, ret);
        return walk.error;
    }
    if (member->array) {
        ret->id = member->array_id;
        ret->auto_sized = member->request.auto_mem;
        ret->array = text_dup(member->array);
        return read_array(c, member, ret, e);
    }
    ret->id = member->id;
    add_member(member, ret);
    return 0;
}

static void record_rerun(size_t task, const struct job_view *run, void *arg)
{
    struct sweep *s = arg;
    s->tasks[task].submission = run->array_id ? run->array_id : run->id;
    if (!run->rerun.id) /* Otherwise it was rerun just now, which the next lookup will find. */
        record_run(&s->tasks[task], run);
}

static void remove_dropped(struct sweep *s)
{
    size_t kept = 0;
    for (size_t i = 0; i < s->count; i++)
        if (s->tasks[i].withdrawal != WITHDRAWAL_DROPPED)
            s->tasks[kept++] = s->tasks[i];
    s->count = kept;
}

int sweep_read(struct client *c, const struct job_view *member, enum sweep_scope scope,
               struct sweep *ret, struct err *e)
{
    int r = read_tasks(c, member, scope, ret, e);
    if (r < 0)
        return r;
    auto_free bool *wanted = mem_new((ret->count + 1) * sizeof *wanted);
    for (size_t i = 0; i < ret->count; i++)
        wanted[i] =
            ret->tasks[i].run_id != ret->tasks[i].id && ret->tasks[i].state != JOB_COMPLETED;
    r = sweep_each_run(c, ret, wanted, record_rerun, ret, e);
    remove_dropped(ret);
    return r;
}

static bool has_all_runs_of(struct sweep *s, const struct sweep *part)
{
    AUTO(map) struct map runs = MAP_INIT;
    for (size_t i = 0; i < s->count; i++)
        map_put(&runs, s->tasks[i].run_id, &s->tasks[i]);
    for (size_t i = 0; i < part->count; i++)
        if (!map_get(&runs, part->tasks[i].run_id))
            return false;
    return true;
}

int sweep_read_original(struct client *c, const struct job_view *member, enum sweep_scope scope,
                        struct sweep *ret, struct err *e)
{
    int r = sweep_read(c, member, scope, ret, e);
    for (uint64_t id = member->copy_of; r == 0 && id;) {
        AUTO(job_view) struct job_view copied = {};
        AUTO(sweep) struct sweep earlier = {};
        r = client_job(c, id, &copied, e);
        if (r == -ENOENT)
            return 0; /* It has expired. */
        if (r == 0)
            r = sweep_read(c, &copied, scope, &earlier, e);
        if (r == 0 && has_all_runs_of(&earlier, ret)) {
            struct sweep part = *ret;
            *ret = earlier;
            earlier = part;
        }
        id = copied.copy_of < id ? copied.copy_of : 0;
    }
    return r;
}

int sweep_update(struct client *c, struct sweep *s, struct err *e)
{
    AUTO(sweep) struct sweep next = *s; /* `s` stays as it is after a failure */
    bool is_complete = true;
    next.name = next.array = NULL;
    next.tasks = mem_dup(s->tasks, s->count * sizeof *s->tasks);
    for (size_t i = 0; i < next.count; i++)
        if (!job_state_ended(next.tasks[i].state))
            next.tasks[i].state = UNLISTED;
    int r = list_tasks(c, &next, 0, &is_complete, e);
    if (r == 0)
        r = read_unlisted(c, &next, false, e);
    if (r < 0)
        return r;
    free(s->tasks);
    s->tasks = take_ptr(next.tasks);
    s->count = s->alloc = next.count;
    return 0;
}

bool sweep_is_unsuccessful(enum job_state state)
{
    return job_state_ended(state) && state != JOB_COMPLETED;
}

bool sweep_is_error(enum job_state state)
{
    return sweep_is_unsuccessful(state) && state != JOB_CANCELLED;
}

bool sweep_task_needs_rerun(const struct sweep_task *task)
{
    return sweep_is_unsuccessful(task->state) && !task->withdrawal;
}

/* ---- the records of the runs ---- */

struct wanted_run {
    uint64_t id;
    size_t task;
    bool needs_reason; /* it is pending */
};

struct run_reader {
    struct client *client;
    uid_t uid;
    sweep_run_fn *fn;
    void *arg;
    const struct wanted_run *next, *end;
    bool explains;
};

static int by_run_id(const void *a, const void *b)
{
    const struct wanted_run *x = a, *y = b;
    return x->id < y->id ? -1 : x->id > y->id;
}

/* Returns the number of job IDs, from the next run on, that one list should cover. */
static uint32_t page_length(const struct run_reader *reader)
{
    uint32_t length = 1;
    size_t pending = reader->next->needs_reason;
    for (const struct wanted_run *run = reader->next + 1; run < reader->end; run++) {
        uint64_t span = run->id - reader->next->id + 1;
        pending += run->needs_reason;
        if (run->id - run[-1].id > PAGE_GAP_JOBS || span > PAGE_JOBS || pending > PAGE_PENDING_JOBS)
            break;
        length = (uint32_t)span;
    }
    return length;
}

static int read_next_run(struct run_reader *reader, struct err *e)
{
    AUTO(job_view) struct job_view v = {};
    const struct wanted_run *run = reader->next++;
    int r = client_job(reader->client, run->id, &v, e);
    if (r == 0)
        reader->fn(run->task, &v, reader->arg);
    return r == -ENOENT ? 0 : r;
}

/* A run that the page lacks, or does not explain, is read by itself. */
static int read_page(struct run_reader *reader, uint32_t length, struct err *e)
{
    AUTO(job_list) struct job_list page = {};
    struct job_filter f = { .has_uid = true,
                            .uid = reader->uid,
                            .states = JOB_STATES_ALL,
                            .after = reader->next->id - 1,
                            .limit = length,
                            .details = true };
    int r = client_jobs(reader->client, &f, &page, e);
    if (r >= 0 && !page.count)
        return read_next_run(reader, e);
    for (size_t i = 0; r >= 0 && i < page.count && reader->next < reader->end;) {
        const struct job_view *v = &page.jobs[i];
        bool lacks_reason = reader->explains && v->state == JOB_PENDING && !v->reason;
        if (v->id < reader->next->id)
            i++;
        else if (v->id > reader->next->id || lacks_reason)
            r = read_next_run(reader, e);
        else
            reader->fn((reader->next++)->task, v, reader->arg);
    }
    return r < 0 ? r : 0;
}

int sweep_each_run(struct client *c, const struct sweep *s, const bool *wanted, sweep_run_fn *fn,
                   void *arg, struct err *e)
{
    auto_free struct wanted_run *runs = mem_new((s->count + 1) * sizeof *runs);
    size_t count = 0;
    int r = 0;
    bool explains = !s->omits_wait_reasons;
    for (size_t i = 0; i < s->count; i++) {
        bool needs_reason = explains && s->tasks[i].state == JOB_PENDING;
        if (!wanted || wanted[i])
            runs[count++] = (struct wanted_run){ s->tasks[i].run_id, i, needs_reason };
    }
    qsort(runs, count, sizeof *runs, by_run_id);
    struct run_reader reader = { c, s->uid, fn, arg, runs, runs + count, explains };
    while (r == 0 && reader.next < reader.end) {
        uint32_t length = client_has_backend(c) ? 1 : page_length(&reader);
        r = length > 1 ? read_page(&reader, length, e) : read_next_run(&reader, e);
    }
    return r;
}
