/* The per-user soft limit. */
#include "core/sched/soft_limit.h"

#include "base/macros.h"
#include "core/job/charge.h"
#include "core/sched/long_jobs.h"
#include "core/sched/internal.h"

void soft_limit_refresh(struct sched *s, const struct inventory *inv)
{
    uint64_t part = s->limit_scope.each_user.compute_part_ppm;
    uint64_t max = part * limit_counters_gpu_total(inv, false);
    if (part)
        s->soft_limit.max_ppm = max > PPM ? max : PPM;
    long_jobs_update(s, inv);
}

/* Returns the server-wide counter of the group's user. */
static const struct limit_counter *of_user(const struct sched *s, const struct job_group *sh)
{
    uint32_t i = 0;
    while (i < sh->counter_count && sh->counters[i]->limits != &s->limit_scope.each_user)
        i++;
    return i < sh->counter_count ? sh->counters[i] : NULL;
}

/* Judged by the job's minimum demand. */
static bool is_over(const struct sched *s, const struct limit_counter *m,
                    const struct job_group *sh)
{
    uint64_t asks = MAX_OF(sh->query->need.compute_ppm, node_share_max(sh->node));
    struct limit_counter scratch;
    uint64_t used = m ? limit_counter_seen_by(sh, m, &scratch)->compute_ppm : 0;
    return asks && used && used + asks > s->soft_limit.max_ppm;
}

/* True if the group waits for GPUs within its limits. Jobs that can never fit do not count. */
static bool waits_within(struct sched *s, const struct inventory *inv, const struct job_group *sh,
                         const struct limit_counter *m)
{
    if (!sh->first || sh->query->never)
        return false;
    fit_query_refresh(s, inv, sh->query);
    return sh->query->need.compute_ppm && !is_over(s, m, sh) && !limit_counters_check(sh).counter;
}

void soft_limit_find_waiting(struct sched *s, const struct inventory *inv)
{
    struct soft_limit *l = &s->soft_limit;
    if (!l->max_ppm || l->up_to_date)
        return;
    l->up_to_date = true;
    l->waits[0] = l->waits[1] = NULL;
    for (size_t i = 0; i < s->leaf_count; i++)
        for (const struct job_group *sh = s->leaves[i]->first ? s->leaves[i]->groups : NULL; sh;
             sh = sh->next) {
            const struct limit_counter *m = of_user(s, sh);
            if (!m || m == l->waits[0] || !waits_within(s, inv, sh, m))
                continue;
            l->waits[l->waits[0] != NULL] = m;
            if (l->waits[1])
                return;
        }
}

bool soft_limit_lacks_room(struct sched *s, const struct inventory *inv,
                           const struct limit_counter *use, const struct job_group *sh,
                           struct limit_excess *ret_over)
{
    if (!s->soft_limit.max_ppm || use->limits != &s->limit_scope.each_user)
        return false;
    fit_query_refresh(s, inv, sh->query);
    if (!is_over(s, use, sh))
        return false;
    const struct limit_counter *m = of_user(s, sh);
    soft_limit_find_waiting(s, inv);
    const struct limit_counter *waits = s->soft_limit.waits[s->soft_limit.waits[0] == m];
    if (waits && ret_over)
        *ret_over = (struct limit_excess){ .counter = m,
                                           .kind = LIMIT_COMPUTE,
                                           .used = use->compute_ppm,
                                           .requested = MAX_OF(sh->query->need.compute_ppm,
                                                               node_share_max(sh->node)),
                                           .max = s->soft_limit.max_ppm,
                                           .waits = waits->user };
    return waits;
}

bool soft_limit_exceeded(struct sched *s, const struct inventory *inv, const struct job_group *sh,
                         struct limit_excess *ret_over)
{
    const struct limit_counter *m = s->soft_limit.max_ppm ? of_user(s, sh) : NULL;
    return m && soft_limit_lacks_room(s, inv, m, sh, ret_over);
}

bool soft_limit_defers(struct sched *s, const struct inventory *inv, const struct job_group *sh)
{
    return !s->soft_limit.open && soft_limit_exceeded(s, inv, sh, NULL);
}

bool soft_limit_allows(const struct sched *s, const struct job_group *sh, const struct placement *p)
{
    const struct limit_counter *m = s->soft_limit.max_ppm ? of_user(s, sh) : NULL;
    return !m || m->compute_ppm + MAX_OF(charge_compute_ppm(p), node_share_max(sh->node)) <=
                     s->soft_limit.max_ppm;
}

bool soft_limit_relax(struct sched *s)
{
    if (!s->soft_limit.max_ppm || s->soft_limit.open || s->policy.strict)
        return false;
    on_soft_limit_relaxed(s);
    return true;
}
