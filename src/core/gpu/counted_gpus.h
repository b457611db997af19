/*
 * counted_gpus.h - many cards of which only the number counts.
 *
 * A replay on 512 cards without topology has no use for 512 geometries. An
 * inventory may carry a bulk instead of listing cards: so many are there, so
 * many are free, and who holds how many until when. plan/ answers questions
 * about whole cards from it at the price of a comparison. A server's own
 * inventory never has one.
 *
 *     struct counted_gpus b = { .cards = 512, .free = 512 };
 *     counted_gpus_hold(&b, &(struct counted_gpus_hold){ .job_id = 7, .cards = 4, .until_boot_us = t });
 *     counted_gpus_release(&b, 7);
 *
 * Invariant: `free` and the cards of all holds add up to `cards`; holds stand
 * in the order in which they end, those without a limit last.
 */
#ifndef DIVVY_CORE_GPU_COUNTED_GPUS_H
#define DIVVY_CORE_GPU_COUNTED_GPUS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define COUNTED_GPUS_MAX 100000u

struct counted_gpus_hold {
    uint64_t job_id;
    uint32_t gpus;
    int64_t since_boot_us;
    int64_t until_boot_us; /* its time limit; INT64_MAX: none */
};

struct counted_gpus {
    uint32_t gpus, free;
    struct counted_gpus_hold *holds;
    size_t count, alloc;
};

void counted_gpus_done(struct counted_gpus *b);
/* Deep copy; `ret` need not be initialised. */
void counted_gpus_copy(const struct counted_gpus *b, struct counted_gpus *ret);
/* False, and nothing changed: so many are not free. */
bool counted_gpus_hold(struct counted_gpus *b, const struct counted_gpus_hold *h);
/* Gives back what the job holds; false: it holds nothing. */
bool counted_gpus_release(struct counted_gpus *b, uint64_t job_id);
/* How many are free at that moment if all end at their limits. */
uint32_t counted_gpus_free_at(const struct counted_gpus *b, int64_t boot_us);
/*
 * The first moment, not before `now_us`, at which so many are free; INT64_MAX:
 * those without a limit are in the way, or there are not so many cards.
 */
int64_t counted_gpus_soonest_us(const struct counted_gpus *b, uint32_t gpus, int64_t now_us);

#endif
