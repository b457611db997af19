#include "sched/long_jobs.h"

#include "sched/queue.h"

/* By jobs of the default class: a class that only urgent jobs preempt still locks others out. */
static bool is_preemptible(const struct sched *s, const struct class *c)
{
    const struct class *ordinary = class_find(s, s->policy.long_jobs.default_qos);
    return c && ordinary && c->preempt != PREEMPT_NEVER && c->index < QOS_MAX &&
           ordinary->preempts >> c->index & 1;
}

bool long_jobs_counts(const struct sched *s, const struct class *c, const struct sched_job *job)
{
    const struct sched_long_jobs *p = &s->policy.long_jobs;
    return p->per_user_ppm && job->request.kind != REQUEST_NOTHING &&
           (job->limit_us <= 0 || job->limit_us > p->over_us) && !is_preemptible(s, c);
}

bool long_jobs_exceeded(const struct meter *m, uint64_t compute_ppm, struct excess *ret)
{
    uint64_t max = m->limits->compute_ppm, total = m->compute_ppm + compute_ppm;
    bool full = m->compute_ppm && total > max;
    bool reserved = compute_ppm < m->first_ppm && total + m->first_ppm > max;
    if (!compute_ppm || (!full && !reserved))
        return false;
    *ret = (struct excess){ .meter = m,
                            .kind = LIMIT_COMPUTE,
                            .used = m->compute_ppm,
                            .asks = compute_ppm,
                            .max = max,
                            .reserved_for = full ? 0 : m->first_job };
    return true;
}

/* It is the last of a shape's meters, so meters_full reports any other limit first. */
static struct meter *meter_of(const struct sched *s, const struct shape *sh)
{
    struct meter *m = sh->meter_count ? sh->meters[sh->meter_count - 1] : NULL;
    return m && m->fence == &s->long_jobs ? m : NULL;
}

static bool precedes(const struct shape *a, const struct shape *b)
{
    int order = shape_compare(a, b);
    return order ? order < 0 : entry_before(a->first, b->first);
}

static void consider(struct sched *s, const struct inventory *inv, const struct shape *sh)
{
    struct meter *m = meter_of(s, sh);
    if (!m || !sh->first)
        return;
    if (m->first_job && !precedes(sh, entries_get(&s->entries, m->first_job)->shape))
        return;
    question_look(s, inv, sh->question);
    const struct meter *full = meters_full(sh).meter;
    if (!full || full == m)
        m->first_job = sh->first->id;
}

/* A job that cannot run on the healthy GPUs must not hold up the user's other jobs. */
static void reserve(const struct sched *s, const struct inventory *inv, uint64_t cards,
                    struct meter *m)
{
    const struct question *q = entries_get(&s->entries, m->first_job)->shape->question;
    if (q->need.compute_ppm <= cards * PPM &&
        (inv->bulk || place_possible(inv, &q->request, NULL, NULL) != PLACE_NEVER))
        m->first_ppm = q->need.compute_ppm;
}

void long_jobs_update(struct sched *s, const struct inventory *inv)
{
    struct meter *m;
    if (!s->policy.long_jobs.per_user_ppm || s->lend.long_jobs_current)
        return;
    s->lend.long_jobs_current = true;
    uint64_t cards = meters_cards(inv, false), max = cards * s->policy.long_jobs.per_user_ppm;
    s->long_jobs.each_user.compute_ppm = max > PPM ? max : PPM;
    for (size_t i = 0; (m = map_next(&s->long_jobs.users, &i));)
        m->first_job = m->first_ppm = 0;
    for (size_t i = 0; i < s->leaf_count; i++)
        for (const struct shape *sh = s->leaves[i]->shapes; sh; sh = sh->next)
            consider(s, inv, sh);
    for (size_t i = 0; (m = map_next(&s->long_jobs.users, &i));)
        if (m->first_job)
            reserve(s, inv, cards, m);
}
