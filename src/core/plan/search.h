/*
 * search.h - the best thing to take, for each task of a request.
 *
 * One task after the other takes the best of what there is, by, in this order:
 * the smaller fit (dominant share, then the order of request_fits); reuse
 * before create before destroy before turning a card's MIG mode; fewer idle
 * pieces destroyed; on one card, the place that leaves the most room
 * (occupancy_free_placements); of several cards, the one that loses the least of its worth
 * (occupancy_score), and of equal ones the one that loses the least when one of
 * its slices has gone; the lower ordinal and start. Several whole cards are chosen together, the best
 * connected ones first, then with the fewest mode changes and destroyed pieces.
 *
 * What needs memory alone can also have a share of a card that is shared (place.h): of those the
 * one with the least memory, then the one on which the least can be promised afterwards.
 *
 * Unless search_mixes_models, all of it is of one kind of card (core/plan/gpu_types.h): the one on which the first
 * task would go, or else the next that serves every task. Where the request
 * names several kinds, or says how much memory is enough, an equal part of the
 * card with the least memory goes first: what is small leaves the largest one.
 */
#ifndef DIVVY_CORE_PLAN_SEARCH_H
#define DIVVY_CORE_PLAN_SEARCH_H

#include "core/plan/search_space.h"

/*
 * Takes for the whole request. Returns how many tasks (cards for whole cards)
 * were served; fewer than search_task_count means that not all fit, and then the
 * stock is of no further use.
 */
uint32_t search_take(struct search_space *s, const struct request *r);
uint32_t search_task_count(const struct request *r);

/*
 * True if the request may combine GPU models: no single model could serve it even on an idle
 * server. A list such as "a100,h100" names alternatives and is never combined.
 */
bool search_mixes_models(const struct inventory *inv, const struct request *r,
                         const struct place_rules *rules);

#endif
