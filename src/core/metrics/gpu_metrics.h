/*
 * gpu_metrics.h - inside metrics/: the rows about each card and each GPU instance.
 */
#ifndef DIVVY_CORE_METRICS_GPU_METRICS_H
#define DIVVY_CORE_METRICS_GPU_METRICS_H

#include "core/metrics/daemon_metrics.h"
#include "core/metrics/prometheus.h"

void cards_metrics(struct metrics *m, const struct divvy_facts *f);

/* The Slurm job of the card's n-th process, if that runs on GPU instance `gi`; else 0. */
uint32_t cards_slurm_job(const struct inventory_card *c, size_t n, uint32_t gi,
                         metrics_slurm_job_fn fn, void *arg);

#endif
