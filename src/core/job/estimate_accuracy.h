/*
 * estimate_accuracy.h - how far expected starts were off.
 *
 * A job whose start was announced and that then started was told the truth, or
 * was told something too early or too late by so much. Kept as counts by size,
 * so that the sums of years take a few numbers.
 *
 *     estimate_accuracy_add(&p, started_us - expected_us);
 *     estimate_accuracy_bound_us(&p, 90);   nine in ten were off by no more than that
 */
#ifndef DIVVY_CORE_JOB_ESTIMATE_ACCURACY_H
#define DIVVY_CORE_JOB_ESTIMATE_ACCURACY_H

#include <stdbool.h>

#include "base/clock.h"

#define ESTIMATE_ERROR_BUCKETS 8u

struct estimate_accuracy {
    uint64_t jobs
        [ESTIMATE_ERROR_BUCKETS]; /* off by at most 10 s, 1 min, 5 min, 15 min, 1 h, 4 h, 1 d; more */
    uint64_t late;                /* of them, that began more than 10 s after what was said */
    double off_us;                /* summed, whichever way */
};

/* Above 0: it began later than was said. */
void estimate_accuracy_add(struct estimate_accuracy *p, int64_t off_us);
/* The index in `jobs` of one that was off by so much. */
uint32_t estimate_error_bucket(int64_t off_us);
bool estimate_error_is_late(int64_t off_us);
uint64_t estimate_accuracy_count(const struct estimate_accuracy *p);
double estimate_accuracy_mean_us(const struct estimate_accuracy *p); /* 0 without any */
/*
 * The least of the sizes that at least so many percent kept to. INT64_MAX: it
 * is above the last of them. 0: there are none.
 */
int64_t estimate_accuracy_bound_us(const struct estimate_accuracy *p, uint32_t percent);

#endif
