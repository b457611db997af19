/*
 * bench_acceptance [ARRIVALS] - compares placement rules by the fraction of requests accepted.
 *
 * Simulates 100, 8 and 1 A100-80GB GPUs. Each request is for one slice of one of six profiles.
 * Requests arrive as a Poisson process, at the rate where the offered load in memory units equals
 * the capacity. Run times are exponential, with the same mean for all profiles. A request that does
 * not fit is rejected, and slices are never moved. There are 1.5 million arrivals, of which the
 * first tenth are warm-up. The output is the percentage of requested memory units that was
 * accepted, for each mix of profiles.
 *
 * A rule makes two choices: the placement within a GPU (precomputed for each GPU state), and the
 * GPU. The `place_request` row models the scheduler: place_request() chooses the placement, and
 * the GPU that loses the fewest placements gets it. Before the table is printed, the row is checked
 * against place_request() itself on eight GPUs.
 *
 * Weighting the placements by their size accepts up to four points more on 100 GPUs. The scheduler
 * does without that, because on a server whose jobs wait in a queue it gains half a percent.
 */
#include <math.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/gpu_models.h"
#include "core/plan/mig_occupancy.h"
#include "core/plan/place.h"

#define KINDS 6
#define PLACES 18
#define STATES_MAX 1024
#define GPUS_MAX 100
#define NOWHERE (-1)

struct kind {
    const char *name;
    const char *order; /* the driver's order of starts, one letter each: a is 0 */
};

static const struct kind kinds[KINDS] = { { "1g.10gb", "gefabcd" }, { "1g.20gb", "geac" },
                                          { "2g.20gb", "eac" },     { "3g.40gb", "ea" },
                                          { "4g.40gb", "a" },       { "7g.80gb", "a" } };

struct mix {
    const char *name;
    double shares[KINDS];
};

static const struct mix mixes[] = {
    { "uniform", { 1. / 6, 1. / 6, 1. / 6, 1. / 6, 1. / 6, 1. / 6 } },
    { "small", { .30, .25, .20, .10, .10, .05 } },
    { "big", { .05, .10, .10, .20, .25, .30 } },
    { "bimodal", { .30, .15, .05, .05, .15, .30 } },
};
#define MIXES (sizeof mixes / sizeof *mixes)

struct spot {
    const struct profile *profile;
    int kind;
    uint32_t start;
};

/* A GPU state: its set of occupied spots, and the states reached by adding or removing one. */
struct state {
    uint32_t set;
    struct occupancy o;
    uint32_t used; /* memory units */
    int with[PLACES], without[PLACES];
};

static struct gpu_model gpu_model;
static struct spot spots[PLACES];
static struct state states[STATES_MAX];
static int state_count;

struct rule {
    const char *name;
    int spot[STATES_MAX][KINDS];     /* the spot chosen in this state, or NOWHERE */
    double merit[STATES_MAX][KINDS]; /* the GPU with the highest merit is chosen */
};

static uint64_t random_state;

static double draw(void)
{
    random_state ^= random_state << 13;
    random_state ^= random_state >> 7;
    random_state ^= random_state << 17;
    return ((double)(random_state * 2685821657736338717u >> 11) + 0.5) / 9007199254740992.0;
}

static double draw_exponential(void)
{
    return -log(draw());
}

/* ---- GPU states ---- */

static void list_spots(void)
{
    int n = 0;
    for (int k = 0; k < KINDS; k++) {
        const struct profile *p = gpu_model_profile_by_name(&gpu_model, kinds[k].name);
        for (uint32_t i = 0; i < p->start_count; i++)
            spots[n++] = (struct spot){ .profile = p, .kind = k, .start = p->starts[i] };
    }
    if (n != PLACES)
        abort();
}

static int state_of(uint32_t set)
{
    for (int i = 0; i < state_count; i++)
        if (states[i].set == set)
            return i;
    struct state *s = &states[state_count];
    if (state_count == STATES_MAX)
        abort();
    *s = (struct state){ .set = set };
    for (int i = 0; i < PLACES; i++)
        if (set >> i & 1) {
            occupancy_add(&s->o, &gpu_model, spots[i].profile, spots[i].start);
            s->used += spots[i].profile->units;
        }
    return state_count++;
}

static void list_states(void)
{
    (void)state_of(0); /* state 0 is the empty GPU */
    for (int i = 0; i < state_count; i++)
        for (int k = 0; k < PLACES; k++) {
            bool fits = occupancy_fits(&states[i].o, &gpu_model, spots[k].profile, spots[k].start);
            states[i].with[k] = fits ? state_of(states[i].set | 1u << k) : NOWHERE;
        }
    for (int i = 0; i < state_count; i++)
        for (int k = 0; k < PLACES; k++)
            states[i].without[k] =
                states[i].set >> k & 1 ? state_of(states[i].set & ~(1u << k)) : NOWHERE;
}

static int spot_at(int kind, uint32_t start)
{
    for (int i = 0; i < PLACES; i++)
        if (spots[i].kind == kind && spots[i].start == start)
            return i;
    return NOWHERE;
}

/* ---- the rules ---- */

static int spot_of_driver(const struct state *s, int kind)
{
    for (const char *at = kinds[kind].order; *at; at++) {
        int spot = spot_at(kind, (uint32_t)(*at - 'a'));
        if (s->with[spot] != NOWHERE)
            return spot;
    }
    return NOWHERE;
}

static double units_of_places(const struct occupancy *o)
{
    double units = 0;
    for (int i = 0; i < PLACES; i++)
        if (occupancy_fits(o, &gpu_model, spots[i].profile, spots[i].start))
            units += spots[i].profile->units;
    return units;
}

static int spot_of_least_lost(const struct state *s, int kind)
{
    int best = NOWHERE;
    double most = -1;
    for (int i = 0; i < PLACES; i++) {
        if (spots[i].kind != kind || s->with[i] == NOWHERE)
            continue;
        double left = units_of_places(&states[s->with[i]].o);
        if (left > most) {
            most = left;
            best = i;
        }
    }
    return best;
}

/* Fills in an inventory GPU from this state, with every slice busy. */
static void fill_gpu(struct inventory_gpu *c, const struct state *s)
{
    gpu_turn(c, true);
    for (int i = 0; i < PLACES; i++)
        if (s->set >> i & 1)
            (void)gpu_cut(c, spots[i].profile->name, spots[i].start, 1);
}

/* Returns the spot that place_request() chooses, or NOWHERE; the GPU is in *ret_gpu. */
static int call_place_request(const struct inventory *inv, int kind, uint32_t *ret_gpu)
{
    struct request r = { .kind = REQUEST_SLICES, .count = 1 };
    struct placement place;
    struct plan plan;
    (void)snprintf(r.profile, sizeof r.profile, "%s", kinds[kind].name);
    if (place_request(inv, &r, NULL, &place, &plan, NULL) != PLACE_NOW)
        return NOWHERE;
    int spot = spot_at(kind, place.items[0].start);
    *ret_gpu = place.items[0].ordinal;
    placement_done(&place);
    plan_done(&plan);
    return spot;
}

static int spot_of_place_request(const struct state *s, int kind)
{
    struct inventory inv = { .gpus = NULL };
    uint32_t gpu;
    fill_gpu(inventory_add(&inv, gpu_model), s);
    int spot = call_place_request(&inv, kind, &gpu);
    inventory_done(&inv);
    return spot;
}

typedef int spot_fn(const struct state *s, int kind);
typedef double merit_fn(const struct state *before, const struct state *after);

static double merit_none(const struct state *before, const struct state *after)
{
    (void)before;
    (void)after;
    return 0;
}

static double merit_full(const struct state *before, const struct state *after)
{
    (void)after;
    return before->used + before->o.slices;
}

static double merit_capability(const struct state *before, const struct state *after)
{
    return units_of_places(&after->o) - units_of_places(&before->o);
}

static double merit_placements(const struct state *before, const struct state *after)
{
    return (double)occupancy_free_placements(&after->o, &gpu_model) -
           occupancy_free_placements(&before->o, &gpu_model);
}

static void fill_rule(struct rule *r, const char *name, spot_fn *where, merit_fn *merit)
{
    r->name = name;
    for (int i = 0; i < state_count; i++)
        for (int k = 0; k < KINDS; k++) {
            int spot = r->spot[i][k] = where(&states[i], k);
            if (spot != NOWHERE)
                r->merit[i][k] = merit(&states[i], &states[states[i].with[spot]]);
        }
}

/* ---- the simulation ---- */

struct departure {
    double at;
    int gpu, spot;
};

/* A heap, ordered by earliest departure. */
struct departures {
    struct departure list[GPUS_MAX * 8];
    int count;
};

static void push(struct departures *d, struct departure x)
{
    int i = d->count++;
    for (; i && d->list[(i - 1) / 2].at > x.at; i = (i - 1) / 2)
        d->list[i] = d->list[(i - 1) / 2];
    d->list[i] = x;
}

static struct departure pop(struct departures *d)
{
    struct departure first = d->list[0], x = d->list[--d->count];
    int i = 0;
    for (int c = 1; c < d->count; i = c, c = 2 * i + 1) {
        c += c + 1 < d->count && d->list[c + 1].at < d->list[c].at;
        if (d->list[c].at >= x.at)
            break;
        d->list[i] = d->list[c];
    }
    d->list[i] = x;
    return first;
}

struct world {
    int gpus[GPUS_MAX]; /* the state of each GPU */
    int count;
    struct departures leaving;
    double now;
};

static double mean_units(const struct mix *m)
{
    double mean = 0;
    for (int k = 0; k < KINDS; k++)
        mean += m->shares[k] * gpu_model_profile_by_name(&gpu_model, kinds[k].name)->units;
    return mean;
}

static int draw_kind(const struct mix *m)
{
    double u = draw();
    int k = 0;
    for (; k < KINDS - 1 && u >= m->shares[k]; k++)
        u -= m->shares[k];
    return k;
}

static int best_gpu(const struct world *w, const struct rule *r, int kind)
{
    int best = NOWHERE;
    for (int i = 0; i < w->count; i++) {
        int s = w->gpus[i];
        if (r->spot[s][kind] != NOWHERE &&
            (best == NOWHERE || r->merit[s][kind] > r->merit[w->gpus[best]][kind]))
            best = i;
    }
    return best;
}

/* Exits unless place_request() chooses the same GPU and spot as the rule. */
static void check_place(const struct world *w, const struct rule *r, int kind)
{
    struct inventory inv = { .gpus = NULL };
    uint32_t gpu = 0;
    for (int i = 0; i < w->count; i++)
        fill_gpu(inventory_add(&inv, gpu_model), &states[w->gpus[i]]);
    int spot = call_place_request(&inv, kind, &gpu);
    int expected = best_gpu(w, r, kind);
    bool same = expected == NOWHERE
                    ? spot == NOWHERE
                    : (int)gpu == expected && spot == r->spot[w->gpus[expected]][kind];
    inventory_done(&inv);
    if (same)
        return;
    (void)fprintf(stderr, "bench: place_request and the rule place %s differently\n",
                  kinds[kind].name);
    exit(1);
}

/* Processes the departures that are due, then one arrival. Returns the GPU, or NOWHERE. */
static int arrive(struct world *w, const struct rule *r, int kind, double interval)
{
    w->now += interval;
    while (w->leaving.count && w->leaving.list[0].at <= w->now) {
        struct departure d = pop(&w->leaving);
        w->gpus[d.gpu] = states[w->gpus[d.gpu]].without[d.spot];
    }
    int gpu = best_gpu(w, r, kind);
    double stay = draw_exponential(); /* always drawn, so that all rules see the same arrivals */
    if (gpu == NOWHERE)
        return NOWHERE;
    int spot = r->spot[w->gpus[gpu]][kind];
    w->gpus[gpu] = states[w->gpus[gpu]].with[spot];
    push(&w->leaving, (struct departure){ w->now + stay, gpu, spot });
    return gpu;
}

static double simulate(int gpus, const struct mix *m, const struct rule *r, long arrivals)
{
    static struct world w;
    double rate = 8.0 * gpus / mean_units(m), asked = 0, accepted = 0;
    w = (struct world){ .count = gpus };
    random_state = 88172645463325252u;
    for (long n = 0; n < arrivals; n++) {
        double interval = draw_exponential() / rate;
        int kind = draw_kind(m);
        double units = gpu_model_profile_by_name(&gpu_model, kinds[kind].name)->units;
        int gpu = arrive(&w, r, kind, interval);
        if (n < arrivals / 10)
            continue;
        asked += units;
        accepted += gpu == NOWHERE ? 0 : units;
    }
    return 100 * accepted / asked;
}

/* Checks the rule against place_request() on eight GPUs, with separate arrivals. */
static void check_rule(const struct rule *r, long arrivals)
{
    static struct world w;
    const struct mix *m = &mixes[0];
    w = (struct world){ .count = 8 };
    random_state = 42;
    for (long n = 0; n < arrivals; n++) {
        int kind = draw_kind(m);
        (void)arrive(&w, r, kind, draw_exponential() * mean_units(m) / 64);
        check_place(&w, r, draw_kind(m));
    }
    printf("place_request agreed with its row %ld times on 8 GPUs\n", arrivals);
}

/*
 * Kaufman-Roberts bound: the utilization of `gpus` × 8 units if all slices are repacked at every
 * arrival, ignoring allowed starts and compute slices.
 */
static double bound(int gpus, const struct mix *m)
{
    static double q[8 * GPUS_MAX + 1];
    int capacity = 8 * gpus;
    double rate = capacity / mean_units(m), total = 0, accepted = 0;
    for (int n = 0; n <= capacity; n++) {
        q[n] = n == 0;
        for (int k = 0; n && k < KINDS; k++) {
            int units = (int)gpu_model_profile_by_name(&gpu_model, kinds[k].name)->units;
            if (units <= n)
                q[n] += rate * m->shares[k] * units * q[n - units] / n;
        }
        total += q[n];
    }
    for (int k = 0; k < KINDS; k++) {
        int units = (int)gpu_model_profile_by_name(&gpu_model, kinds[k].name)->units;
        for (int n = 0; n + units <= capacity; n++)
            accepted += q[n] / total * rate * m->shares[k] * units;
    }
    return 100 * accepted / capacity;
}

static void print_row(const char *name, int gpus, const struct rule *r, long arrivals)
{
    printf("  %-40s", name);
    for (size_t m = 0; m < MIXES; m++) {
        printf(" %8.2f", r ? simulate(gpus, &mixes[m], r, arrivals) : bound(gpus, &mixes[m]));
        (void)fflush(stdout);
    }
    printf("\n");
}

int main(int argc, char **argv)
{
    static const int sizes[] = { 100, 8, 1 };
    static struct rule rules[4];
    long arrivals = argc > 1 ? strtol(argv[1], NULL, 10) : 1500000;
    if (arrivals < 10) {
        (void)fprintf(stderr, "usage: bench_acceptance [ARRIVALS], at least 10\n");
        return 2;
    }
    gpu_model = gpu_model_a100_80();
    list_spots();
    list_states();
    fill_rule(&rules[0], "first GPU, driver's placement", spot_of_driver, merit_none);
    fill_rule(&rules[1], "fullest GPU, driver's placement", spot_of_driver, merit_full);
    fill_rule(&rules[2], "least lost capability", spot_of_least_lost, merit_capability);
    fill_rule(&rules[3], "place_request", spot_of_place_request, merit_placements);
    check_rule(&rules[3], 2000);
    for (size_t i = 0; i < 3; i++) {
        printf("%3d A100-80GB, %% of units accepted       ", sizes[i]);
        for (size_t m = 0; m < MIXES; m++)
            printf(" %8s", mixes[m].name);
        printf("\n");
        for (size_t k = 0; k < 4; k++)
            print_row(rules[k].name, sizes[i], &rules[k], arrivals);
        print_row("bound: repack at every arrival", sizes[i], NULL, arrivals);
    }
    return 0;
}
