/*
 * cards.h - inside metrics/: the rows about each card and each GPU instance.
 */
#ifndef DIVVY_CORE_METRICS_CARDS_H
#define DIVVY_CORE_METRICS_CARDS_H

#include "core/metrics/divvy.h"
#include "core/metrics/text.h"

void cards_metrics(struct metrics *m, const struct divvy_facts *f);

/* The Slurm job of the card's n-th process, if that runs on GPU instance `gi`; else 0. */
uint32_t cards_slurm_job(const struct inventory_card *c, size_t n, uint32_t gi,
                         metrics_slurm_job_fn fn, void *arg);

#endif
