#include "daemon/jobs/holds.h"

#include "daemon/jobs/internal.h"

static void describe(const struct job *j, const char *cause, struct reason *ret)
{
    struct reason_clause words = { .code = REASON_VERBATIM };
    ret->count = 0;
    reason_add(ret, &(struct reason_clause){ .code = REASON_HELD_OWNER, .job = j->id });
    if (!cause)
        return;
    text_fit(words.text, sizeof words.text, cause);
    reason_add(ret, &words);
}

/* Returns false if the stored reason is about something else, such as the previous attempt. */
static bool read_cause(const struct job *j, struct reason *ret)
{
    if (!j->why)
        return false;
    job_why(j, ret);
    return ret->count && ret->clauses[0].code == REASON_HELD_OWNER;
}

static int replace_cause(struct job *j, const char *cause, struct err *e)
{
    struct reason why;
    if (j->state != JOB_PENDING || j->moving)
        return 0;
    if (cause)
        describe(j, cause, &why);
    else if (read_cause(j, &why))
        why.count = 0;
    else
        return 0;
    return job_write(j, JOB_PENDING, JOB_PENDING, &why, clock_now(), e);
}

int job_set_hold(struct job *j, enum job_hold hold, const char *cause, struct err *e)
{
    struct daemon *d = j->daemon;
    if (!commit_begin_write(d))
        return commit_write_error(d, e);
    if (hold && !j->moving && job_awaits_memory(j) && !job_unplace(j))
        return commit_write_error(d, e);
    int r = store_set_hold(d->store, j->id, hold, e);
    if (r >= 0)
        r = replace_cause(j, cause, e);
    if (r < 0)
        return r;
    j->hold = hold;
    eligibility_on_hold_change(j);
    api_job_changed(d->api, j->id);
    return 0;
}

void job_hold_reason(const struct job *j, struct reason *ret)
{
    if (j->hold == JOB_HOLD_OPERATOR) {
        ret->count = 0;
        reason_add(ret, &(struct reason_clause){ .code = REASON_HELD_OPERATOR });
    } else if (j->hold == JOB_HOLD_RESTORE) {
        describe(j, "a backup was restored, and the job may have run since it was made", ret);
    } else if (!read_cause(j, ret)) {
        describe(j, NULL, ret);
    }
}
