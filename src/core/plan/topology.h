/*
 * topology.h - choice of the N best-connected GPUs.
 *
 * The criteria, in order and summed over all pairs: most NVLinks, shortest PCIe paths, and fewest
 * pairs on different NUMA nodes. Ties go to the lowest cost of the GPUs themselves; then to the set
 * with the fewest links to the remaining GPUs, so that a bridged pair is not split while a single
 * GPU is free; then to the first in the list.
 *
 * The search is exact for up to TOPOLOGY_EXACT_MAX GPUs. Beyond that, a set is grown greedily from
 * each possible first GPU. All GPUs of a set have the same model, unless no model has enough.
 */
#ifndef DIVVY_CORE_PLAN_TOPOLOGY_H
#define DIVVY_CORE_PLAN_TOPOLOGY_H

#include "core/gpu/gpu.h"

#define TOPOLOGY_EXACT_MAX 12u
#define TOPOLOGY_GPUS_MAX 64u

/*
 * Chooses `want` (at least 1) of `n` GPUs (at most TOPOLOGY_GPUS_MAX). Either every model among
 * them has `want` GPUs, or none has. `costs` has one entry per GPU. `ret_chosen` receives the
 * indices, ascending.
 */
void topology_choose_gpus(const struct gpu *const *gpus, const uint32_t *costs, size_t n,
                          size_t want, size_t *ret_chosen);

#endif
