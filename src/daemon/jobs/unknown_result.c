#include "daemon/jobs/unknown_result.h"

#include <inttypes.h>

#include "base/log.h"
#include "daemon/jobs/internal.h"
#include "daemon/store/job_dependencies.h"

static bool needs_result(const struct depend *item, const struct job *lost)
{
    if (item->kind != DEPEND_AFTEROK && item->kind != DEPEND_AFTERNOTOK)
        return false;
    if (item->id != lost->array_id)
        return item->id == lost->id;
    return item->index < 0 || item->index == lost->array_index;
}

static int hold(struct job *j, const struct job *lost, struct err *e)
{
    struct reason why = { .count = 0 };
    struct reason_clause cause = { .code = REASON_VERBATIM };
    auto_free char *text =
        text_fmt("it depends on the result of job %" PRIu64 ", which a restore has lost", lost->id);
    text_fit(cause.text, sizeof cause.text, text);
    reason_add(&why, &(struct reason_clause){ .code = REASON_HELD_OWNER, .job = j->id });
    reason_add(&why, &cause);
    log_line(LOG_WARN, "job %" PRIu64 " of %s is held: %s", j->id, j->user, text);
    if (!j->hold)
        j->hold = JOB_HOLD_USER;
    eligibility_on_hold_change(j);
    int r = store_set_hold(j->daemon->store, j->id, j->hold, e);
    return r < 0 ? r : job_write(j, JOB_PENDING, JOB_PENDING, &why, clock_now(), e);
}

static int hold_submission(struct eligibility *w, const struct job *lost, struct err *e)
{
    AUTO(text) struct text words = TEXT_INIT;
    bool needed = false;
    for (size_t i = 0; i < w->depend.count; i++)
        if (needs_result(&w->depend.items[i], lost)) {
            w->depend.items[i].kind = DEPEND_AFTERANY;
            needed = true;
        }
    if (!needed)
        return 0;
    depend_list_add_text(&words, &w->depend);
    int r = store_set_unmet_dependency(lost->daemon->store, w->id, words.buf, e);
    for (size_t i = 0; r >= 0 && (i == 0 || i < w->array.count); i++) {
        struct job *j = jobs_find(lost->daemon, w->id + i);
        if (j && j->state == JOB_PENDING)
            r = hold(j, lost, e);
    }
    return r;
}

void unknown_result_hold_dependents(const struct job *lost)
{
    struct err e = ERR_INIT;
    struct eligibility *w;
    for (size_t i = 0; (w = map_next(&lost->daemon->jobs->waits, &i));)
        if (hold_submission(w, lost, &e) < 0)
            log_line(LOG_ERROR, "job %" PRIu64 ": %s", w->id, e.text);
}

bool unknown_result_reason(const struct job *j, struct reason *ret)
{
    if (!j->why)
        return false;
    struct reason stored = { .count = 0 };
    job_why(j, &stored);
    if (!stored.count || stored.clauses[0].code != REASON_HELD_OWNER)
        return false;
    *ret = stored;
    return true;
}

void unknown_result_released(struct job *j)
{
    struct err e = ERR_INIT;
    struct reason why = { .count = 0 };
    if (j->state != JOB_PENDING || !unknown_result_reason(j, &why) ||
        !commit_begin_write(j->daemon))
        return;
    why.count = 0;
    if (job_write(j, JOB_PENDING, JOB_PENDING, &why, clock_now(), &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
}
