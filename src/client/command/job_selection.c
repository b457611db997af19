#include "client/command/job_selection.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/map.h"
#include "client/command/own_jobs.h"
#include "client/command/user_account_typos.h"
#include "core/job/job_array.h"

void job_selection_done(struct job_selection *chosen)
{
    job_ids_done(&chosen->jobs);
}

/* ---- the command line ---- */

static bool is_range(const char *word)
{
    bool has_only_numbers = !word[strspn(word, "0123456789,-")];
    return word[0] != '-' && has_only_numbers && strpbrk(word, ",-");
}

/* Reads "7" or "1-4", and modifies it. */
static void add_range(struct job_ids *l, char *range)
{
    struct err e = ERR_INIT;
    uint64_t first = 0, last = 0;
    const char *from = strsep(&range, "-");
    const char *to = range ? range : from;
    if (text_parse_u64(from, 1, INT64_MAX, "the first job of a range", &first, &e) < 0 ||
        text_parse_u64(to, first, INT64_MAX, "the last job of a range", &last, &e) < 0)
        subcommand_reject_args("%s", e.text);
    job_ids_add(l, first)->last = last;
}

void job_selection_add_arg(struct job_selection *chosen, const char *word)
{
    if (!is_range(word)) {
        job_ids_parse_arg(&chosen->jobs, word);
        return;
    }
    auto_free char *copy = text_dup(word);
    for (char *rest = copy; rest;)
        add_range(&chosen->jobs, strsep(&rest, ","));
}

void job_selection_add_args(struct job_selection *chosen, char *const *words)
{
    for (; *words; words++)
        job_selection_add_arg(chosen, *words);
}

static bool names_owners(const struct job_selection *chosen)
{
    return chosen->filter.user[0] || chosen->filter.account[0] || chosen->of_all_users;
}

bool job_selection_has_filter(const struct job_selection *chosen)
{
    const struct filter *f = &chosen->filter;
    return f->mine || f->name || f->states || names_owners(chosen);
}

bool job_selection_is_empty(const struct job_selection *chosen)
{
    return !chosen->jobs.count && !job_selection_has_filter(chosen);
}

void job_selection_check(struct job_selection *chosen, const struct session *s, bool is_required)
{
    filter_check(&chosen->filter);
    bool has_filter = job_selection_has_filter(chosen);
    if (has_filter && (chosen->jobs.count || chosen->jobs.sweep))
        subcommand_reject_args("use either job IDs, or options such as --mine and --state");
    if (is_required && job_selection_is_empty(chosen))
        subcommand_reject_args("which job? divvy %s 41, or --mine", s->subcommand);
    chosen->filter.mine |= has_filter && !names_owners(chosen);
}

/* ---- ranges and filters ---- */

static uint64_t submission_id(const struct job_view *v)
{
    return v->array_id ? v->array_id : v->id;
}

static bool suits(const struct job_scope *scope, const struct job_view *v)
{
    return !scope->suits || scope->suits(v);
}

static struct job_id_arg *add_found(struct job_ids *l, const struct job_view *v)
{
    struct job_id_arg *item = job_ids_add(l, submission_id(v));
    item->was_found = true;
    item->is_pending = v->state == JOB_PENDING;
    return item;
}

static bool can_join(const struct job_id_arg *a, const struct job_id_arg *b)
{
    if (a->id != b->id || !a->indices || a->is_pending != b->is_pending)
        return false;
    return strlen(a->indices) + 1 + strlen(b->indices) < JOB_ARRAY_TEXT_MAX;
}

/* The ID of an array alone would also reach the tasks that do not match. */
static void add_match(struct job_ids *l, const struct job_view *v)
{
    struct job_id_arg *item = add_found(l, v);
    if (!v->array_id)
        return;
    item->indices = v->indices ? text_dup(v->indices) : text_fmt("%u", v->array_index);
    if (l->count == 1 || !can_join(item - 1, item))
        return;
    auto_free char *earlier = item[-1].indices, *later = item->indices;
    item[-1].indices = text_fmt("%s,%s", earlier, later);
    l->count--;
}

/* For the filter, or for one range. */
struct search {
    struct client *client;
    const struct job_scope *scope;
    struct job_selection *chosen;
    const struct job_id_arg *range;
};

static bool matches(const struct search *q, const struct job_view *v)
{
    const struct filter *f = &q->chosen->filter;
    if (q->range)
        return submission_id(v) >= q->range->id && submission_id(v) <= q->range->last;
    return filter_matches_state(f->states, v) && filter_matches_name(f, v);
}

/* True if a request for the batch file would reach no job that the search leaves out. */
static bool covers_batch(const struct search *q, uint64_t batch_id)
{
    const struct job_selection *chosen = q->chosen;
    const struct filter *f = &chosen->filter;
    if (!chosen->jobs.takes_batches || chosen->jobs.sweep || chosen->of_all_users)
        return false;
    bool takes_all = !q->range && !f->name && !f->states && !f->account[0];
    if (takes_all && !own_jobs_enclosing_id())
        return true;
    const struct job_filter lines = { .batch_id = batch_id, .after = batch_id - 1, .fold = true };
    AUTO(job_walk) struct job_walk walk = { q->client, lines };
    for (const struct job_view *v; (v = job_walk_next(&walk));) {
        if (q->scope->ignores_running && !job_awaits_first_run(&v->facts))
            continue;
        bool has_account = !f->account[0] || text_same(v->account, f->account);
        if (!matches(q, v) || !has_account || v->id == own_jobs_enclosing_id())
            return false;
    }
    return !walk.error;
}

/* Returns true if the batch file of `v` is one item. `batches` has the answers so far. */
static bool add_batch(const struct search *q, const struct job_view *v, struct map *batches)
{
    static bool yes = true, no = false;
    bool *is_item = map_get(batches, v->batch_id);
    if (is_item)
        return *is_item;
    is_item = covers_batch(q, v->batch_id) ? &yes : &no;
    map_put(batches, v->batch_id, is_item);
    if (*is_item)
        add_found(&q->chosen->jobs, v)->batch_id = v->batch_id;
    return *is_item;
}

/* Adds the jobs that `f` lists, if they match and suit. */
static int add_matches(const struct search *q, struct job_filter f, struct err *e)
{
    AUTO(map) struct map batches = MAP_INIT;
    AUTO(job_walk) struct job_walk walk = { q->client, f, e };
    struct job_selection *chosen = q->chosen;
    bool takes_hooks = q->scope->takes_hooks && !q->range;
    uint64_t previous = 0;
    walk.filter.fold = true;
    for (const struct job_view *v; (v = job_walk_next(&walk));) {
        if (q->range && submission_id(v) > q->range->last)
            break;
        if (!matches(q, v) || !suits(q->scope, v))
            continue;
        chosen->skipped_services |= !q->range && job_is_replica(&v->facts);
        if (takes_hooks ? job_is_replica(&v->facts) : !own_jobs_is_submitted(v))
            continue;
        if (v->batch_id && add_batch(q, v, &batches))
            continue;
        if (!q->range)
            add_match(&chosen->jobs, v);
        else if (submission_id(v) != previous)
            previous = add_found(&chosen->jobs, v)->id;
    }
    return walk.error;
}

static int find_range(const struct search *q, struct err *e)
{
    size_t before = q->chosen->jobs.count;
    struct job_filter f = { .has_uid = true, .uid = getuid(), .states = q->scope->states };
    f.after = q->range->id - 1;
    int r = add_matches(q, f, e);
    if (r < 0 || q->chosen->jobs.count > before)
        return r;
    return err_set(e, -ENOENT,
                   "you have no job from %" PRIu64 " to %" PRIu64 " that this command applies to",
                   q->range->id, q->range->last);
}

static int expand_ranges(struct search q, struct err *e)
{
    AUTO(job_ids) struct job_ids typed = job_ids_take_items(&q.chosen->jobs);
    int r = 0;
    for (size_t i = 0; r == 0 && i < typed.count; i++) {
        q.range = &typed.items[i];
        if (q.range->last)
            r = find_range(&q, e);
        else
            job_ids_add_copy(&q.chosen->jobs, q.range);
    }
    return r;
}

static int find_by_filter(const struct session *s, const struct search *q)
{
    struct job_filter f;
    struct err e = ERR_INIT;
    filter_to_job_filter(&q->chosen->filter, &f);
    if (!q->scope->states && f.states & JOB_STATES_ENDED)
        return subcommand_usage_error(s, "--state selects jobs that have already ended");
    q->chosen->by_uid = name_filter_accept_uid(&f);
    f.states = f.states ? filter_states_to_list(f.states) : q->scope->states;
    if (add_matches(q, f, &e) < 0)
        return subcommand_fail(s, &e);
    return q->chosen->jobs.count ? STATUS_OK
                                 : subcommand_check_names(s, q->client, f.user, f.account);
}

/* ---- words of other queues ---- */

static struct {
    const char *word;
    enum job_restriction to;
} restriction;

void job_selection_restrict(const char *word, enum job_restriction to)
{
    restriction.word = word;
    restriction.to = to;
}

const char *job_selection_restricted_word(void)
{
    return restriction.to == JOBS_UNRESTRICTED ? NULL : restriction.word;
}

/* These return 1 if the jobs are within the restriction, 0 if not, or an error. */

static int are_own(struct client *c, const struct job_ids *l, struct err *e)
{
    for (size_t i = 0; i < l->count; i++) {
        AUTO(job_view) struct job_view v = { .uid = getuid() };
        int r = l->items[i].was_found ? 0 : client_job(c, l->items[i].id, &v, e);
        if (r < 0 || v.uid != getuid())
            return r;
    }
    return 1;
}

static int are_waiting(struct client *c, const struct job_ids *l, struct err *e)
{
    struct job_filter f = { .has_uid = true, .uid = getuid() };
    AUTO(job_walk) struct job_walk walk = { c, f, e };
    for (const struct job_view *v; (v = job_walk_next(&walk));)
        if (!job_awaits_first_run(&v->facts) && job_ids_include(l, v))
            return 0;
    return walk.error ? walk.error : !l->sweep;
}

static int check_restriction(const struct session *s, struct client *c,
                             const struct job_selection *chosen)
{
    struct err e = ERR_INIT;
    bool needs_waiting = restriction.to == JOBS_OWN_WAITING;
    int r = names_owners(chosen) ? 0 : are_own(c, &chosen->jobs, &e);
    if (r > 0 && needs_waiting)
        r = are_waiting(c, &chosen->jobs, &e);
    if (r != 0)
        return r < 0 ? subcommand_fail(s, &e) : STATUS_OK;
    return subcommand_usage_error(s, "'%s' acts only on your own %sjobs; did you mean 'divvy %s'?",
                                  restriction.word, needs_waiting ? "waiting " : "", s->subcommand);
}

/* ---- entry points ---- */

int job_selection_find(const struct session *s, struct client *c, const struct job_scope *scope,
                       struct job_selection *chosen)
{
    struct err e = ERR_INIT;
    const struct search search = { c, scope, chosen };
    int status = STATUS_OK;
    if (job_selection_has_filter(chosen))
        status = find_by_filter(s, &search);
    else if (expand_ranges(search, &e) < 0)
        status = subcommand_fail(s, &e);
    if (status == STATUS_OK && restriction.to != JOBS_UNRESTRICTED)
        status = check_restriction(s, c, chosen);
    if (status != STATUS_OK)
        job_ids_done(&chosen->jobs);
    return status;
}

int job_selection_find_to_read(const struct session *s, struct client *c, bool pending_task,
                               struct job_selection *chosen)
{
    struct err e = ERR_INIT;
    if (job_selection_is_empty(chosen))
        return own_jobs_add_latest(s, c, pending_task, &chosen->jobs);
    int status = job_selection_find(s, c, &(struct job_scope){ .states = JOB_STATES_ALL }, chosen);
    if (status != STATUS_OK)
        return status;
    if (chosen->jobs.count)
        return job_ids_resolve(s, c, false, &chosen->jobs);
    (void)err_set(&e, -ENOENT, "no job matches");
    return subcommand_fail(s, &e);
}
