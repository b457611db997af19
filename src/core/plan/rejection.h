/*
 * rejection.h - why something cannot be, now or ever, and what would work.
 */
#ifndef DIVVY_CORE_PLAN_REJECTION_H
#define DIVVY_CORE_PLAN_REJECTION_H

#include "core/job/reason.h"
#include "core/plan/search_space.h"

/*
 * Why this server can never serve the request; `served` of it it could. `s` is
 * made with the view `nobody` and, but for gpu_types_filter_requested, untouched.
 */
void rejection_explain_never(const struct search_space *s, const struct request *asks,
                             uint32_t served, struct reason *ret);

/* Why not now: what holds the cards that could serve it. `s` is as above. */
void rejection_explain_later(const struct search_space *s, const struct request *asks,
                             uint32_t served, struct reason *ret);

#endif
