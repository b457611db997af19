/*
 * Job counts by account and QOS, and by owner. They are updated on every state change, so that
 * readers need not scan all jobs.
 */
#include "daemon/jobs/internal.h"

#include <assert.h>
#include <stdlib.h>

#include "daemon/events/changes.h"

/* Names are interned, so they can be compared by address. */
static struct job_counts *tally_of(struct jobs *all, const struct job *j)
{
    uint64_t key = (uint64_t)(uintptr_t)j->account;
    struct job_counts *first = map_get(&all->counts_by_account, key);
    for (struct job_counts *t = first; t; t = t->same_account)
        if (t->qos == j->qos)
            return t;
    struct job_counts *t = mem_new(sizeof *t);
    *t = (struct job_counts){
        .account = j->account, .qos = j->qos, .next = all->tally, .same_account = first
    };
    all->tally = t;
    map_put(&all->counts_by_account, key, t);
    return t;
}

const struct job_counts *job_counts_first(const struct daemon *d)
{
    return d->jobs->tally;
}

struct job_owner *job_owner_of(struct daemon *d, uid_t uid)
{
    if (!map_get(&d->jobs->owners, uid))
        map_put(&d->jobs->owners, uid,
                mem_dup(&(struct job_owner){ .uid = uid }, sizeof(struct job_owner)));
    return map_get(&d->jobs->owners, uid);
}

struct job_owner *job_owners_next(const struct daemon *d, size_t *at)
{
    return map_next(&d->jobs->owners, at);
}

void job_counts_add(struct job *j)
{
    events_mark_changed(j->daemon, TOPIC_JOBS);
    if (job_state_ended(j->state))
        return;
    job_owner_of(j->daemon, j->uid)->jobs++;
    struct job_counts *t = tally_of(j->daemon->jobs, j);
    t->jobs[j->state]++;
    t->between_runs += j->state == JOB_PENDING && j->has_run;
}

void job_counts_remove(struct job *j)
{
    if (job_state_ended(j->state))
        return;
    struct job_counts *t = tally_of(j->daemon->jobs, j);
    assert(t->jobs[j->state] > 0);
    t->jobs[j->state]--;
    t->between_runs -= j->state == JOB_PENDING && j->has_run;
    job_owner_of(j->daemon, j->uid)->jobs--;
}

void job_counts_done(struct daemon *d)
{
    for (struct job_counts *t = d->jobs->tally, *next; t; t = next) {
        next = t->next;
        free(t);
    }
    d->jobs->tally = NULL;
    map_done(&d->jobs->counts_by_account);
    size_t at = 0;
    for (struct job_owner *o; (o = job_owners_next(d, &at));)
        free(o);
    map_done(&d->jobs->owners);
}
