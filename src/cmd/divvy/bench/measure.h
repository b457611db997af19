/*
 * measure.h - the measurements of one mode.
 *
 * Alone there is one. The other modes have three: the first tenant beside idle neighbours, then
 * beside a noisy one, and then all tenants with the same work.
 *
 * Before each measurement, a kernel runs unmeasured for a tenth of that time. A measurement ends
 * with the first run that passes its time. The caller's own CUDA_MPS_* variables are removed.
 */
#ifndef DIVVY_CMD_DIVVY_BENCH_MEASURE_H
#define DIVVY_CMD_DIVVY_BENCH_MEASURE_H

#include "cmd/divvy/bench/results_view.h"
#include "cmd/divvy/bench/worker_job.h"

/* The most that a benchmark makes, one after another. */
#define MEASUREMENTS_MAX (1 + 3 * (BENCH_MODES - 1))

/*
 * Starts the mode's tenants in benchmark `id`, measures, and waits until they have ended. Fills
 * report->results[mode], also if the mode is unavailable or fails.
 */
void measure_mode(const struct bench_link *l, uint64_t id, enum bench_mode mode,
                  struct bench_report *report);

#endif
