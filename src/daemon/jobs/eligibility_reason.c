/* The reason of a pending job that is not eligible. */
#include "daemon/jobs/internal.h"

#include <inttypes.h>
#include <stdio.h>

#include "daemon/jobs/holds.h"
#include "daemon/jobs/start_retries.h"

#define TERMS_REPORTED_MAX 4

/* The job that `item` waits for in place of the one that it names, or NULL. */
static const struct job *substitute_of(const struct job *j, const struct depend *item)
{
    bool sole = depend_list_count(&j->waits->depend, DEPEND_AFTERCORR) == 1;
    bool by_task = item->kind == DEPEND_AFTERCORR && sole;
    uint64_t id = by_task ? corresponding_awaited(j) : item->rerun_id;
    return id ? jobs_find(j->daemon, id) : NULL;
}

static struct reason_clause term_of(const struct job *j, const struct depend *item)
{
    static const enum reason_code codes[] = { REASON_TO_START,  REASON_TO_COMPLETE,
                                              REASON_TO_FAIL,   REASON_TO_END,
                                              REASON_SINGLETON, REASON_TO_COMPLETE };
    const struct job *substitute = substitute_of(j, item);
    struct reason_clause c = { .code = item->dropped ? REASON_DROPPED : codes[item->kind],
                               .job = item->kind == DEPEND_SINGLETON ? j->waits->blocker : item->id,
                               .length_us = item->delay_minutes * CLOCK_MINUTE,
                               .from_wall_us = item->due_wall_us };
    if (substitute) {
        c.job = substitute->id;
        text_fit(c.text, sizeof c.text, job_label(&substitute->facts).text);
    } else if (item->kind != DEPEND_SINGLETON && item->index >= 0) {
        (void)snprintf(c.text, sizeof c.text, "%" PRIu64 "_%" PRId64, c.job, item->index);
    } else {
        (void)snprintf(c.text, sizeof c.text, "%" PRIu64, c.job); /* always fits */
    }
    return c;
}

/* Why the job's dependency can never be met, or NULL. */
static const char *why_never(const struct job *j)
{
    if (j->waits->never)
        return j->waits->never;
    if (corresponding_is_never(j))
        return "aftercorr can never be met: the corresponding task did not complete";
    return NULL;
}

static void add_depend(struct reason *r, const struct job *j)
{
    const struct eligibility *w = j->waits;
    const char *never = why_never(j);
    struct reason_clause all = { .code =
                                     w->depend.any ? REASON_DEPENDENCY_ANY : REASON_DEPENDENCY };
    text_fit(all.text, sizeof all.text, never ? never : "");
    reason_add(r, &all);
    if (never)
        return;
    for (size_t i = 0; i < w->depend.count && i < TERMS_REPORTED_MAX; i++) {
        struct reason_clause c = term_of(j, &w->depend.items[i]);
        if (i + 1 == TERMS_REPORTED_MAX)
            c.count = w->depend.count - TERMS_REPORTED_MAX;
        reason_add(r, &c);
    }
}

static void add_verbatim(struct reason *r, const char *text)
{
    struct reason_clause c = { .code = REASON_VERBATIM };
    text_fit(c.text, sizeof c.text, text);
    reason_add(r, &c);
}

static void add_throttle_or_begin(struct reason *r, const struct job *j)
{
    struct reason_clause c = { .code = REASON_BEGINS, .from_wall_us = j->begin_wall_us };
    if (j->waits && eligibility_lacks_slot(j) && j->begin_wall_us <= clock_now().wall_us)
        c = (struct reason_clause){ .code = REASON_ARRAY, .max = j->waits->array.running_max };
    reason_add(r, &c);
}

bool eligibility_reason(const struct job *j, struct reason *ret)
{
    if (j->state != JOB_PENDING || (!j->blocked && !j->daemon->paused))
        return false;
    ret->count = 0;
    if (j->paused_by_owner) {
        REASON_ADD(ret, REASON_PAUSED_OWNER, .job = j->id);
    } else if (j->refusal && !j->hold) {
        struct reason_clause c = { .code = REASON_NOT_ALLOWED };
        text_fit(c.text, sizeof c.text, j->refusal);
        reason_add(ret, &c);
    } else if (j->retry_delayed && !j->hold) {
        struct reason_clause c = start_retries_clause(j);
        reason_add(ret, &c);
    } else if (!j->blocked) {
        add_verbatim(ret, j->daemon->paused);
    } else if (j->hold) {
        job_hold_reason(j, ret);
    } else if (j->retry_wall_us) {
        job_why(j, ret);
        REASON_ADD(ret, REASON_RETRY_DELAYED, .job = j->id, .count = j->quick_failures,
                   .from_wall_us = j->retry_wall_us);
    } else if (hook_lacks_slot(j)) {
        add_verbatim(ret, "waiting for earlier notification commands");
    } else if (j->awaits_peer || eligibility_awaits_common_dependency(j)) {
        add_depend(ret, j);
    } else {
        add_throttle_or_begin(ret, j);
    }
    return true;
}
