#include "core/metrics/duration_histogram.h"

const double duration_histogram_bounds[DURATION_HISTOGRAM_BOUNDS] = { 0.0001, 0.0003, 0.001,
                                                                      0.003,  0.01,   0.03,
                                                                      0.1,    1,      10 };

void duration_histogram_add(struct duration_histogram *t, int64_t took_us)
{
    double took_s = took_us > 0 ? (double)took_us / 1e6 : 0;
    size_t i = 0;
    while (i < DURATION_HISTOGRAM_BOUNDS && took_s > duration_histogram_bounds[i])
        i++;
    t->counts[i]++;
    t->sum_s += took_s;
}
