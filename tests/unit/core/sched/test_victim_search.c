#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "lib/random.h"
#include "core/sched/victim_search.h"

#define MOST 12
#define GPUS 5
#define TASKS 3

/* A problem, and by what its questions are answered. */
struct world {
    struct victim_search v;
    struct victims_gpu gpus[GPUS];
    uint32_t served[GPUS][1u << VICTIMS_PER_GPU_MAX];
    uint64_t gives[2][MOST], loses[MOST], cap[3];
    size_t group[MOST];
    bool under[MOST];
    struct victims_sum sums[2];
    uint32_t refuses; /* one of these at least must go; 0: that does not matter */
    size_t asked, judged;
};

static uint32_t serves(void *arg, size_t gpu, uint32_t gone)
{
    struct world *w = arg;
    uint32_t tasks = w->served[gpu][gone];
    w->asked++;
    return tasks < w->v.want ? tasks : w->v.want;
}

/* One of `refuses` at least must go. */
static bool fits(void *arg, const size_t *chosen, size_t count)
{
    struct world *w = arg;
    w->judged++;
    for (size_t i = 0; i < count; i++)
        if (w->refuses >> chosen[i] & 1)
            return true;
    return !w->refuses;
}

/* ---- by trying all ------------------------------------------------------------ */

static bool caps_hold(const struct world *w, uint32_t set)
{
    uint64_t sum[3] = { 0 };
    bool under[3] = { false };
    for (size_t i = 0; w->v.caps.group_count && i < w->v.count; i++)
        if (set >> i & 1) {
            sum[w->group[i]] += w->loses[i];
            under[w->group[i]] = under[w->group[i]] || w->under[i];
        }
    for (size_t g = 0; g < w->v.caps.group_count; g++)
        if (under[g] && sum[g] > w->cap[g])
            return false;
    return true;
}

static uint32_t tasks_without(const struct world *w, uint32_t set)
{
    uint32_t tasks = 0;
    for (size_t c = 0; c < w->v.gpu_count; c++) {
        uint32_t gone = 0;
        for (size_t i = 0; i < w->gpus[c].count; i++)
            gone |= (set >> w->gpus[c].on[i] & 1) << i;
        tasks += w->served[c][gone];
    }
    return tasks;
}

static bool does(const struct world *w, uint32_t set)
{
    if (!caps_hold(w, set) || (w->v.want && tasks_without(w, set) < w->v.want))
        return false;
    for (size_t k = 0; k < w->v.sum_count; k++) {
        uint64_t sum = 0;
        for (size_t i = 0; i < w->v.count; i++)
            sum += set >> i & 1 ? w->gives[k][i] : 0;
        if (sum < w->sums[k].need)
            return false;
    }
    return !w->v.fits || !w->refuses || (set & w->refuses);
}

/* Sets of as many stand in the order of their numbers: the last to go counts most. */
static uint32_t fewest_of_all(const struct world *w)
{
    uint32_t best = 0;
    for (uint32_t set = 1; set < 1u << w->v.count; set++)
        if (does(w, set) && (!best || __builtin_popcount(set) < __builtin_popcount(best)))
            best = set;
    return best;
}

/* ---- problems ------------------------------------------------------------------ */

/* What more go can only serve more. */
static void roll_served(struct world *w, struct dice *d, size_t gpu)
{
    uint32_t *served = w->served[gpu];
    served[0] = dice_below(d, 4) == 0;
    for (uint32_t set = 1; set < 1u << w->gpus[gpu].count; set++) {
        served[set] = (uint32_t)(dice_below(d, 3) == 0 ? dice_below(d, TASKS + 1) : 0);
        for (size_t i = 0; i < w->gpus[gpu].count; i++)
            if (set >> i & 1 && served[set & ~(1u << i)] > served[set])
                served[set] = served[set & ~(1u << i)];
    }
}

static void roll_gpus(struct world *w, struct dice *d)
{
    w->v.want = 1 + (uint32_t)dice_below(d, 2 * TASKS);
    w->v.gpu_count = 1 + dice_below(d, GPUS);
    w->v.gpus = w->gpus;
    w->v.serves = serves;
    for (size_t i = 0; i < w->v.count; i++)
        for (uint64_t on = 1 + dice_below(d, 3) / 2; on > 0; on--) { /* some are on two */
            struct victims_gpu *c = &w->gpus[dice_below(d, w->v.gpu_count)];
            if (c->count < VICTIMS_PER_GPU_MAX && (!c->count || c->on[c->count - 1] != i))
                c->on[c->count++] = i;
        }
    for (size_t c = 0; c < w->v.gpu_count; c++)
        roll_served(w, d, c);
}

static void roll_sums(struct world *w, struct dice *d)
{
    w->v.sums = w->sums;
    w->v.sum_count = 1 + dice_below(d, 2);
    for (size_t k = 0; k < 2; k++) {
        for (size_t i = 0; i < w->v.count; i++)
            w->gives[k][i] = 1 + dice_below(d, 8);
        w->sums[k] = (struct victims_sum){ w->gives[k], 1 + dice_below(d, 24) };
    }
}

static void roll_caps(struct world *w, struct dice *d)
{
    for (size_t i = 0; i < w->v.count; i++) {
        w->group[i] = dice_below(d, 3);
        w->loses[i] = 1 + dice_below(d, 8);
        w->under[i] = dice_below(d, 4) > 0;
    }
    for (size_t g = 0; g < 3; g++)
        w->cap[g] = dice_below(d, 20);
    w->v.caps = (struct victims_caps){ w->group, w->loses, w->under, w->cap, 3 };
}

static void roll(struct world *w, uint64_t seed)
{
    struct dice d = { .state = seed };
    memset(w, 0, sizeof *w);
    w->v.count = 1 + dice_below(&d, MOST);
    w->v.arg = w;
    uint64_t kind = dice_below(&d, 3);
    if (kind < 2)
        roll_gpus(w, &d);
    if (kind > 0)
        roll_sums(w, &d);
    if (dice_below(&d, 3) == 0)
        roll_caps(w, &d);
    if (dice_below(&d, 3) == 0) {
        w->v.fits = fits;
        /* NOLINTNEXTLINE(misc-redundant-expression): two throws, so that a quarter of the bits is set */
        w->refuses = dice_u32(&d) & dice_u32(&d) & ((1u << w->v.count) - 1);
    }
}

static uint32_t bits_of(const size_t *list, size_t count)
{
    uint32_t set = 0;
    for (size_t i = 0; i < count; i++)
        set |= 1u << list[i];
    return set;
}

static void what_is_chosen_is_what_trying_all_gives(void **state)
{
    (void)state;
    struct dice d = dice_new(20261130);
    size_t found = 0, none = 0;
    for (int i = 0; i < 6000; i++) {
        static struct world w;
        size_t chosen[MOST + 1], count = 0;
        uint64_t seed = dice_roll(&d);
        roll(&w, seed);
        uint32_t best = fewest_of_all(&w);
        if (does(&w, 0)) /* that is asked before */
            continue;
        enum victims_result a = victims_fewest(&w.v, chosen, &count);
        if (a != (best ? VICTIMS_FOUND : VICTIMS_NONE))
            fail_msg("problem %d: says %d, and the best is %#x", i, (int)a, best);
        if (best && bits_of(chosen, count) != best)
            fail_msg("problem %d: chose %#x, and the best is %#x", i, bits_of(chosen, count), best);
        for (size_t k = 0; best && k + 1 < count; k++)
            assert_true(chosen[k] > chosen[k + 1]);
        found += best != 0;
        none += !best;
        assert_true(w.asked <= w.v.gpu_count << VICTIMS_PER_GPU_MAX);
    }
    assert_true(found > 1500 && none > 100);
}

/* Full cards of seven slices each; as many next to each other are asked for. */
static void full_gpus(struct world *w, uint32_t slices)
{
    memset(w, 0, sizeof *w);
    w->v.arg = w;
    w->v.want = 1;
    w->v.gpus = w->gpus;
    w->v.serves = serves;
    w->v.gpu_count = GPUS;
    w->v.count = GPUS * 7;
    for (size_t i = 0; i < w->v.count; i++)
        w->gpus[i / 7].on[w->gpus[i / 7].count++] = i;
    for (size_t c = 0; c < GPUS; c++)
        for (uint32_t set = 0; set < 1u << 7; set++)
            w->served[c][set] = (uint32_t)__builtin_popcount(set) >= slices;
}

static void small_sets_cost_few_questions(void **state)
{
    (void)state;
    static const size_t most[] = { 0, 8, 29, 64, 99, 120, 127, 128 }; /* subsets that small, of 7 */
    size_t chosen[GPUS * 7 + 1], count;
    for (uint32_t slices = 1; slices <= 7; slices++) {
        static struct world w;
        full_gpus(&w, slices);
        assert_int_equal(victims_fewest(&w.v, chosen, &count), VICTIMS_FOUND);
        assert_int_equal(count, slices);
        assert_int_equal(chosen[0], slices - 1);
        assert_true(w.asked <= GPUS * most[slices]);
    }
}

static void what_is_too_dear_is_given_up(void **state)
{
    (void)state;
    static struct world w;
    static uint64_t gives[40];
    static struct victims_sum sum = { gives, 20 * 1000 };
    size_t chosen[41], count;
    memset(&w, 0, sizeof w);
    w.v = (struct victim_search){
        .count = 40, .sums = &sum, .sum_count = 1, .fits = fits, .arg = &w
    };
    for (size_t i = 0; i < 40; i++)
        gives[i] = 1000;
    w.refuses = UINT32_C(1) << 31; /* the last but eight: most sets of twenty are without it */
    assert_int_equal(victims_fewest(&w.v, chosen, &count), VICTIMS_TOO_COSTLY);
    assert_true(w.judged <= VICTIMS_QUERIES_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_chosen_is_what_trying_all_gives),
        cmocka_unit_test(small_sets_cost_few_questions),
        cmocka_unit_test(what_is_too_dear_is_given_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
