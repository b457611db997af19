/* --max-failures: holds the pending jobs of a sweep in which too many have failed. */
#include "daemon/jobs/failure_limit.h"

#include <inttypes.h>

#include "base/log.h"
#include "daemon/jobs/holds.h"
#include "daemon/jobs/internal.h"
#include "daemon/jobs/job_log.h"

static bool has_failed(const struct job *j)
{
    switch (j->state) {
    case JOB_COMPLETED:
    case JOB_CANCELLED:
    case JOB_PREEMPTED:
        return false;
    default:
        return job_state_ended(j->state);
    }
}

/* A released sweep goes on until as many jobs have failed again. */
static bool is_due(const struct job *j, uint64_t failed, bool is_new)
{
    if (!job_awaits_first_run(&j->facts) || j->hold || !j->max_failures)
        return false;
    return is_new ? failed >= j->max_failures : failed % j->max_failures == 0;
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

/* The failures so far in the sweep of `member`, or 0 if it has no --max-failures. */
static uint64_t count_failures(const struct job *member)
{
    struct daemon *d = member->daemon;
    uint64_t sweep = job_sweep_id(&member->facts);
    struct depend_counts counts = {};
    struct err e = ERR_INIT;
    if (!sweep_has_limit(d, sweep))
        return 0;
    if (store_sweep_counts(d->store, &member->facts, &counts, &e) < 0)
        log_line(LOG_ERROR, "cannot count the failures of sweep %" PRIu64 ": %s", sweep, e.text);
    return counts.failed;
}

/* With `first_new`, it holds only the jobs from that ID on. Returns the number of jobs. */
static size_t hold_due_jobs(const struct job *member, uint64_t first_new)
{
    uint64_t failed = count_failures(member);
    uint64_t sweep = job_sweep_id(&member->facts);
    size_t held = 0;
    struct job *j;
    if (!failed)
        return 0;
    struct err e = ERR_INIT;
    auto_free char *cause = text_fmt("%" PRIu64 " %s of its sweep failed (--max-failures); "
                                     "divvy release --sweep %" PRIu64 " releases all",
                                     failed, failed == 1 ? "job" : "jobs", sweep);
    for (size_t i = 0; (j = jobs_next(member->daemon, &i));) {
        bool is_wanted = job_sweep_id(&j->facts) == sweep && j->id >= first_new;
        if (!is_wanted || !is_due(j, failed, first_new != 0))
            continue;
        if (job_set_hold(j, JOB_HOLD_MAX_FAILURES, cause, &e) < 0) {
            log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
            return 0;
        }
        held++;
    }
    return held;
}

void failure_limit_apply(const struct job *ended)
{
    bool in_sweep = ended->array_id || ended->batch_id;
    size_t held = in_sweep && has_failed(ended) ? hold_due_jobs(ended, 0) : 0;
    if (held)
        job_log(ended, LOG_NOTE, "reached --max-failures; pending jobs that are held: %zu", held);
}

void failure_limit_apply_to_part(struct daemon *d, const json_t *ids)
{
    uint64_t first = (uint64_t)json_integer_value(json_array_get(ids, 0));
    const struct job *member = NULL;
    for (size_t i = 0; !member && i < json_array_size(ids); i++)
        member = jobs_find(d, (uint64_t)json_integer_value(json_array_get(ids, i)));
    if (member)
        (void)hold_due_jobs(member, first); /* The failure that reached the limit was logged. */
}
