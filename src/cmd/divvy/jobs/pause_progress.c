#include "cmd/divvy/jobs/pause_progress.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#include "base/location/id_prefix.h"
#include "base/macros.h"
#include "client/command/subcommand.h"
#include "core/messages/reason.h"

#define FIRST_POLL_US 10'000
#define LONGEST_POLL_US 50'000
#define NAMED_MAX 3

struct progress {
    size_t leaving, left;
    json_t *staying; /* the cause -> the jobs' labels */
    json_t *moved;   /* borrowed: the set of the IDs of all that were seen leaving */
};

static void progress_done(struct progress *p)
{
    json_decref(p->staying);
}

static void add_staying(struct progress *p, const struct job_view *v, const struct reason_clause *c)
{
    AUTO(text) struct text cause = TEXT_INIT;
    struct reason alone = {};
    reason_add(&alone, c);
    format_reason(&cause, &alone, clock_now());
    if (!json_object_get(p->staying, cause.buf))
        json_put(p->staying, cause.buf, json_array());
    json_add(json_object_get(p->staying, cause.buf), json_string(job_label(&v->facts).text));
}

static void add_job(struct progress *p, const struct job_view *v)
{
    struct reason why;
    if (reason_from_json(json_object_get(v->json, "reason_facts"), &why, NULL) < 0)
        return;
    for (const struct reason_clause *c = why.clauses; c < why.clauses + why.count; c++) {
        bool moves = c->code == REASON_PAUSE_MEMORY;
        auto_free char *id = text_fmt("%" PRIu64, v->id);
        if (moves)
            json_put_u64(p->moved, id, v->id);
        p->leaving += moves && text_same(c->name, "out");
        p->left += moves && text_same(c->name, "in_ram");
        if (c->code == REASON_PAUSE_STAYS)
            add_staying(p, v, c);
    }
}

static void look(struct client *c, const struct job_ids *paused, struct progress *ret)
{
    struct err e = ERR_INIT;
    AUTO(job_walk) struct job_walk walk = { c, { .states = 1u << JOB_RUNNING }, &e };
    progress_done(ret);
    *ret = (struct progress){ .staying = json_object(), .moved = ret->moved };
    for (const struct job_view *v; (v = job_walk_next(&walk));)
        if (job_ids_include(paused, v))
            add_job(ret, v);
}

static void print_staying(const char *cause, const json_t *labels)
{
    AUTO(text) struct text t = TEXT_INIT;
    size_t count = json_array_size(labels);
    for (size_t i = 0; i < MIN_OF(count, NAMED_MAX); i++)
        text_addf(&t, "%s%s%s", i ? ", " : "", id_prefix("#"),
                  json_string_value(json_array_get(labels, i)));
    if (count > NAMED_MAX)
        text_addf(&t, " and %zu more", count - NAMED_MAX);
    subcommand_note("%s: %s", t.buf, cause);
}

static int check_unharmed(struct client *c, uint64_t id, struct err *e)
{
    AUTO(job_view) struct job_view v = {};
    struct reason why;
    if (client_job(c, id, &v, NULL) < 0 ||
        reason_from_json(json_object_get(v.json, "reason_facts"), &why, NULL) < 0)
        return 0;
    for (size_t i = 0; i < why.count; i++)
        if (why.clauses[i].code == REASON_PAUSE_FAILED)
            return err_set(e, -EIO, "job %s was stopped: %s", job_label(&v.facts).text, v.reason);
    return 0;
}

static int check_all_unharmed(struct client *c, json_t *ids, struct err *e)
{
    const char *key;
    json_t *id;
    json_object_foreach(ids, key, id) if (check_unharmed(c, (uint64_t)json_integer_value(id), e) <
                                          0) return e->code;
    return 0;
}

int pause_progress_follow(struct client *c, const struct job_ids *paused, struct err *e)
{
    auto_json json_t *moved = json_object();
    AUTO(progress) struct progress p = { .moved = moved };
    const char *cause;
    json_t *labels;
    look(c, paused, &p);
    for (useconds_t us = FIRST_POLL_US; p.leaving; us = MIN_OF(2 * us, LONGEST_POLL_US)) {
        (void)usleep(us); /* an early end only means an early look */
        look(c, paused, &p);
    }
    json_object_foreach(p.staying, cause, labels) print_staying(cause, labels);
    if (p.left)
        subcommand_note("other jobs can now use %s, so divvy resume may have to wait",
                        p.left > 1 ? "their GPUs" : "its GPU");
    return p.left < json_object_size(moved) ? check_all_unharmed(c, moved, e) : 0;
}
