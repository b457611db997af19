/*
 * size_choice.h - why a request's smallest fit has its size. Private to core/sched.
 *
 * larger_allocation.h replaces the answer for a job that grows, or falls back to a whole GPU.
 */
#ifndef DIVVY_CORE_SCHED_SIZING_SIZE_CHOICE_H
#define DIVVY_CORE_SCHED_SIZING_SIZE_CHOICE_H

#include "core/sched/sched.h"

enum size_reason size_choice_explain(const struct sched_policy *policy, const struct inventory *inv,
                                     const struct request *r, const struct placement *place);

#endif
