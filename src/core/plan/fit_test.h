/*
 * fit_test.h - tests whether a request fits, without choosing a placement.
 *
 * The scheduler asks this several times for each placement that it makes. A single task needs no
 * ranking of the GPUs: the first one that can serve it decides.
 */
#ifndef DIVVY_CORE_PLAN_FIT_TEST_H
#define DIVVY_CORE_PLAN_FIT_TEST_H

#include "core/plan/search_state.h"

/* True if search_take (greedy_search.h) would serve all tasks in that view. */
bool search_fits(const struct inventory *inv, const struct request *r,
                 const struct place_rules *rules, struct search_view view);

/* Returns the verdict of place_request. */
enum place_verdict place_test(const struct inventory *inv, const struct request *r,
                              const struct place_rules *rules);

#endif
