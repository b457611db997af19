/*
 * gpu_count.h - how many GPUs an overloaded server would need. Private to core/advisor.
 */
#ifndef DIVVY_CORE_ADVISOR_GPU_COUNT_H
#define DIVVY_CORE_ADVISOR_GPU_COUNT_H

#include "core/advisor/advisor.h"

/*
 * Sets gpus_fast, gpus_slow and gpus_tried. Added GPUs repeat the models of `current`, and the
 * candidate partitions the same fraction of them. The policy's limits do not apply.
 */
void gpu_count_find(struct advice *a, const struct candidate *c, const struct inventory *current);

#endif
