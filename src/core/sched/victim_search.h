/*
 * victim_search.h - inside sched/: the fewest of those who may be stopped, so that
 * one request fits.
 *
 * The candidates are numbered in the order in which they should go, 0 first.
 * Of all sets that do, the fewest; of those the one whose last member comes
 * first in that order, then the last but one, and so on: nobody goes while as
 * few could go without him. Exact, not a guess: tests compare it with all
 * subsets.
 *
 * What must be reached is told in two ways. Cards: how many tasks a card
 * serves depends only on who goes of those on it, so each card is asked once
 * for each such subset that is small enough, at most 2^VICTIMS_PER_GPU_MAX times, and
 * cards are put together from these numbers; who is on several cards counts
 * once. Sums: numbers that add up over whoever goes (counted cards, and the
 * machine's CPUs and memory). A last word (`fits`) is asked of each set that
 * reaches both, and may refuse it.
 *
 * Cost: at most VICTIMS_QUERIES_MAX questions (`serves` and `fits` together) and
 * VICTIMS_STEPS_MAX looks at the numbers. Who needs more is told so, and chooses in
 * another way.
 */
#ifndef DIVVY_CORE_SCHED_VICTIM_SEARCH_H
#define DIVVY_CORE_SCHED_VICTIM_SEARCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define VICTIMS_PER_GPU_MAX 8u
#define VICTIMS_QUERIES_MAX 4096u
#define VICTIMS_STEPS_MAX 4000u

struct victims_gpu {
    size_t count;                   /* of the candidates, so many are on it */
    size_t on[VICTIMS_PER_GPU_MAX]; /* who; ascending */
};

/* Reached when what those give who go adds up to `need`. */
struct victims_sum {
    const uint64_t *gives; /* each candidate */
    uint64_t need;
};

/* Those of a group may lose so much together, if any of them goes who is under the cap. */
struct victims_caps {
    const size_t *group; /* each candidate's */
    const uint64_t *loses;
    const bool *under;
    const uint64_t *cap; /* each group's */
    size_t group_count;
};

struct victim_search {
    size_t count;  /* candidates */
    uint32_t want; /* tasks that the cards must serve; 0: cards do not matter */
    const struct victims_gpu *gpus;
    size_t gpu_count;
    /* How many it serves, `want` at most, with those gone whose bits (in `on`) are set. */
    uint32_t (*serves)(void *arg, size_t gpu, uint32_t gone);
    const struct victims_sum *sums;
    size_t sum_count;
    struct victims_caps caps;                                    /* group_count 0: none */
    bool (*fits)(void *arg, const size_t *chosen, size_t count); /* NULL: no more to be said */
    void *arg;
};

enum victims_result {
    VICTIMS_FOUND = 0,
    VICTIMS_NONE,       /* not if all went that may */
    VICTIMS_TOO_COSTLY, /* it was given up: more questions or steps than allowed */
};

/* One or more of them, descending; `ret` has room for all. That none need go was asked before. */
enum victims_result victims_fewest(const struct victim_search *v, size_t *ret, size_t *ret_count);

#endif
