/* Caching of placement results across equivalent requests. */
#include "core/sched/internal.h"

#include "base/hash.h"
#include "core/plan/fit_test.h"
#include "core/sched/load_balance.h"

static uint64_t signature_of(struct sched *s, const struct inventory *inv, struct fit_query *q)
{
    fit_query_refresh(s, inv, q);
    bool has_own_gpus = q->long_job && q->reserved_jobs; /* see long_jobs_bans */
    return has_own_gpus ? hash_mix(q->signature, q->hash) : q->signature;
}

/* Distinguishes the cache entries of one signature. */
enum asked { ASKED_ALONE = 1, ASKED_SOONEST, ASKED_UNRESERVED, ASKED_ALL };

/* `starting`: the group of the job that gets the placement; NULL if only the verdict matters. */
static enum place_verdict place_cached(struct sched *s, const struct inventory *inv,
                                       struct fit_query *q, const struct job_group *starting,
                                       const struct place_rules *rules, uint64_t key,
                                       struct placement *ret_place, struct plan *ret_plan)
{
    static const enum place_verdict verdicts[] = { PLACE_NOW, PLACE_LATER, PLACE_NEVER };
    const enum place_verdict *known = map_get(&s->refused, key);
    if (known)
        return *known;
    /* No reason is built here; sched_explain does that on demand. */
    enum place_verdict verdict = starting
                                     ? balance_place(s, inv, starting, rules, ret_place, ret_plan)
                                     : place_test(inv, &q->request, rules);
    if (verdict != PLACE_NOW)
        map_put(&s->refused, key, (void *)&verdicts[verdict]); /* never written through */
    return verdict;
}

enum place_verdict fit_query_place(struct sched *s, const struct inventory *inv,
                                   struct fit_query *q, const struct job_group *starting,
                                   size_t level, bool with_bans, struct now now,
                                   struct sched_decision *ret)
{
    struct place_rules rules = replica_rules(s, inv, q, with_bans, now);
    if (starting && q->user.nominal_us && s->windows.count) { /* best where no window stops it */
        rules.reserved = reserved_capacity_at_level(s, inv, level, now);
        if (balance_place(s, inv, starting, &rules, &ret->place, &ret->plan) == PLACE_NOW)
            return PLACE_NOW;
    }
    rules.reserved = reserved_capacity_for_query(s, inv, q, level, now);
    bool banned = with_bans && s->reservation.entry;
    uint64_t key = hash_mix(signature_of(s, inv, q), banned ? ASKED_UNRESERVED : ASKED_ALL);
    return place_cached(s, inv, q, starting, &rules, hash_mix(key, level), &ret->place, &ret->plan);
}

enum place_verdict fit_query_place_unreserved(struct sched *s, const struct inventory *inv,
                                              struct fit_query *q)
{
    struct place_rules rules = replica_rules(s, inv, q, false, inv->now);
    return place_cached(s, inv, q, NULL, &rules, hash_mix(signature_of(s, inv, q), ASKED_ALONE),
                        NULL, NULL);
}

/* `remember`: a failure also applies to the other jobs of equivalent queries. */
static bool reserve(struct sched *s, const struct inventory *inv, struct entry *e, bool remember,
                    struct now now)
{
    static const bool no = false;
    fit_query_refresh(s, inv, e->group->query);
    uint64_t key = hash_mix(fit_query_equivalence_key(e->group->query), ASKED_SOONEST);
    if (!reservation_slot_available(s, e) ||
        (s->reservation.entry != e && map_get(&s->refused, key)))
        return false; /* a cached failure does not apply to the untimed reservation's own job */
    if (reservation_create(s, inv, e, now) ||
        ((!s->reservation.entry || s->reservation.entry == e) &&
         untimed_reservation_create(s, inv, e, now))) {
        on_reservation_created(s);
        return true;
    }
    e->group->query->undated = s->cycle;
    if (remember)
        map_put(&s->refused, key, (void *)&no); /* only its presence matters */
    return false;
}

/* A job that is too long for a weekly booking may wait for ever. Shorter ones must not, with it. */
static void reserve_for_shorter(struct sched *s, const struct inventory *inv,
                                const struct fit_query *q, int64_t limit_us, struct now now)
{
    if (q->reserved_jobs || (s->reservation.entry && s->reservation.entry->group->query == q))
        return;
    struct entry *e = priority_first_of_query(s, inv, q, limit_us, now);
    if (e && e->group->limited < s->begun && reserve(s, inv, e, true, now))
        on_refusals_outdated(s); /* restart the cycle: it may be due */
}

bool fit_query_reserve(struct sched *s, const struct inventory *inv, struct entry *e,
                       struct now now)
{
    int64_t gap_us = time_windows_shortest_gap_us(s);
    if (reserve(s, inv, e, e->nominal_us <= gap_us, now))
        return true;
    if (e->nominal_us > gap_us)
        reserve_for_shorter(s, inv, e->group->query, gap_us, now);
    return false;
}
