#include "core/sched/soft_limit.h"

#include "core/sched/long_jobs.h"
#include "core/sched/state.h"

void lend_changed(struct sched *s)
{
    s->lend.looked = s->lend.open = s->lend.long_jobs_current = false;
}

void lend_look(struct sched *s, const struct inventory *inv)
{
    uint64_t part = s->fence.each_user.compute_part_ppm;
    uint64_t max = part * meters_cards(inv, false);
    if (part)
        s->lend.max_ppm = max > PPM ? max : PPM;
    long_jobs_update(s, inv);
}

/* What counts of its user, on the whole server. */
static const struct meter *of_user(const struct sched *s, const struct shape *sh)
{
    uint32_t i = 0;
    while (i < sh->meter_count && sh->meters[i]->limits != &s->fence.each_user)
        i++;
    return i < sh->meter_count ? sh->meters[i] : NULL;
}

/* By what it takes at least. */
static bool is_over(const struct sched *s, const struct meter *m, const struct shape *sh)
{
    uint64_t asks = sh->question->need.compute_ppm;
    return m && asks && m->compute_ppm && m->compute_ppm + asks > s->lend.max_ppm;
}

/* Does it wait for cards that it may have? One that no card here can serve does not. */
static bool waits_within(struct sched *s, const struct inventory *inv, const struct shape *sh,
                         const struct meter *m)
{
    if (!sh->first || sh->question->never)
        return false;
    question_look(s, inv, sh->question);
    return sh->question->need.compute_ppm && !is_over(s, m, sh) && !meters_full(sh).meter;
}

static void find_waiting(struct sched *s, const struct inventory *inv)
{
    struct lend *l = &s->lend;
    l->looked = true;
    l->waits[0] = l->waits[1] = NULL;
    for (size_t i = 0; i < s->leaf_count; i++)
        for (const struct shape *sh = s->leaves[i]->first ? s->leaves[i]->shapes : NULL; sh;
             sh = sh->next) {
            const struct meter *m = of_user(s, sh);
            if (!m || m == l->waits[0] || !waits_within(s, inv, sh, m))
                continue;
            l->waits[l->waits[0] != NULL] = m;
            if (l->waits[1])
                return;
        }
}

bool lend_stops(struct sched *s, const struct inventory *inv, const struct shape *sh,
                struct excess *ret_over)
{
    if (!s->lend.max_ppm)
        return false;
    question_look(s, inv, sh->question);
    const struct meter *m = of_user(s, sh);
    if (!is_over(s, m, sh))
        return false;
    if (!s->lend.looked)
        find_waiting(s, inv);
    const struct meter *waits = s->lend.waits[s->lend.waits[0] == m];
    if (waits && ret_over)
        *ret_over = (struct excess){ .meter = m,
                                     .kind = LIMIT_COMPUTE,
                                     .used = m->compute_ppm,
                                     .asks = sh->question->need.compute_ppm,
                                     .max = s->lend.max_ppm,
                                     .waits = waits->user };
    return waits;
}

bool lend_waits(struct sched *s, const struct inventory *inv, const struct shape *sh)
{
    return !s->lend.open && lend_stops(s, inv, sh, NULL);
}

bool lend_opens(struct sched *s)
{
    if (!s->lend.max_ppm || s->lend.open || s->policy.strict)
        return false;
    s->lend.open = true;
    s->line_stale = true;
    return true;
}
