/*
 * bench.h - `divvy bench`: runs the same work on one GPU under each way of sharing it.
 *
 *     bench.c          options and the order of the steps
 *     held_gpu.c       the job that waits for the GPU and holds it
 *     measure.c        the measurements of one mode
 *     worker_job.c     a job that runs divvy-bench (cmd/bench/main.c)
 *     results_view.c   text and JSON; chart_svg.c has the chart
 *
 * The command changes nothing on the GPU itself: see daemon/benchmarks/benchmarks.h.
 *
 * It refuses a free GPU on which an unmanaged process has an idle CUDA context, because the queue
 * would start the benchmark beside that process. The tenants are not in the history. A benchmark
 * that is interrupted or reaches its time limit still shows the modes that it has measured.
 */
#ifndef DIVVY_CMD_DIVVY_BENCH_BENCH_H
#define DIVVY_CMD_DIVVY_BENCH_BENCH_H

#include "client/command/subcommand.h"

int subcommand_bench(struct session *s, int argc, char **argv);

#endif
