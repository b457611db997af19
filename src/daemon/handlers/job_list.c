/* Job lists: merges live jobs from memory with ended jobs from the database, in ID order. */
#include "daemon/handlers/internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/macros.h"
#include "base/parse/json_writer.h"
#include "daemon/handlers/history_worker.h"
#include "daemon/handlers/sweep_rows.h"
#include "daemon/gpus/gpus.h"
#include "core/job/job_array.h"
#include "daemon/api/route.h"
#include "daemon/store/history/job_notes.h"
#include "daemon/jobs/start_retries.h"
#include "daemon/jobs/notes/task_record.h"

/*
 * Pending reasons are computed for only this many eligible jobs, since each needs several placement
 * searches. The reasons of held and dependent jobs are cheap and always given.
 */
#define EXPLAINED_MAX 64
/* For brief lists of a long queue, which viewers read every second. */
#define EXPLAINED_BRIEF_MAX 16
#define LONG_QUEUE 1000
/* Bits of a filter's states that only a request sets. They divide the jobs that have not ended. */
#define STATES_WAITING (1u << JOB_STATES)
#define STATES_STARTED (2u << JOB_STATES)

struct list {
    struct daemon *daemon;
    const struct job_filter *filter;
    struct api_jobs *out;
    uint64_t *ids; /* the jobs that were live when the request arrived */
    size_t count, alloc;
    size_t explained;
    struct params_cache params;
    struct text indices; /* indices of the last folded group of array tasks */
    json_t *specs;       /* with details: submitted specs by job ID; borrowed */
    uint64_t spec_of;    /* the job whose spec is in answers->spec; 0: none */
    bool folds_sweeps;
    struct sweep_rows sweeps;
};

static int by_id(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a;
    uint64_t y = *(const uint64_t *)b;
    return x < y ? -1 : x > y;
}

/* A radix sort: the IDs of live jobs differ in few bytes, and viewers list them every second. */
static void sort_ids(uint64_t *ids, size_t count)
{
    auto_free uint64_t *sorted = mem_new(count * sizeof *sorted);
    uint64_t differing = 0;
    for (size_t i = 1; i < count; i++)
        differing |= ids[i] ^ ids[0];
    for (unsigned shift = 0; shift < 64 && differing >> shift; shift += 8) {
        size_t next[257] = {};
        for (size_t i = 0; i < count; i++)
            next[(ids[i] >> shift & 255) + 1]++;
        for (size_t digit = 1; digit < 256; digit++)
            next[digit] += next[digit - 1];
        for (size_t i = 0; i < count; i++)
            sorted[next[ids[i] >> shift & 255]++] = ids[i];
        memcpy(ids, sorted, count * sizeof *ids);
    }
}

static bool matches_text(const struct job *j, const char *text)
{
    uint64_t id = 0;
    if (!text[0] || strcasestr(j->name, text) || strcasestr(j->user, text) ||
        strcasestr(j->account, text))
        return true;
    if (text_parse_u64(text, 1, INT64_MAX, "match", &id, NULL) < 0)
        return false;
    return j->id == id || j->array_id == id || j->batch_id == id;
}

static bool matches_filter(const struct job_filter *f, const struct job *j)
{
    bool waits = j->state == JOB_PENDING && job_awaits_first_run(&j->facts);
    if (!(f->states & (waits ? STATES_WAITING : STATES_STARTED)))
        return job_filter_matches(f, j->state, j->uid, j->user, j->account);
    struct job_filter any_state = *f;
    any_state.states = 0;
    return job_filter_matches(&any_state, j->state, j->uid, j->user, j->account);
}

static void collect(struct list *l)
{
    struct job *j;
    uint64_t after = l->filter->by_start ? 0 : l->filter->after;
    for (size_t i = 0; (j = jobs_next(l->daemon, &i));) {
        if (j->id <= after || job_state_ended(j->state) || !matches_filter(l->filter, j) ||
            (l->filter->batch_id && j->batch_id != l->filter->batch_id) ||
            !matches_text(j, l->filter->match))
            continue;
        ARRAY_ROOM(l->ids, l->alloc, l->count + 1);
        l->ids[l->count++] = j->id;
    }
    sort_ids(l->ids, l->count);
}

/* ---- folding similar pending array tasks into one row ---- */

/* May this task be folded with others of its array? The first represents the group. */
static bool is_folded(const struct list *l, const struct job *j)
{
    return l->filter->fold && j && j->state == JOB_PENDING && j->attempts == 0 && j->waits &&
           j->waits->array.count;
}

static bool have_same_hold(const struct job *a, const struct job *b)
{
    if (a->hold && !a->why != !b->why) /* Only one of them has a cause, such as a lost result. */
        return false;
    return a->hold == b->hold;
}

static bool have_same_conditions(const struct job *a, const struct job *b)
{
    if (a->refusal != b->refusal)
        return false;
    return a->waits == b->waits && a->blocked == b->blocked && a->retry_delayed == b->retry_delayed;
}

static bool alike(const struct job *a, const struct job *b)
{
    if (!b)
        return false;
    return have_same_hold(a, b) && have_same_conditions(a, b) && a->next_wall_us == b->next_wall_us;
}

/* The number of jobs that are one entry of the list, from `first`, which is l->ids[i]. */
static size_t entry_length(const struct list *l, const struct job *first, size_t i)
{
    size_t n = 1;
    for (; is_folded(l, first) && i + n < l->count; n++) {
        const struct job *j = jobs_find(l->daemon, l->ids[i + n]);
        if (!is_folded(l, j) || !alike(first, j))
            break;
    }
    return n;
}

/* Folds the similar tasks from l->ids[i] on into one view. Returns their number. */
static size_t fold(struct list *l, size_t i, struct job_view *v)
{
    size_t n = entry_length(l, jobs_find(l->daemon, l->ids[i]), i);
    uint32_t *indices = mem_new(n * sizeof *indices);
    for (size_t k = 0; k < n; k++)
        indices[k] = jobs_find(l->daemon, l->ids[i + k])->array_index;
    text_clear(&l->indices);
    job_array_add_text(&l->indices, indices, n);
    free(indices);
    v->array_tasks = (uint32_t)n;
    v->indices = n > 1 ? l->indices.buf : NULL;
    return n;
}

/* ---- details ---- */

static uint64_t first_of(const struct job_attrs *f)
{
    return f->array_id ? f->array_id : f->id;
}

/* The IDs of the jobs whose spec this page may need, one per array. */
static json_t *wanted_specs(const struct list *l)
{
    json_t *ids = json_array();
    uint64_t last = 0;
    for (size_t i = 0; i < l->count && json_array_size(ids) < l->filter->limit; i++) {
        uint64_t first = first_of(&jobs_find(l->daemon, l->ids[i])->facts);
        if (first != last)
            json_add(ids, json_integer((json_int_t)first));
        last = first;
    }
    return ids;
}

/* Adds the spec if details were requested. Returns false if it did not fit on this page. */
static bool add_details(struct list *l, struct job_view *v, enum job_visibility *ret)
{
    struct handlers *a = l->daemon->handlers;
    uint64_t first = first_of(&v->facts);
    *ret = JOB_VIEW_PUBLIC;
    if (!l->specs)
        return true;
    if (l->spec_of != first) {
        auto_free char *key = text_fmt("%" PRIu64, first);
        json_t *spec = json_object_get(l->specs, key);
        job_spec_done(&a->spec);
        l->spec_of = 0;
        if (!spec || job_spec_from_json_lenient(spec, &a->spec, NULL) < 0)
            return spec != NULL; /* an unreadable spec is omitted */
        l->spec_of = first;
    }
    job_view_add_spec(&a->spec, v);
    *ret = job_filter_visibility(l->filter, v->uid);
    if (*ret == JOB_VIEW_PRIVATE && v->attempt) {
        json_decref(a->notes);
        v->notes = a->notes = store_job_notes(l->daemon->store, v->id, v->attempt);
    }
    return true;
}

static bool shows_runs(const struct list *l, const struct job_view *v)
{
    return !l->filter->brief && !v->indices && task_record_has_other_runs(v);
}

static bool shows_git(const struct job_view *v, enum job_visibility whom)
{
    return whom == JOB_VIEW_PRIVATE && v->attempt;
}

/* Adds a job with the keys that a view has no members for. False: the page is full. */
static bool add_with_extras(struct list *l, const struct job_view *v, enum job_visibility whom,
                            uint64_t last)
{
    auto_json json_t *j = l->filter->brief ? job_view_to_brief_json(v) : job_view_to_json(v, whom);
    if (shows_runs(l, v))
        task_record_put_runs(j, l->daemon->store, v);
    if (shows_git(v, whom))
        task_record_put_git(j, l->daemon->store, v);
    sweep_rows_put(j, &l->sweeps, &v->facts);
    auto_free char *text = json_write_compact(j);
    return !text || api_jobs_add_text(l->out, text, last);
}

/* False: the page is full. */
static bool add_view(struct list *l, struct job_view *v, uint64_t last)
{
    enum job_visibility whom;
    job_view_add_params(l->daemon->store, l->filter, &l->params, v);
    if (!add_details(l, v, &whom)) {
        api_jobs_more(l->out, v->id - 1);
        return false;
    }
    bool has_records = shows_runs(l, v) || shows_git(v, whom);
    if (has_records || l->folds_sweeps)
        return add_with_extras(l, v, whom, last);
    return api_jobs_add(l->out, v, whom, last);
}

/* ---- live jobs ---- */

/* Builds the entry that begins with l->ids[at]. Returns the number of jobs in it. */
static size_t view_entry(struct list *l, size_t at, struct job_view *ret)
{
    struct job *j = jobs_find(l->daemon, l->ids[at]);
    bool few = l->filter->brief && sched_pending(l->daemon->sched) > LONG_QUEUE;
    size_t most = few ? EXPLAINED_BRIEF_MAX : EXPLAINED_MAX;
    bool explain = j->state == JOB_PENDING && (j->blocked || l->explained++ < most);
    handlers_view_live(l->daemon, j, explain, ret);
    return is_folded(l, j) ? fold(l, at, ret) : 1;
}

/* Adds the live job at *i and advances *i. Returns false if the page is full. */
static bool add_live(struct list *l, size_t *i)
{
    struct job_view v;
    *i += view_entry(l, *i, &v);
    return add_view(l, &v, l->ids[*i - 1]);
}

/* Adds a job that ended while the worker was running, and so is missing from its reply. */
static bool add_just_ended(struct list *l, uint64_t id)
{
    struct job_view v;
    if (handlers_view_ended(l->daemon, id, &v, NULL) < 0 ||
        !job_filter_matches(l->filter, v.state, v.uid, v.user, v.account))
        return true;
    return add_view(l, &v, id);
}

static bool is_live(const struct daemon *d, uint64_t id)
{
    const struct job *j = jobs_find(d, id);
    return j && !job_state_ended(j->state);
}

/* Adds the live jobs from index *i up to job ID `to`. Returns false if the page is full. */
static bool add_live_until(struct list *l, size_t *i, uint64_t to)
{
    while (*i < l->count && l->ids[*i] <= to) {
        uint64_t id = l->ids[*i];
        bool room = true;
        if (is_live(l->daemon, id))
            room = add_live(l, i);
        else if (++*i && id < to)
            room = add_just_ended(l, id);
        if (!room)
            return false;
    }
    return true;
}

/* Adds one page in the order of expected starts. The cursor is the position in that order. */
static void add_by_start(struct list *l)
{
    auto_free uint64_t *firsts = mem_new((l->count + 1) * sizeof *firsts);
    size_t rows = 0, blocked = 0;
    for (size_t i = 0, n; i < l->count; i += n) {
        const struct job *j = jobs_find(l->daemon, l->ids[i]);
        n = entry_length(l, j, i);
        blocked += j->state == JOB_PENDING && j->blocked ? n : 0;
        firsts[rows++] = j->id;
    }
    start_order_sort(l->daemon, firsts, rows);
    if (l->folds_sweeps)
        rows = sweep_rows_fold(l->daemon, &l->sweeps, firsts, rows);
    api_jobs_totals(l->out, l->count, rows, blocked);
    for (uint64_t row = l->filter->after; row < rows; row++) {
        struct job_view v;
        const uint64_t *id = bsearch(&firsts[row], l->ids, l->count, sizeof *l->ids, by_id);
        (void)view_entry(l, (size_t)(id - l->ids), &v); /* rows are counted, not jobs */
        if (!add_view(l, &v, row + 1))
            break;
    }
}

static void list_live(struct daemon *d, const struct job_filter *filter, bool folds_sweeps,
                      struct api_jobs *out)
{
    struct list l = { d, filter, out, .indices = TEXT_INIT, .folds_sweeps = folds_sweeps };
    size_t i = 0;
    (void)gpus_current_inventory(d);
    collect(&l);
    if (filter->brief)
        api_jobs_brief(out);
    if (filter->by_start)
        add_by_start(&l);
    else
        (void)add_live_until(&l, &i, UINT64_MAX); /* a full page is flagged in the response */
    text_done(&l.indices);
    params_cache_done(&l.params);
    sweep_rows_done(&l.sweeps);
    free(l.ids);
}

void job_list_live(struct daemon *d, const struct job_filter *filter, struct api_jobs *out)
{
    list_live(d, filter, false, out);
}

static void list_live_sweeps(struct daemon *d, const struct job_filter *filter,
                             struct api_jobs *out)
{
    list_live(d, filter, true, out);
}

/* ---- lists that include ended jobs ---- */

struct waiting_list {
    struct daemon *daemon;
    struct api_request *request;
    struct job_filter filter;
    uint64_t *ids;
    size_t count;
};

static uint64_t id_at(json_t *ids, size_t i)
{
    return (uint64_t)json_integer_value(json_array_get(ids, i));
}

/* Merges by job ID. A job in both lists has just ended, so the worker's row is newer. */
static void merge(struct list *l, json_t *reply)
{
    json_t *ids = json_object_get(reply, "ids");
    json_t *rows = json_object_get(reply, "rows");
    size_t live = 0;
    bool room = true;
    for (size_t i = 0; room && i < json_array_size(rows); i++) {
        uint64_t id = id_at(ids, i);
        const char *row = json_string_value(json_array_get(rows, i));
        room = add_live_until(l, &live, id) && (!row || api_jobs_add_text(l->out, row, id));
    }
    if (room && json_is_true(json_object_get(reply, "more")))
        api_jobs_more(l->out, 0);
    else if (room)
        (void)add_live_until(l, &live, UINT64_MAX); /* a full page is flagged in the response */
    if (json_is_true(json_object_get(reply, "older")))
        api_jobs_older(l->out);
}

static void refuse(struct daemon *d, struct api_request *req, const struct err *e)
{
    if (e->code == -ESHUTDOWN)
        api_respond_error(req, e); /* there is no further loop iteration */
    else
        commit_defer_error(d, req, e);
}

static void on_ended_jobs(void *arg, json_t *reply, const struct err *e)
{
    struct waiting_list *w = arg;
    if (!reply) {
        refuse(w->daemon, w->request, e);
    } else {
        struct list l = { .daemon = w->daemon,
                          .filter = &w->filter,
                          .out = api_jobs_new(w->filter.limit),
                          .ids = w->ids,
                          .count = w->count,
                          .specs = w->filter.details ? json_object_get(reply, "specs") : NULL,
                          .indices = TEXT_INIT };
        (void)gpus_current_inventory(l.daemon);
        merge(&l, reply);
        commit_defer_reply(w->daemon, &(struct deferred_reply){ .request = w->request,
                                                                .kind = DEFERRED_JOBS,
                                                                .jobs = l.out });
        text_done(&l.indices);
        params_cache_done(&l.params);
    }
    free(w->ids);
    free(w);
}

/* For filters that need the database: ended jobs, of which there may be millions, or details. */
static void list_from_database(struct daemon *d, struct api_request *req,
                               const struct job_list_query *query)
{
    const struct job_filter *filter = &query->filter;
    struct waiting_list *w = mem_new(sizeof *w);
    *w = (struct waiting_list){ .daemon = d, .request = req, .filter = *filter };
    struct list l = { .daemon = d, .filter = &w->filter };
    collect(&l);
    w->ids = l.ids;
    w->count = l.count;
    json_t *specs = filter->details ? wanted_specs(&l) : NULL;
    history_worker_send(d, history_request_jobs(query, specs), on_ended_jobs, w);
}

static uint32_t state_bits(const char *name)
{
    enum job_state state;
    if (strcmp(name, "all") == 0)
        return (1u << JOB_STATES) - 1;
    if (strcmp(name, "ended") == 0)
        return JOB_STATES_ENDED;
    if (strcmp(name, "active") == 0)
        return ((1u << JOB_STATES) - 1) & ~JOB_STATES_ENDED;
    if (strcmp(name, "waiting") == 0)
        return STATES_WAITING;
    if (strcmp(name, "started") == 0)
        return STATES_STARTED;
    return job_state_parse(name, &state) < 0 ? 0 : 1u << state;
}

static int read_states(const char *text, void *member, struct err *e)
{
    uint32_t *states = member;
    auto_free char *names = text_dup(text);
    char *save = NULL;
    for (char *w = strtok_r(names, ",", &save); w; w = strtok_r(NULL, ",", &save)) {
        uint32_t bits = state_bits(w);
        if (!bits)
            return err_set(e, -EINVAL,
                           "state: '%.32s' is not a state; it is active, ended, all, or pending, "
                           "running, completed, failed and so on",
                           w);
        *states |= bits;
    }
    return 0;
}

#define FILTER(member) JSON_AT(struct job_list_query, filter.member)
static const struct query_row filter_rows[] = {
    { "user", FILTER(user) },
    { "uid", FILTER(uid), .max = UINT32_MAX - 1 },
    { "account", FILTER(account) },
    { "state", FILTER(states), .read = read_states },
    { "batch_id", FILTER(batch_id) },
    { "after", FILTER(after) },
    { "from", JSON_AT(struct job_list_query, from_wall_us) },
    { "limit", FILTER(limit), .min = 1, .max = JOB_LIST_MAX },
    { "fold", FILTER(fold) },
    { "details", FILTER(details) },
    { "order", FILTER(by_start), .names = { "id", "start" }, .expected = "id or start" },
    { "brief", FILTER(brief) },
    { "match", FILTER(match) },
    { "sweeps", JSON_AT(struct job_list_query, sweeps) },
    { NULL },
};

#define NOT_GIVEN UINT64_MAX

static int read_list_query(struct route_call *c, struct job_list_query *query, struct err *e)
{
    struct job_filter *f = &query->filter;
    f->uid = f->viewer = (uid_t)-1;
    f->limit = JOB_LIST_MAX;
    f->after = NOT_GIVEN;
    int r = route_read_query(c, query, e);
    query->newest_only = f->after == NOT_GIVEN && !query->from_wall_us && !f->batch_id;
    f->after = f->after == NOT_GIVEN ? 0 : f->after;
    f->has_uid = f->uid != (uid_t)-1;
    f->uid = f->has_uid ? f->uid : 0;
    return r;
}

static int list_jobs(struct daemon *d, struct route_call *c, struct err *e)
{
    struct job_list_query query = {};
    struct job_filter *filter = &query.filter;
    int r = read_list_query(c, &query, e);
    if (r < 0)
        return r;
    bool stored = filter->details || filter->states & JOB_STATES_ENDED;
    if (stored && (filter->by_start || filter->brief || filter->match[0]))
        return err_set(
            e, -EINVAL,
            "order=start, brief and match list only jobs that have not ended, and without "
            "details; /v1/history lists the others");
    if (query.sweeps && !filter->by_start)
        return err_set(e, -EINVAL, "sweeps needs order=start");
    /* The viewer is part of the cache key, so private fields are never shared. */
    bool has_private_text =
        start_retries_exist(d) || sweeps_show_params(d, c->who->uid, c->who->is_operator);
    if (stored || has_private_text) {
        filter->sees_all = c->who->is_operator;
        filter->viewer = c->who->uid;
    }
    /* The query begins with its filter, which a live list reads from the key. */
    if (api_respond_cached(c->req, &query, stored || query.sweeps ? sizeof query : sizeof *filter))
        return 0;
    if (stored)
        list_from_database(d, c->req, &query);
    else
        api_queue_list(c->req, query.sweeps ? list_live_sweeps : job_list_live);
    return 0;
}

/* ---- history ---- */

struct waiting_history {
    struct daemon *daemon;
    struct api_request *request;
    uint32_t limit;
    bool brief;
};

static void on_history(void *arg, json_t *reply, const struct err *e)
{
    struct waiting_history *w = arg;
    if (!reply) {
        refuse(w->daemon, w->request, e);
    } else {
        json_t *ids = json_object_get(reply, "ids");
        json_t *rows = json_object_get(reply, "rows");
        struct api_jobs *out = api_jobs_new(w->limit);
        if (w->brief)
            api_jobs_brief(out);
        for (size_t i = 0; i < json_array_size(rows); i++) {
            const char *row = json_string_value(json_array_get(rows, i));
            if (row && !api_jobs_add_text(out, row, id_at(ids, i)))
                break;
        }
        if (json_is_true(json_object_get(reply, "more")))
            api_jobs_more(out, 0);
        commit_defer_reply(
            w->daemon,
            &(struct deferred_reply){ .request = w->request, .kind = DEFERRED_JOBS, .jobs = out });
    }
    free(w);
}

#define HISTORY(member) JSON_AT(struct history_list_query, filter.member)
static const struct query_row history_rows[] = {
    { "order", HISTORY(newest_first), .names = { "oldest", "newest" },
      .expected = "oldest or newest" },
    { "brief", HISTORY(brief) },
    { "job_id", JSON_AT(struct history_list_query, job_id), .min = 1 },
    { "sweep_of", JSON_AT(struct history_list_query, sweep_of), .min = 1 },
    { "sweeps", JSON_AT(struct history_list_query, sweeps) },
    { "match", JSON_AT(struct history_list_query, match) },
    /* from here on: also for unmanaged processes */
    { "user", HISTORY(user) },
    { "account", HISTORY(account) },
    { "from", HISTORY(from_wall_us) },
    { "to", HISTORY(to_wall_us) },
    { "started_before", HISTORY(started_before_us) },
    { "after", HISTORY(after) },
    { "limit", HISTORY(limit), .min = 1, .max = JOB_LIST_MAX },
    { NULL },
};
#define UNMANAGED_ROWS (history_rows + 6)
#define UNMANAGED_PAGE_MAX 1000u /* the event loop parses and formats each page */

static int list_history(struct daemon *d, struct route_call *c, struct err *e)
{
    struct history_list_query query = { .filter = { .to_wall_us = INT64_MAX,
                                                    .limit = JOB_LIST_MAX } };
    struct history_filter *filter = &query.filter;
    int r = route_read_query(c, &query, e);
    filter->sees_all = c->who->is_operator;
    filter->viewer = c->who->uid;
    if (r < 0 || api_respond_cached(c->req, &query, sizeof query))
        return r;
    struct waiting_history *w = mem_new(sizeof *w);
    *w = (struct waiting_history){
        .daemon = d, .request = c->req, .limit = filter->limit, .brief = filter->brief
    };
    history_worker_send(d, history_request_attempts(&query), on_history, w);
    return 0;
}

static void on_unmanaged(void *arg, json_t *reply, const struct err *e)
{
    auto_free struct waiting_history *w = arg;
    struct deferred_reply o = { .request = w->request, .kind = DEFERRED_JSON };
    if (!reply) {
        refuse(w->daemon, w->request, e);
        return;
    }
    o.json = json_incref(json_object_get(reply, "page"));
    commit_defer_reply(w->daemon, &o);
}

static int list_unmanaged(struct daemon *d, struct route_call *c, struct err *e)
{
    struct history_list_query query = { .filter = { .to_wall_us = INT64_MAX,
                                                    .limit = UNMANAGED_PAGE_MAX } };
    int r = route_read_query(c, &query, e);
    if (r < 0)
        return r;
    query.filter.limit = MIN_OF(query.filter.limit, UNMANAGED_PAGE_MAX);
    struct waiting_history *w = mem_new(sizeof *w);
    *w = (struct waiting_history){ .daemon = d, .request = c->req };
    history_worker_send(d, history_request_unmanaged(&query.filter), on_unmanaged, w);
    return 0;
}

const struct api_route job_list_routes[] = {
    { "GET", "/v1/jobs", ROUTE_ANYBODY, list_jobs, .query = filter_rows },
    { "GET", "/v1/history", ROUTE_ANYBODY, list_history, .query = history_rows },
    { "GET", "/v1/history/unmanaged", ROUTE_ANYBODY, list_unmanaged, .query = UNMANAGED_ROWS },
    { NULL },
};
