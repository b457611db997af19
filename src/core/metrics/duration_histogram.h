/*
 * duration_histogram.h - how long something took, counted by size.
 *
 * Kept by whoever does it, so that it costs two additions; a struct of zeros has none.
 *
 *     times_add(&d->cycles, clock_now().boot_us - begun_us);
 */
#ifndef DIVVY_CORE_METRICS_DURATION_HISTOGRAM_H
#define DIVVY_CORE_METRICS_DURATION_HISTOGRAM_H

#include <stddef.h>
#include <stdint.h>

#define TIMES_BOUNDS 9u

struct times {
    uint64_t counts[TIMES_BOUNDS + 1]; /* at most times_bounds[i] seconds, and above all */
    double sum_s;
};

extern const double times_bounds[TIMES_BOUNDS];

void times_add(struct times *t, int64_t took_us);

#endif
