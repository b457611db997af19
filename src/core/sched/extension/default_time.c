#include "core/sched/extension/default_time.h"

#include "core/sched/internal.h"
#include "core/sched/reservations/successor.h"

/* A job's time limit counts from the start of its command, shortly after that of its entry. */
#define START_DELAY_MAX_US CLOCK_MINUTE

int64_t sched_max_time_us(struct sched *s, const struct job_attrs *job, int64_t max_us)
{
    struct account *a = map_get_name(&s->accounts_by_name, job->account);
    struct sched_qos *c = sched_qos_find(s, job->qos && *job->qos ? job->qos : QOS_DEFAULT);
    uint32_t count;
    auto_free struct limit_counter **counters =
        limit_counters_find(s, a, c, &(struct sched_job){ .facts = *job }, &count);
    for (uint32_t i = 0; i < count; i++) {
        int64_t us = counters[i]->limits->time_us;
        if (us > 0 && (max_us <= 0 || us < max_us))
            max_us = us;
    }
    return max_us;
}

static int64_t best_known_start_us(const struct sched_explanation *x)
{
    if (x->expected_boot_us)
        return x->expected_boot_us;
    return x->limit_frees_us ? x->limit_frees_us : x->earliest_boot_us;
}

/* True if the explained job starts no sooner than `e` leaves `p` at `ends_us`. */
static bool waits_for(const struct sched_explanation *x, const struct entry *e,
                      const struct placement *p, int64_t ends_us)
{
    int64_t start_us = best_known_start_us(x);
    if (!e->soft_time || ends_us == INT64_MAX || ends_us > start_us)
        return false;
    if (start_us - ends_us <= START_DELAY_MAX_US)
        return true;
    return x->expected_placement && placements_share_gpu(p, x->expected_placement);
}

static const struct entry *find_in(const struct sched_explanation *x,
                                   const struct reservation *list, size_t count)
{
    for (const struct reservation *b = list; b < list + count; b++)
        if (waits_for(x, b->entry, &b->place, b->until_us))
            return b->entry;
    return NULL;
}

static const struct entry *find_awaited(const struct sched *s, const struct sched_explanation *x)
{
    for (const struct entry *e = s->runs; e; e = e->right)
        if (waits_for(x, e, &e->run->place, entry_ends_us(e)))
            return e;
    const struct entry *e = find_in(x, s->timed_reservations.list, s->timed_reservations.count);
    return e ? e : find_in(x, s->estimates.list, s->estimates.count);
}

void default_time_explain(const struct sched *s, struct sched_explanation *x)
{
    const struct entry *e = x->reason.count ? find_awaited(s, x) : NULL;
    if (e)
        reason_add(&x->reason,
                   &(struct reason_clause){ .code = REASON_MAY_END_SOONER, .job = e->id });
}
