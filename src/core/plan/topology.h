/*
 * topology.h - which N of these cards are connected best?
 *
 * By the sum over all pairs: most NVLinks, then the shortest PCIe paths, then
 * the fewest pairs on different NUMA nodes; then by the cards' own cost; then by
 * what is torn from the cards that are left, so that one card is not taken out
 * of a bridged pair while a single one is free; then the first in the list. Exact up to TOPOLOGY_EXACT_MAX cards; beyond that the set
 * is grown card by card from each possible first one. All cards of a set have the
 * same board, unless no board has enough.
 */
#ifndef DIVVY_CORE_PLAN_TOPOLOGY_H
#define DIVVY_CORE_PLAN_TOPOLOGY_H

#include "core/gpu/gpu.h"

#define TOPOLOGY_EXACT_MAX 12u
#define TOPOLOGY_GPUS_MAX 64u

/*
 * Chooses `want` (at least 1) of `n` cards, at most TOPOLOGY_GPUS_MAX. Either every board among them
 * has that many cards, or none has. `costs` has one number each.
 * `ret_chosen` gets their positions, ascending.
 */
void topology_choose_gpus(const struct gpu *const *gpus, const uint32_t *costs, size_t n,
                          size_t want, size_t *ret_chosen);

#endif
