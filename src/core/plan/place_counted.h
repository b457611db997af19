/*
 * place_counted.h - inside plan/: the questions of place.h about cards that are only
 * counted (core/gpu/counted_gpus.h).
 */
#ifndef DIVVY_CORE_PLAN_PLACE_COUNTED_H
#define DIVVY_CORE_PLAN_PLACE_COUNTED_H

#include "core/gpu/counted_gpus.h"
#include "core/plan/place.h"

/* As place_possible; slices and needs are never had of cards without geometry. */
enum place_verdict place_counted_possible(const struct counted_gpus *b, const struct request *r,
                                          struct reason *ret_why);
/* As place_request, with an empty plan. */
enum place_verdict place_counted_request(const struct counted_gpus *b, const struct request *r,
                                         struct placement *ret_place, struct plan *ret_plan,
                                         struct reason *ret_why);

#endif
