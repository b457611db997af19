/* What others are told of a job. */
#include "daemon/daemon.h"

#include <inttypes.h>

#include "base/log.h"
#include "daemon/jobs/jobs.h"

/* Of an array that is told as one: its first task's first start, or the end of the last. */
static bool speaks_for_all(const struct job *j, enum news_kind kind)
{
    const struct waits *w = j->waits;
    if (kind == NEWS_START)
        return j->id == w->id && j->attempts == 1;
    for (size_t i = 0; i < w->array.count; i++) {
        const struct job *other = jobs_find(j->daemon, w->id + i);
        if (other && !job_state_ended(other->state))
            return false;
    }
    return true;
}

/* What its owner is told of it, and for whom it speaks. */
static int tells_of(const struct job *j, struct news *n)
{
    struct depend all = { .kind = DEPEND_AFTERANY, .index = -1 };
    struct depend_facts facts = { .count = 0 };
    struct err e = ERR_INIT;
    bool one = j->waits && j->waits->array.count && j->tells & JOB_TELLS_ONCE;
    if (!one || (n->kind != NEWS_START && n->kind != NEWS_END))
        return j->tells;
    if (!speaks_for_all(j, n->kind))
        return 0;
    n->array = all.id = j->waits->id;
    if (store_depend_facts(j->daemon->store, &all, &facts, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
    n->array_tasks = facts.count;
    n->array_failed = facts.not_ok;
    return j->tells;
}

void job_tell_why(const struct job *j, enum news_kind kind, const char *words,
                  const struct reason *why)
{
    const struct attempt *a = j->attempt;
    struct news n = { .kind = kind,
                      .job = &j->facts,
                      .attempt = j->attempts,
                      .place = a ? &a->place : NULL,
                      .exit = a && a->exit.kind != EXIT_NONE ? &a->exit : NULL,
                      .why = words,
                      .reason = why };
    n.tells = tells_of(j, &n);
    notify_job(j->daemon->notify, &n);
}

void job_tell(const struct job *j, enum news_kind kind, const char *words)
{
    job_tell_why(j, kind, words, NULL);
}
