/*
 * `aftercorr`: each task waits for the task with its index in another array. Nothing here is stored.
 * A task's entry in `peers` is the job that it waits for, so that the end of one job costs one
 * query however long the arrays are.
 */
#include "daemon/jobs/internal.h"

#include <stdlib.h>

#include "daemon/jobs/dependencies.h"

#define PEER_MET UINT64_MAX
#define PEER_NEVER (UINT64_MAX - 1)

static size_t task_count(const struct eligibility *w)
{
    return w->array.count ? w->array.count : 1;
}

static bool has_corresponding(const struct eligibility *w)
{
    return depend_list_count(&w->depend, DEPEND_AFTERCORR) > 0;
}

void corresponding_add_job(struct job *j)
{
    j->awaits_peer = eligibility_has_dependency(j) && has_corresponding(j->waits);
}

void corresponding_reset(struct daemon *d, struct eligibility *w)
{
    free(take_ptr(w->peers));
    w->next = 0;
    for (size_t i = 0; i < task_count(w); i++) {
        struct job *j = jobs_find(d, eligibility_task_id(w, i));
        if (j)
            corresponding_add_job(j);
    }
}

static bool is_current(const struct daemon *d, uint64_t peer)
{
    if (peer == PEER_MET || peer == PEER_NEVER)
        return true;
    const struct job *j = peer ? jobs_find(d, peer) : NULL;
    return j && !job_state_ended(j->state);
}

static uint64_t entry_of(const struct dependency_verdict *v)
{
    if (v->status == DEPEND_WAITS)
        return v->awaited;
    return v->status == DEPEND_MET ? PEER_MET : PEER_NEVER;
}

struct job *corresponding_next(struct eligibility *w, struct dependency_judge *judge, size_t *at,
                               struct dependency_verdict *ret)
{
    if (!has_corresponding(w))
        return NULL;
    if (!w->peers)
        w->peers = mem_new(task_count(w) * sizeof *w->peers);
    while (*at < task_count(w)) {
        uint64_t *peer = &w->peers[*at];
        struct job *j = jobs_find(judge->daemon, eligibility_task_id(w, (*at)++));
        if (!j || job_state_ended(j->state)) { /* if cancelled, a rerun needs the dependency */
            *peer = *peer == PEER_MET ? PEER_MET : PEER_NEVER;
        } else if (j->state != JOB_PENDING || !j->awaits_peer) {
            *peer = PEER_MET;
        } else if (!is_current(judge->daemon, *peer)) {
            *ret = dependency_judge_task(judge, j->array_id ? (int64_t)j->array_index : -1);
            *peer = entry_of(ret);
            return j;
        }
    }
    return NULL;
}

enum depend_status corresponding_status(const struct eligibility *w)
{
    for (size_t i = 0; i < task_count(w); i++)
        if (w->peers[i] != PEER_MET)
            return DEPEND_WAITS;
    return DEPEND_MET;
}

uint64_t corresponding_awaited(const struct job *j)
{
    uint64_t peer = j->waits->peers ? j->waits->peers[eligibility_position(j)] : 0;
    return peer == PEER_MET || peer == PEER_NEVER ? 0 : peer;
}

bool corresponding_is_never(const struct job *j)
{
    return j->waits->peers && j->waits->peers[eligibility_position(j)] == PEER_NEVER;
}
