/*
 * greedy_search.h - the choice of the best allocation for each task of a request.
 *
 * Tasks are placed one at a time. The criteria, in order:
 * - the smaller fit (dominant share, then the order of request_fits);
 * - reuse, then create, then destroy, then a MIG mode change;
 * - fewer idle instances destroyed;
 * - a GPU to which no paused job has to return;
 * - the position that rules out the fewest placements (occupancy_free_placements);
 * - the lower ordinal and position.
 *
 * Several whole GPUs are chosen together: the best-connected set, then the one with the fewest mode
 * changes and destroyed instances.
 *
 * A request for memory can also get a share of a shared GPU (place.h). The GPU with the least
 * memory is preferred, then the one with the least memory left afterwards.
 *
 * Unless search_mixes_models, all tasks get one GPU type (core/plan/same_gpu_type.h): the best type
 * for the first task, or else the next one that serves every task. If the request names several
 * types or an amount of memory, the GPU with the least memory is preferred among equal fractions,
 * so that small jobs leave the largest GPUs free. With place_rules.smallest_gpu, it always is.
 */
#ifndef DIVVY_CORE_PLAN_GREEDY_SEARCH_H
#define DIVVY_CORE_PLAN_GREEDY_SEARCH_H

#include "core/plan/search_state.h"

/*
 * Assigns resources for the whole request and returns the number of tasks (or whole GPUs) served.
 * If that is less than search_task_count, the request does not fit and `s` must be discarded.
 */
uint32_t search_take(struct search_space *s, const struct request *r);
uint32_t search_task_count(const struct request *r);

/*
 * True if the request may combine GPU models: no single model could serve it even on an idle
 * server. A list such as "a100,h100" names alternatives and is never combined.
 */
bool search_mixes_models(const struct inventory *inv, const struct request *r,
                         const struct place_rules *rules);

/*
 * True if the GPU has an allocation for one task. With `parts_only`, a request for a size gets no
 * whole GPU that could be divided. Not for requests with `or_7g`.
 */
bool search_gpu_serves_task(struct search_gpu *c, const struct request *r, bool parts_only);

#endif
