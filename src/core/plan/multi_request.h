/*
 * multi_request.h - placement of several requests that must be granted together.
 *
 * A Slurm job may ask for slices of several profiles. It gets all of them or none: if two jobs
 * each held half of their request, both could wait for ever.
 *
 *     struct multi_request m = { .requests = requests, .count = 2, .rules = &rules };
 *     if (!multi_request_place(inv, &m, &place, &plan))
 *         multi_request_reserve(inv, &m, lease_id, &reserved);    // keep later requests out of these
 *
 * Pure. If there is more than one request, all are REQUEST_SLICES with different profiles, and
 * ask for at most REQUEST_TASKS_MAX slices in total.
 */
#ifndef DIVVY_CORE_PLAN_MULTI_REQUEST_H
#define DIVVY_CORE_PLAN_MULTI_REQUEST_H

#include "core/plan/place.h"

struct multi_request {
    const struct request *requests;
    size_t count;
    const struct place_rules *rules; /* not NULL */
};

/*
 * Places all requests now. On success the caller owns both results, and the parts are in the
 * order of the requests. The search is exhaustive up to a fixed number of steps.
 */
bool multi_request_place(const struct inventory *inv, const struct multi_request *m,
                         struct placement *ret_place, struct plan *ret_plan);

/*
 * Finds the placement that is expected to become free first, for the waiting lease `lease_id`.
 * Holders are assumed to leave at their time limits. Of those without a limit the youngest leave
 * first, except that leases newer than `lease_id` leave last: so new arrivals cannot move the
 * reservation around for ever. False if the requests do not fit even when all holders have left.
 */
bool multi_request_reserve(const struct inventory *inv, const struct multi_request *m,
                           uint64_t lease_id, struct placement *ret);

#endif
