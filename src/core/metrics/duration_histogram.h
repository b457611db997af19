/*
 * duration_histogram.h - a fixed-bucket histogram of durations, for Prometheus.
 *
 * A zeroed struct is empty, and adding a sample does not allocate.
 *
 *     duration_histogram_add(&d->cycles, clock_now().boot_us - begun_us);
 */
#ifndef DIVVY_CORE_METRICS_DURATION_HISTOGRAM_H
#define DIVVY_CORE_METRICS_DURATION_HISTOGRAM_H

#include <stddef.h>
#include <stdint.h>

#define DURATION_HISTOGRAM_BOUNDS 9u

struct duration_histogram {
    uint64_t counts[DURATION_HISTOGRAM_BOUNDS +
                    1]; /* per bucket of duration_histogram_bounds, plus overflow */
    double sum_s;
};

extern const double duration_histogram_bounds[DURATION_HISTOGRAM_BOUNDS];

void duration_histogram_add(struct duration_histogram *t, int64_t took_us);

#endif
