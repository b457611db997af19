/* --max-failures: holds the pending jobs of a sweep, in the transaction that records the failure. */
#include "daemon/jobs/internal.h"

#include <inttypes.h>

#include "base/log.h"

static bool has_failed(const struct job *j)
{
    if (j->state == JOB_CANCELLED || j->state == JOB_PREEMPTED)
        return false;
    return job_state_ended(j->state) && j->state != JOB_COMPLETED;
}

/* A released sweep goes on until as many jobs have failed again. */
static bool is_due(const struct job *j, uint64_t failed)
{
    if (j->state != JOB_PENDING || j->hold)
        return false;
    return j->max_failures && failed % j->max_failures == 0;
}

/* A stored reason that begins with the hold is shown until the release (unknown_result.h). */
static int hold(struct job *j, uint64_t failed, struct err *e)
{
    uint64_t sweep = job_sweep_id(&j->facts);
    struct reason why = { .count = 0 };
    struct reason_clause cause = { .code = REASON_VERBATIM };
    auto_free char *text = text_fmt(
        "%" PRIu64 " %s of its sweep failed (--max-failures); divvy release --sweep %" PRIu64
        " releases all",
        failed, failed == 1 ? "job" : "jobs", sweep);
    text_fit(cause.text, sizeof cause.text, text);
    reason_add(&why, &(struct reason_clause){ .code = REASON_HELD_OWNER, .job = j->id });
    reason_add(&why, &cause);
    int r = store_set_hold(j->daemon->store, j->id, JOB_HOLD_USER, e);
    if (r == 0)
        r = job_write(j, JOB_PENDING, JOB_PENDING, &why, clock_now(), e);
    if (r < 0)
        return r;
    j->hold = JOB_HOLD_USER;
    eligibility_on_hold_change(j);
    api_job_changed(j->daemon->api, j->id);
    return 0;
}

/* The pending jobs' limit counts: `divvy change` does not reach those that run. */
static bool sweep_has_limit(const struct daemon *d, uint64_t sweep)
{
    const struct job *j;
    for (size_t i = 0; (j = jobs_next(d, &i));)
        if (j->max_failures && job_sweep_id(&j->facts) == sweep)
            return true;
    return false;
}

void failure_limit_on_state_change(const struct job *ended)
{
    struct daemon *d = ended->daemon;
    uint64_t sweep = job_sweep_id(&ended->facts);
    struct depend_counts counts = { .count = 0 };
    struct err e = ERR_INIT;
    bool in_sweep = ended->array_id || ended->batch_id;
    if (!in_sweep || !has_failed(ended) || !sweep_has_limit(d, sweep))
        return;
    int r = store_sweep_counts(d->store, &ended->facts, &counts, &e);
    size_t held = 0;
    struct job *j;
    for (size_t i = 0; r == 0 && (j = jobs_next(d, &i));) {
        if (job_sweep_id(&j->facts) != sweep || !is_due(j, counts.failed))
            continue;
        r = hold(j, counts.failed, &e);
        held++;
    }
    if (r < 0)
        log_line(LOG_ERROR, "cannot hold sweep %" PRIu64 ": %s", sweep, e.text);
    else if (held)
        job_log(ended, LOG_NOTE, "reached --max-failures; pending jobs that are held: %zu", held);
}
