/* Load balancing between shared GPUs. */
#include "core/sched/load_balance.h"

#include "base/macros.h"
#include "core/gpu/shared_gpu_capacity.h"

static bool shares_contended_gpu(const struct inventory *inv, const struct placement *p)
{
    for (size_t i = 0; i < p->count; i++)
        if (p->items[i].kind == ALLOCATION_SHARE &&
            sharing_contention(inventory_gpu(inv, p->items[i].ordinal)))
            return true;
    return false;
}

/* An account without fair-share between its users is one leaf, so there they count as one. */
static bool is_same_owner(const struct fairshare_leaf *a, const struct fairshare_leaf *b)
{
    return a == b || (a->user && b->user && a->uid == b->uid);
}

static bool has_mps_job(const struct sched *s, const struct fairshare_leaf *owner, uint32_t ordinal)
{
    for (const struct entry *e = s->runs; e; e = e->right)
        for (size_t i = 0; i < e->run->place.count; i++)
            if (e->run->place.items[i].mps && e->run->place.items[i].ordinal == ordinal &&
                is_same_owner(e->group->leaf, owner))
                return true;
    return false;
}

/* Only the clients of one MPS server run concurrently. False: no such GPU has room. */
static bool place_beside_own_mps_jobs(const struct sched *s, const struct inventory *inv,
                                      const struct job_group *sh, const struct place_rules *rules,
                                      struct placement *ret_place, struct plan *ret_plan)
{
    struct place_rules own = *rules;
    size_t size = inv->gpu_count * sizeof *rules->bans, candidates = 0;
    auto_free enum gpu_restriction *bans = rules->bans ? mem_dup(rules->bans, size) : mem_new(size);
    for (size_t i = 0; i < inv->gpu_count; i++)
        if (has_mps_job(s, sh->leaf, inv->gpus[i].gpu.ordinal))
            candidates++;
        else
            bans[i] = RESTRICT_ALL;
    own.bans = bans;
    return candidates &&
           place_request(inv, &sh->query->request, &own, ret_place, ret_plan, NULL) == PLACE_NOW;
}

static bool runs_on(const struct sched *s, const struct limit_counter *m, uint32_t ordinal)
{
    for (const struct entry *e = s->runs; e; e = e->right)
        for (size_t i = 0; i < e->run->place.count; i++)
            if (e->run->place.items[i].ordinal == ordinal && limit_counters_include(e->group, m))
                return true;
    return false;
}

/* If the counter's jobs are on as many GPUs as its limit, bans all other GPUs. */
static void confine(const struct sched *s, const struct inventory *inv,
                    const struct limit_counter *m, enum gpu_restriction *bans)
{
    uint64_t max_ppm = MIN_OF(m->limits->compute_ppm, m->limits->mem_ppm), used = 0;
    for (size_t i = 0; max_ppm != LIMIT_NONE && i < inv->gpu_count; i++)
        used += runs_on(s, m, inv->gpus[i].gpu.ordinal);
    if (!used || (used + 1) * PPM <= max_ppm)
        return;
    for (size_t i = 0; i < inv->gpu_count; i++)
        if (!runs_on(s, m, inv->gpus[i].gpu.ordinal))
            bans[i] = RESTRICT_ALL;
}

enum place_verdict balance_place(const struct sched *s, const struct inventory *inv,
                                 const struct job_group *sh, const struct place_rules *rules,
                                 struct placement *ret_place, struct plan *ret_plan)
{
    const struct fit_query *q = sh->query;
    if (q->replica)
        return replica_place(s, inv, sh, rules, ret_place, ret_plan);
    const struct place_rules confined = last_gpu_avoid(inv, sh, &q->request, rules);
    rules = &confined;
    if (q->request.mps && place_beside_own_mps_jobs(s, inv, sh, rules, ret_place, ret_plan))
        return PLACE_NOW;
    enum place_verdict verdict = place_request(inv, &q->request, rules, ret_place, ret_plan, NULL);
    if (verdict != PLACE_NOW || !shares_contended_gpu(inv, ret_place))
        return verdict;
    struct place_rules quiet = *rules;
    struct placement place;
    struct plan plan;
    size_t size = inv->gpu_count * sizeof *rules->bans;
    auto_free enum gpu_restriction *bans = rules->bans ? mem_dup(rules->bans, size) : mem_new(size);
    for (uint32_t i = 0; i < sh->counter_count; i++)
        if (sh->counters[i]->user)
            confine(s, inv, sh->counters[i], bans);
    quiet.bans = bans;
    quiet.avoid_busy = true;
    if (place_request(inv, &q->request, &quiet, &place, &plan, NULL) != PLACE_NOW)
        return PLACE_NOW;
    placement_done(ret_place);
    plan_done(ret_plan);
    *ret_place = place;
    *ret_plan = plan;
    return PLACE_NOW;
}
