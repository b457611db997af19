/* The choice of the jobs in overtime that are stopped for another job. */
#include "core/sched/overtime/overtime.h"

#include <stdlib.h>

#include "core/sched/blocked_capacity.h"
#include "core/sched/bookings/booked_starts.h"
#include "core/sched/bookings/booking_windows.h"

#define CLAIMANTS_MAX 64 /* waiting jobs that are tried in one search */

struct search {
    struct sched *s;
    const struct inventory *inv;
    struct now now;
    const struct entry *waiting;   /* This job is to start. */
    bool has_window;               /* A window of the waiting job has begun. */
    const struct booking *booking; /* It is NULL if the job starts from the queue. */
    struct booked_lengths lengths;
};

/* ---- does the job start? ---- */

static bool starts_in_booking(const struct search *search, const struct inventory *after)
{
    struct booked_start start;
    if (!booked_start_try(search->s, after, search->booking, search->waiting->id, search->lengths,
                          search->now, &start))
        return false;
    sched_decision_done(&start.decision);
    return true;
}

static bool starts_from_queue(const struct search *search, const struct inventory *after)
{
    struct sched *s = search->s;
    const struct entry *waiting = search->waiting;
    struct fit_query *query = waiting->group->query;
    struct sched_decision decision = { .job_id = waiting->id };
    size_t own = reservation_find(s, waiting);
    bool yields_to_untimed = !search->has_window && s->reservation.entry != waiting;
    struct node_view view = { .without = own,
                              .first = search->has_window ? 0 : own,
                              .with_untimed = yields_to_untimed,
                              .user = query_window_user(query) };
    const struct reservation_window span = { .from_us = search->now.boot_us,
                                             .until_us =
                                                 later(search->now.boot_us, waiting->limit_us),
                                             .without = own,
                                             .first = view.first,
                                             .now = true,
                                             .user = view.user };
    struct place_rules rules = replica_rules(s, after, query, view.with_untimed, search->now);
    struct reserved_capacity *kept = reserved_capacity_scratch(s, after);
    reserved_capacity_compute(s, after, &span, kept);
    rules.reserved = kept;
    if (place_request(after, &query->request, &rules, &decision.place, &decision.plan, NULL) !=
        PLACE_NOW)
        return false;
    struct node_need need = node_need_for_placement(s, query, &decision.place);
    bool fits_node = node_max_runtime_us(s, &need, view, search->now) >= waiting->limit_us;
    bool starts =
        fits_node && !limit_counters_check_placement(waiting->group, &decision.place).counter;
    sched_decision_done(&decision);
    return starts;
}

/* True if the job starts once the leaving jobs are gone. */
static bool starts_without_victims(const struct search *search)
{
    struct sched *s = search->s;
    AUTO(inventory) struct inventory after = {};
    const struct node_need held = s->node.held;
    preempt_inventory_after(s, search->inv, search->now, &after);
    s->node.held = node_without_leaving(s);
    on_node_use_changed(s);
    for (const struct entry *victim = s->runs; victim; victim = victim->right)
        if (victim->run->leaving)
            limit_counters_release(victim);
    bool result =
        search->booking ? starts_in_booking(search, &after) : starts_from_queue(search, &after);
    for (const struct entry *victim = s->runs; victim; victim = victim->right)
        if (victim->run->leaving)
            limit_counters_charge(s, victim);
    s->node.held = held;
    on_node_use_changed(s);
    return result;
}

/* ---- the victims ---- */

static bool has_reservation(const struct search *search)
{
    return search->s->reservation.entry == search->waiting ||
           reservation_find(search->s, search->waiting) != SIZE_MAX;
}

static bool may_be_stopped(const struct search *search, const struct entry *victim)
{
    const struct sched_overtime *overtime = &victim->run->overtime;
    if (victim->run->leaving)
        return false;
    if (search->booking && booking_spares(search->booking, overtime->started_wall_us))
        return false;
    if (overtime->for_windows && search->has_window)
        return true;
    bool yields_to_reservation = overtime->for_reservation && has_reservation(search);
    return yields_to_reservation && !overtime_could_strike_back(victim, search->waiting);
}

/* The job that would lose the most is spared first; of the same kind, that is the oldest. */
static int greatest_loss_first(const void *x, const void *y)
{
    const struct entry *first = *(struct entry *const *)x, *second = *(struct entry *const *)y;
    if (first->loss != second->loss)
        return first->loss > second->loss ? -1 : 1;
    return clock_compare(&first->run->since_us, &second->run->since_us);
}

/* Leaves the victims marked as leaving. There may be none, if the job only needs to wait. */
static bool choose_victims(const struct search *search, struct sched_preemption *ret)
{
    auto_free struct entry **list = mem_new((search->s->running + 1) * sizeof(struct entry *));
    size_t count = 0;
    for (struct entry *victim = search->s->runs; victim; victim = victim->right)
        if (may_be_stopped(search, victim))
            list[count++] = victim;
    qsort(list, count, sizeof(struct entry *), greatest_loss_first);
    for (size_t i = 0; i < count; i++)
        preempt_mark_leaving(list[i], true);
    bool suffice = count && starts_without_victims(search);
    struct sched_preemption preemption = { .job_id = search->waiting->id };
    for (size_t i = 0; i < count; i++) {
        preempt_mark_leaving(list[i], false);
        bool must_leave = suffice && !starts_without_victims(search);
        if (!must_leave)
            continue;
        preempt_mark_leaving(list[i], true);
        list[i]->run->leaves_for = search->waiting->id;
        ARRAY_ROOM(preemption.victims, preemption.alloc, preemption.count + 1);
        preemption.victims[preemption.count++] = list[i]->id;
    }
    if (preemption.count)
        on_job_leaving(search->s);
    if (suffice)
        *ret = preemption;
    return suffice;
}

bool sched_overtime_for_booking(struct sched *s, const struct inventory *inv,
                                const struct booking *booking, uint64_t job_id, int64_t longest_us,
                                struct now now, struct sched_preemption *ret)
{
    const struct entry *waiting = entries_get(&s->entries, job_id);
    struct search search = { s, inv, now, waiting, .has_window = true, booking, { longest_us } };
    if (!entry_may_start_booked(waiting) || waiting->doubtful)
        return false;
    if (waiting == s->claim) /* others are leaving for it already */
        return false;
    node_refresh(s, inv);
    fit_query_refresh(s, inv, waiting->group->query);
    if (first_job_is_spared(s, inv, waiting,
                            now.boot_us)) /* the stops may bring its room forward */
        search.lengths.overrun_us = INT64_MAX;
    return choose_victims(&search, ret);
}

/* ---- waiting jobs ---- */

static bool window_has_begun(const struct sched *s, const struct entry *waiting, struct now now)
{
    const struct replica *replica = waiting->group->query->replica;
    if (!replica)
        return false;
    for (size_t i = 0; i < s->windows.count; i++) {
        const struct time_window *window = &s->windows.list[i];
        bool has_begun = window->kept.from_us <= now.boot_us;
        if (has_begun && window_holders_equal(&window->holder, &replica->user.holder))
            return true;
    }
    return false;
}

static bool is_claimant(struct sched *s, const struct inventory *inv, struct job_group *group)
{
    const struct replica *replica = group->query->replica;
    bool has_candidate = group->first && !group->first->doubtful;
    if (!has_candidate || fit_query_result(s, group->query) == FIT_NEVER)
        return false;
    if (preempt_awaits_victims(s, group->first))
        return false;
    fit_query_refresh(s, inv, group->query);
    return !replica || !replica->hints.lowest_tier;
}

/* Removes the job with the highest priority from the list. */
static struct entry *take_first(const struct sched *s, struct entry **list, size_t *count,
                                struct now now)
{
    size_t best = 0;
    for (size_t i = 1; i < *count; i++)
        if (priority_before(s, list[i], list[best], now.boot_us))
            best = i;
    struct entry *waiting = list[best];
    list[best] = list[--*count];
    return waiting;
}

bool sched_overtime_for_waiting(struct sched *s, const struct inventory *inv, struct now now,
                                struct sched_preemption *ret)
{
    auto_free struct entry **list = NULL;
    size_t count = 0, alloc = 0;
    if (!s->pending || s->claim || sched_move_claim(s))
        return false;
    node_refresh(s, inv);
    priority_refresh(s, inv, now);
    for (size_t i = 0; i < s->leaf_count; i++)
        for (struct job_group *group = s->leaves[i]->groups; group; group = group->next)
            if (is_claimant(s, inv, group)) {
                ARRAY_ROOM(list, alloc, count + 1);
                list[count++] = group->first;
            }
    for (size_t tried = 0; count && tried < CLAIMANTS_MAX; tried++) {
        struct entry *waiting = take_first(s, list, &count, now);
        const struct search search = { s, inv, now, waiting,
                                       .has_window = window_has_begun(s, waiting, now) };
        bool has_victims = choose_victims(&search, ret) && ret->count;
        if (!has_victims)
            continue;
        preempt_claim(s, inv, waiting, now);
        return true;
    }
    return false;
}
