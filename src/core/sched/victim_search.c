/* Branch-and-bound search for the smallest set of preemption victims. */
#include "core/sched/victim_search.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"

#define SUBSETS (1u << VICTIMS_PER_GPU_MAX)
#define WEIGHT 720720u /* of one candidate; divided among its GPUs */
#define NEVER UINT64_MAX

struct contribution {
    uint64_t gives;
    size_t who;
};

struct search {
    const struct victim_search *v;
    size_t *chosen; /* descending */
    size_t count;
    bool *gone;       /* per candidate: chosen */
    uint64_t *weight; /* per candidate: its weight on each of its GPUs; see least_cost */
    uint64_t *loses;  /* per group: the loss from the chosen victims */
    size_t *under;    /* per group: chosen victims that are subject to the cap */
    uint16_t *memo;   /* per GPU and subset: 1 + tasks served; 0: unknown */
    /* by number of tasks, on the GPUs so far; want + 1 entries, like the next two */
    uint64_t *costs;
    uint64_t *merged;
    uint64_t *here;                      /* the same for one GPU */
    struct contribution **contributions; /* per sum: the contributions of all candidates */
    uint32_t queries, steps;
    bool too_costly;
};

/* ---- sums --------------------------------------------------------------------- */

/* Largest contribution first. */
static int by_contribution(const void *x, const void *y)
{
    const struct contribution *a = x, *b = y;
    if (a->gives != b->gives)
        return a->gives > b->gives ? -1 : 1;
    return a->who < b->who ? -1 : a->who > b->who;
}

static struct contribution *list_contributions(const uint64_t *gives, size_t count)
{
    struct contribution *list = mem_new((count + 1) * sizeof *list);
    for (size_t i = 0; i < count; i++)
        list[i] = (struct contribution){ gives[i], i };
    if (count > 1)
        qsort(list, count, sizeof *list, by_contribution);
    return list;
}

/* Returns the most that `more` of the first `prefix` candidates can contribute. */
static uint64_t most_of(const struct search *s, size_t sum, size_t prefix, size_t more)
{
    uint64_t most = 0;
    for (size_t i = 0; more && i < s->v->count; i++)
        if (s->contributions[sum][i].who < prefix) {
            most += s->contributions[sum][i].gives;
            more--;
        }
    return most;
}

static bool sums_feasible(const struct search *s, size_t prefix, size_t more)
{
    for (size_t i = 0; i < s->v->sum_count; i++) {
        const struct victims_sum *sum = &s->v->sums[i];
        uint64_t have = most_of(s, i, prefix, more);
        for (size_t k = 0; k < s->count; k++)
            have += sum->gives[s->chosen[k]];
        if (have < sum->need)
            return false;
    }
    return true;
}

/* ---- GPUs ---- */

static bool count_query(struct search *s)
{
    s->too_costly = s->too_costly || s->queries == VICTIMS_QUERIES_MAX;
    s->queries += !s->too_costly;
    return !s->too_costly;
}

static uint32_t serves(struct search *s, size_t gpu, uint32_t subset)
{
    uint16_t *known = &s->memo[gpu * SUBSETS + subset];
    if (!*known && count_query(s))
        *known = (uint16_t)(1 + s->v->serves(s->v->arg, gpu, subset));
    return *known ? *known - 1u : 0; /* the search is abandoned, so any value works */
}

static uint64_t weight_of(const struct search *s, const struct victims_gpu *c, uint32_t subset)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < c->count; i++)
        sum += subset >> i & 1 ? s->weight[c->on[i]] : 0;
    return sum;
}

static void offer(uint64_t *least, uint64_t cost)
{
    if (cost < *least)
        *least = cost;
}

/*
 * Computes the GPU's least cost for each number of tasks, with up to `more` of the first `prefix`
 * candidates.
 */
static void list_costs(struct search *s, size_t gpu, size_t prefix, size_t more)
{
    const struct victims_gpu *c = &s->v->gpus[gpu];
    uint32_t fixed = 0, open = 0, m = 0;
    for (uint32_t t = 0; t <= s->v->want; t++)
        s->here[t] = NEVER;
    for (size_t i = 0; i < c->count; i++) {
        fixed |= (uint32_t)s->gone[c->on[i]] << i;
        open |= (uint32_t)(c->on[i] < prefix) << i;
    }
    do {
        if ((size_t)__builtin_popcount(m) <= more)
            offer(&s->here[serves(s, gpu, fixed | m)], weight_of(s, c, m));
        m = (m - open) & open;
    } while (m);
}

static void add_gpu(struct search *s)
{
    uint32_t want = s->v->want;
    for (uint32_t t = 0; t <= want; t++)
        s->merged[t] = NEVER;
    for (uint32_t here = 0; here <= want; here++)
        for (uint32_t t = 0; s->here[here] != NEVER && t <= want; t++)
            if (s->costs[t] != NEVER)
                offer(&s->merged[t + here < want ? t + here : want], s->costs[t] + s->here[here]);
    memcpy(s->costs, s->merged, (want + 1) * sizeof *s->costs);
}

/*
 * A lower bound on the victims needed, treating each GPU separately. A candidate on several GPUs
 * costs a fraction on each, so its total never exceeds one.
 */
static uint64_t least_cost(struct search *s, size_t prefix, size_t more)
{
    uint32_t want = s->v->want;
    for (uint32_t t = 0; t <= want; t++)
        s->costs[t] = t ? NEVER : 0;
    for (size_t i = 0; i < s->v->gpu_count && s->costs[want]; i++) {
        list_costs(s, i, prefix, more);
        add_gpu(s);
    }
    return s->costs[want];
}

/* ---- the search ----------------------------------------------------------------- */

/* Returns false if `more` additional victims from the first `prefix` cannot suffice. */
static bool is_feasible(struct search *s, size_t prefix, size_t more)
{
    s->too_costly = s->too_costly || s->steps == VICTIMS_STEPS_MAX;
    if (s->too_costly)
        return false;
    s->steps++;
    if (!sums_feasible(s, prefix, more))
        return false;
    return !s->v->want || least_cost(s, prefix, more) <= (uint64_t)more * WEIGHT;
}

static bool add(struct search *s, size_t who)
{
    const struct victims_caps *caps = &s->v->caps;
    if (caps->group_count) {
        size_t g = caps->group[who];
        if ((s->under[g] || caps->under[who]) && s->loses[g] + caps->loses[who] > caps->cap[g])
            return false;
        s->loses[g] += caps->loses[who];
        s->under[g] += caps->under[who];
    }
    s->gone[who] = true;
    s->chosen[s->count++] = who;
    return true;
}

static void take_back(struct search *s)
{
    const struct victims_caps *caps = &s->v->caps;
    size_t who = s->chosen[--s->count];
    s->gone[who] = false;
    if (caps->group_count) {
        s->loses[caps->group[who]] -= caps->loses[who];
        s->under[caps->group[who]] -= caps->under[who];
    }
}

/*
 * Returns the shortest prefix from which `more` victims could suffice, given that `prefix` could.
 */
static size_t shortest(struct search *s, size_t prefix, size_t more)
{
    size_t low = more, high = prefix;
    while (low < high) {
        size_t mid = low + (high - low) / 2;
        if (is_feasible(s, mid, more))
            high = mid;
        else
            low = mid + 1;
    }
    return high;
}

static bool is_solution(struct search *s)
{
    if (!is_feasible(s, 0, 0))
        return false;
    return !s->v->fits || (count_query(s) && s->v->fits(s->v->arg, s->chosen, s->count));
}

/* NOLINTNEXTLINE(misc-no-recursion): one level for each that goes */
static bool search(struct search *s, size_t prefix, size_t more)
{
    if (!more)
        return is_solution(s);
    if (!is_feasible(s, prefix, more))
        return false;
    for (size_t last = shortest(s, prefix, more) - 1; last < prefix && !s->too_costly; last++) {
        if (!add(s, last))
            continue;
        if (search(s, last, more - 1))
            return true;
        take_back(s);
    }
    return false;
}

static bool begin(struct search *s)
{
    const struct victim_search *v = s->v;
    size_t n = v->count + 1;
    s->gone = mem_new(n * sizeof *s->gone);
    s->weight = mem_new(n * sizeof *s->weight);
    s->contributions = mem_new((v->sum_count + 1) * sizeof *s->contributions);
    for (size_t i = 0; i < v->sum_count; i++)
        s->contributions[i] = list_contributions(v->sums[i].gives, v->count);
    s->loses = mem_new((v->caps.group_count + 1) * sizeof *s->loses);
    s->under = mem_new((v->caps.group_count + 1) * sizeof *s->under);
    s->memo = mem_new((v->gpu_count * SUBSETS + 1) * sizeof *s->memo);
    s->costs = mem_new((v->want + 1) * sizeof *s->costs);
    s->merged = mem_new((v->want + 1) * sizeof *s->merged);
    s->here = mem_new((v->want + 1) * sizeof *s->here);
    for (size_t i = 0; i < v->gpu_count; i++)
        for (size_t k = 0; k < v->gpus[i].count; k++)
            s->weight[v->gpus[i].on[k]]++;
    for (size_t i = 0; i < v->count; i++)
        s->weight[i] = s->weight[i] ? WEIGHT / s->weight[i] : 0;
    return v->count > 0;
}

static void end(struct search *s)
{
    free(s->gone);
    free(s->weight);
    for (size_t i = 0; i < s->v->sum_count; i++)
        free(s->contributions[i]);
    free(s->contributions);
    free(s->loses);
    free(s->under);
    free(s->memo);
    free(s->costs);
    free(s->merged);
    free(s->here);
}

enum victims_result victims_fewest(const struct victim_search *v, size_t *ret, size_t *ret_count)
{
    struct search s = { .v = v, .chosen = ret };
    bool found = false;
    bool any = begin(&s);
    for (size_t k = 1; any && !found && !s.too_costly && k <= v->count; k++)
        found = search(&s, v->count, k);
    end(&s);
    if (found)
        *ret_count = s.count;
    return found ? VICTIMS_FOUND : s.too_costly ? VICTIMS_TOO_COSTLY : VICTIMS_NONE;
}
