#include "daemon/queue/revisions.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/macros.h"
#include "core/job/job_array.h"
#include "core/job/sweep/revision.h"
#include "daemon/daemon.h"
#include "daemon/jobs/stop.h"
#include "daemon/queue/queue.h"
#include "daemon/queue/reruns.h"
#include "daemon/store/job_dependencies.h"
#include "daemon/store/job_update.h"
#include "daemon/users/users.h"

/* A sweep, and what a revision does to it. */
struct sweep_change {
    struct daemon *daemon;
    uint64_t id;
    struct revision revision;
    struct job_array tasks;
    struct job_runs kept, removed; /* the latest runs, by whether the lists have their values */
};

static void sweep_change_done(struct sweep_change *p)
{
    revision_done(&p->revision);
    job_array_done(&p->tasks);
    job_runs_done(&p->kept);
    job_runs_done(&p->removed);
}

static void replace(const char **word, char *take_by)
{
    free((char *)*word);
    *word = take_by;
}

static int plan_change(struct sweep_change *p, const struct job_spec *s, const char *replaced,
                       struct err *e)
{
    AUTO(job_runs) struct job_runs runs = {};
    size_t count = 0;
    int r = job_array_parse(s->array, &p->tasks, e);
    if (r == 0)
        r = store_latest_of_array(p->daemon->store, p->id, &runs, e);
    if (r < 0)
        return r;
    auto_free uint32_t *indices = mem_new((runs.count + 1) * sizeof *indices);
    for (size_t i = 0; i < runs.count; i++) {
        if (runs.items[i].withdrawal == WITHDRAWAL_DROPPED)
            continue;
        indices[count] = runs.items[i].array_index;
        runs.items[count++] = runs.items[i];
    }
    r = revision_make(s->params, replaced, indices, count, &p->revision, e);
    for (size_t i = 0; r == 0 && i < count; i++) {
        struct job_runs *l = revision_keeps(&p->revision, indices[i]) ? &p->kept : &p->removed;
        ARRAY_ROOM(l->items, l->alloc, l->count + 1);
        l->items[l->count++] = runs.items[i];
    }
    return r;
}

int revisions_select_current(struct daemon *d, struct job_spec *s, struct err *e)
{
    AUTO(sweep_change) struct sweep_change p = { .daemon = d, .id = s->copy_of };
    if (!s->params || !strstr(s->params, JOB_PARAMS_REVISION))
        return 0;
    int r = plan_change(&p, s, NULL, e);
    if (r < 0)
        return r;
    if (!p.kept.count)
        return err_set(e, -EINVAL, "no task of #%" PRIu64 " has the values of its lists", p.id);
    p.tasks.part_count = 0;
    p.tasks.count = p.kept.count;
    for (size_t i = 0; i < p.kept.count; i++)
        p.tasks.indices[i] = p.kept.items[i].array_index;
    replace(&s->array, job_array_text(&p.tasks));
    return 0;
}

/* ---- the new tasks ---- */

/* Returns NULL unless the run is in the queue for the first time. */
static struct job *pending_job(const struct sweep_change *p, uint64_t id)
{
    struct job *j = jobs_find(p->daemon, id);
    return j && j->state == JOB_PENDING && job_awaits_first_run(&j->facts) ? j : NULL;
}

/* A change reaches only the waiting tasks, so the last of them has the sweep's present settings. */
static uint64_t model_task(const struct sweep_change *p)
{
    for (size_t i = p->tasks.count; i-- > 0;)
        if (pending_job(p, job_array_task_id(&p->tasks, p->id, i)))
            return job_array_task_id(&p->tasks, p->id, i);
    return job_array_task_id(&p->tasks, p->id, p->tasks.count - 1);
}

static enum job_hold hold_of(const struct job *j)
{
    if (j->hold && j->hold != JOB_HOLD_RESTORE)
        return j->hold;
    return j->paused_by_owner ? JOB_HOLD_USER : JOB_HOLD_NONE;
}

/* The hold that all waiting tasks have, or all started ones. False if there is no such task. */
static bool find_common_hold(const struct sweep_change *p, const struct job_runs *runs,
                             bool waiting, enum job_hold *ret)
{
    *ret = JOB_HOLD_NONE;
    for (size_t i = 0; i < runs->count; i++) {
        const struct job *j = jobs_find(p->daemon, runs->items[i].id);
        if (!j || job_state_ended(j->state) || job_awaits_first_run(&j->facts) != waiting)
            continue;
        *ret = hold_of(j);
        if (!*ret)
            return true;
    }
    return *ret != JOB_HOLD_NONE;
}

/* A held or paused sweep stays so. If all of its values are replaced, their failures hold nothing. */
static enum job_hold common_hold(const struct sweep_change *p)
{
    static const bool waiting[] = { true, false };
    enum job_hold hold = JOB_HOLD_NONE;
    for (size_t i = 0; i < ARRAY_LEN(waiting); i++) {
        if (find_common_hold(p, &p->kept, waiting[i], &hold))
            return hold;
        if (find_common_hold(p, &p->removed, waiting[i], &hold))
            break;
    }
    return job_hold_is_automatic(hold) ? JOB_HOLD_NONE : hold;
}

static bool has_lost_dependency(const struct job_runs *runs)
{
    for (size_t i = 0; i < runs->count; i++)
        if (runs->items[i].lost_dependency)
            return true;
    return false;
}

/* The tasks share one dependency: the part that they still wait for, or else that of a copy. */
static int choose_dependency(const struct sweep_change *p, struct job_spec *s, struct text *notes,
                             struct err *e)
{
    const struct eligibility *w = eligibility_of(p->daemon, p->id);
    AUTO(text) struct text words = TEXT_INIT;
    if (w && w->depend.count) {
        depend_list_add_text(&words, &w->depend);
        replace(&s->dependency, text_take(&words));
        return 0;
    }
    auto_free char *submitted = text_dup(s->dependency);
    int r = rerun_keep_dependency(p->daemon, s, &words, e);
    if (r < 0)
        return r;
    if (text_same(submitted, s->dependency))
        return eligibility_check_cycle(p->daemon, p->id, s, e);
    if (has_lost_dependency(&p->kept) || has_lost_dependency(&p->removed))
        return err_set(e, -EINVAL,
                       "sweep %" PRIu64 " was cancelled because its dependency %s cannot be met; "
                       "retry that job or the sweep first",
                       p->id, submitted);
    text_add(rerun_note(notes), words.buf);
    return eligibility_check_cycle(p->daemon, p->id, s, e);
}

/* The tasks that are about to be dropped do not count against the owner's limits. */
static int check_admission(const struct sweep_change *p, const struct api_caller *who,
                           struct job_spec *s, struct err *e)
{
    for (size_t i = 0; i < p->removed.count; i++)
        if (pending_job(p, p->removed.items[i].id))
            job_dequeue(pending_job(p, p->removed.items[i].id));
    int r = submit_check(p->daemon, who, s, e);
    for (size_t i = 0; i < p->removed.count; i++)
        if (pending_job(p, p->removed.items[i].id))
            job_enqueue(pending_job(p, p->removed.items[i].id));
    return r;
}

/* Appends the new tasks to p->tasks, as a part whose job IDs are not known yet. */
static char *extend_array(struct sweep_change *p)
{
    struct job_array *a = &p->tasks;
    job_array_add_part(a, a->count, INT64_MAX);
    ARRAY_ROOM(a->indices, a->alloc, a->count + p->revision.added);
    for (uint32_t i = 0; i < p->revision.added; i++)
        a->indices[a->count++] = p->revision.first_index + i;
    return job_array_text(a);
}

static char *new_indices(const struct revision *r)
{
    if (r->added == 1)
        return text_fmt("%u", r->first_index);
    return text_fmt("%u-%u", r->first_index, r->first_index + r->added - 1);
}

/* Makes the spec of the new tasks, and extends `stored`, which is that of the sweep. */
static int check_new_tasks(struct sweep_change *p, const struct api_caller *who,
                           struct job_spec *stored, struct job_spec *ret, struct text *notes,
                           struct err *e)
{
    int r = rerun_read_spec(p->daemon, model_task(p), ret, e);
    if (r == 0)
        r = choose_dependency(p, ret, notes, e);
    if (r < 0)
        return r;
    auto_free char *all = extend_array(p);
    if (strlen(all) > JOB_ARRAY_TEXT_MAX)
        return err_set(e, -E2BIG, "sweep %" PRIu64 " was extended too often; submit a new one",
                       p->id);
    rerun_select_tasks(stored, all, notes);
    replace(&ret->params, text_dup(p->revision.lists));
    replace(&ret->array, new_indices(&p->revision));
    if (stored->deadline_wall_us > clock_now().wall_us)
        ret->deadline_wall_us = stored->deadline_wall_us;
    r = check_admission(p, who, ret, e);
    ret->hold = common_hold(p);
    return r;
}

static int enter_new_tasks(struct sweep_change *p, const struct api_caller *who,
                           struct job_spec *stored, struct job_spec *s, struct err *e)
{
    struct daemon *d = p->daemon;
    struct job_submitter by = { .uid = who->uid, .gid = who->gid, .user = user_name(d, who->uid) };
    struct job_run first = {};
    struct now now = clock_now();
    int r = store_read_run(d->store, p->id, &first, e);
    s->array_id = p->id;
    s->batch_id = first.batch_id;
    s->copy_of = 0;
    if (r == 0)
        r = store_add_tasks(d->store, &by, s, now, &p->tasks.parts[p->tasks.part_count - 1].id, e);
    if (r < 0)
        return r;
    replace(&stored->array, job_array_text(&p->tasks));
    replace(&s->array, text_dup(stored->array));
    struct job_row row = { .facts = s->facts, .notify_flags = job_notify_flags(s) };
    row.uid = by.uid;
    row.gid = by.gid;
    row.user = by.user;
    row.submit_wall_us = now.wall_us;
    return eligibility_extend(d, s, &row, e);
}

/* ---- the request ---- */

static void put_indices(json_t *out, const char *key, const uint32_t *indices, size_t count)
{
    AUTO(text) struct text t = TEXT_INIT;
    job_array_add_text(&t, indices, count);
    json_put_text(out, key, count ? t.buf : NULL);
}

/* This follows the addition, so that the sweep does not end in between. */
static int drop_waiting(const struct sweep_change *p, json_t *answer, struct err *e)
{
    auto_free uint32_t *dropped = mem_new((p->removed.count + 1) * sizeof *dropped);
    auto_free uint32_t *running = mem_new((p->removed.count + 1) * sizeof *running);
    size_t dropped_count = 0, running_count = 0;
    for (size_t i = 0; i < p->removed.count; i++) {
        struct job *j = jobs_find(p->daemon, p->removed.items[i].id);
        if (!j || job_state_ended(j->state))
            continue;
        if (!job_awaits_first_run(&j->facts)) {
            running[running_count++] = j->array_index;
            continue;
        }
        dropped[dropped_count++] = j->array_index;
        if (!job_withdraw(j, WITHDRAWAL_DROPPED, e))
            return e->code;
    }
    put_indices(answer, "dropped", dropped, dropped_count);
    put_indices(answer, "still_running", running, running_count);
    return 0;
}

static int revise(struct sweep_change *p, const struct api_caller *who, struct job_spec *stored,
                  json_t *answer, struct err *e)
{
    AUTO(job_spec) struct job_spec added = {};
    AUTO(text) struct text notes = TEXT_INIT;
    struct daemon *d = p->daemon;
    bool adds = p->revision.added > 0;
    replace(&stored->params, text_dup(p->revision.lists));
    int r = adds ? check_new_tasks(p, who, stored, &added, &notes, e) : 0;
    if (r == 0)
        r = job_spec_check(stored, e);
    if (r < 0)
        return r;
    if (adds && commit_begin_admission(d, e) < 0)
        return err_wrap(e, -ENOSPC, "cannot accept jobs at the moment");
    if (!commit_begin_write(d))
        return commit_write_error(d, e);
    json_put_text(answer, "added", added.array);
    json_put_text(answer, "note", notes.len ? notes.buf : NULL);
    r = adds ? enter_new_tasks(p, who, stored, &added, e) : 0;
    if (r == 0)
        r = store_set_spec(d->store, p->id, stored, e);
    return r < 0 ? r : drop_waiting(p, answer, e);
}

int revisions_respond(struct daemon *d, struct route_call *c, struct err *e)
{
    AUTO(job_spec) struct job_spec stored = {};
    struct job_view named = {};
    struct fields f;
    fields_open(&f, c->body, "the body", e);
    const char *replaced = fields_text(&f, "params", FIELD_REQUIRED, JOB_PARAMS_REVISED_MAX);
    int r = fields_close(&f, FIELDS_STRICT);
    if (r == 0)
        r = route_find_job(c, c->id, &named, e);
    if (r == 0 && named.uid != c->who->uid) /* The new tasks run as the caller. */
        r = err_set(e, -EPERM,
                    "job %" PRIu64 " belongs to %s; only its owner can change its values", named.id,
                    named.user);
    if (r == 0)
        r = store_job_spec(d->store, c->id, &stored, e);
    if (r < 0)
        return r;
    if (!stored.params)
        return err_set(
            e, -EINVAL,
            "job %" PRIu64 " was not submitted with --param, so it has no list to replace", c->id);
    AUTO(sweep_change) struct sweep_change p = { .daemon = d, .id = named.array_id };
    auto_json json_t *answer = json_object();
    json_put_u64(answer, "id", p.id);
    r = plan_change(&p, &stored, replaced, e);
    if (r == 0)
        r = revise(&p, c->who, &stored, answer, e);
    return r < 0 ? commit_defer_error(d, c->req, e)
                 : commit_defer_json(d, c->req, take_ptr(answer));
}
