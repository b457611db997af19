/* The scheduling cycle: the preemptor, then jobs with reservations, then the rest of the queue. */
#include "core/sched/long_jobs.h"
#include "core/sched/moves/growth.h"
#include "core/sched/passes/leave_room.h"
#include "core/sched/passes/passes.h"
#include "core/sched/passes/start_checks.h"
#include "core/sched/sizing/larger_allocation.h"
#include "core/sched/sizing/size_choice.h"

static void release_due(struct sched *s, int64_t now_us)
{
    while (heap_min_key(&s->held) <= now_us) {
        const struct entry *e = heap_min(&s->held);
        sched_release(s, e->id);
    }
}

void sched_cycle(struct sched *s, struct now now)
{
    backoff_advance(s, now.boot_us);
    release_due(s, now.boot_us);
    preempt_update_levels(s, now.boot_us);
    on_cycle_start(s);
}

static bool next_smallest_fit(struct sched *s, const struct inventory *inv, struct now now,
                              struct sched_decision *ret)
{
    struct sched_decision d;
    s->rounds = 0;
    do {
        if (s->timed_reservations.dropped)
            on_cycle_restart(s);
        on_timeline_changed(s); /* a job may have started */
        node_refresh(s, inv);
        untimed_reservation_refresh(s, inv);
        short_job_reserve_refresh(s, inv, false);
        long_jobs_update(s, inv);
        last_gpu_update(s, inv, now);
        if (long_jobs_choose_first(s, inv, now))
            on_cycle_restart(s); /* other GPUs drain now */
        if (headroom_choose_first(s, inv, now))
            on_cycle_restart(s);
        scheduled_replicas_update(s, inv, now);
        if (move_claim_try_members(s, inv, now, &d) || pass_try_preemptor(s, inv, now, &d) ||
            pass_try_reservations(s, inv, now, &d) || pass_try_all(s, inv, now, &d)) {
            *ret = d;
            return true;
        }
        if (!pass_is_outdated(s))
            pass_reserve_more(s, inv, now);
        if (s->provisional_at && s->provisional_at != pass_commitments(s))
            on_refusals_outdated(s);
    } while (pass_must_restart(s)); /* a reservation was inserted ahead of others */
    return false;
}

static int next_start(struct sched *s, const struct inventory *inv, struct now now,
                      struct sched_decision *ret)
{
    if (!next_smallest_fit(s, inv, now, ret))
        return whole_gpu_fallback(s, inv, now, ret);
    const struct entry *e = entries_get(&s->entries, ret->job_id);
    const struct fit_query *q = e->group->query;
    ret->size_reason = size_choice_explain(&s->policy, inv, &q->request, &ret->place);
    if (e->parked) {
        move_claim_grow(s, inv, now, ret);
        return 1;
    }
    if (q->resumable && e != s->claim)
        move_grow_start(s, inv, e, now, ret);
    else
        allocation_grow(s, inv, now, ret);
    pass_leave_room(s, inv, now, ret);
    return 1;
}

int sched_next(struct sched *s, const struct inventory *inv, struct now now,
               struct sched_decision *ret)
{
    while (next_start(s, inv, now, ret)) {
        if (!backoff_end_before(s, inv, ret))
            return 1;
        sched_decision_done(ret);
        on_cycle_start(s); /* the jobs that have waited compete for that place */
    }
    return 0;
}
