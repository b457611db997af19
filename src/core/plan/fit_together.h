/*
 * fit_together.h - positions for starting slices that let the waiting requests start too. Pure.
 *
 * place.h chooses a position for one request alone. On an A100 it gives a 2g.20gb slice unit 4, and
 * then a second 2g.20gb and a 3g.40gb do not both fit. This search takes the waiting requests in
 * their order, keeps each one that still fits, and says whether the starting slices must move:
 *
 *     AUTO_PTR(fit_together_free) struct fit_together *t = fit_together_new(inv, r, rules, &place);
 *     while (t && fit_together_room_ppm(t) && …a request waits…)
 *         fit_together_add(t, &waiting, 1, &its_rules);
 *     if (t && fit_together_must_move(t)) {
 *         fit_together_confine(t, FIT_TOGETHER_STARTING, reserved);
 *         …place the request again, with `reserved` in its rules…
 *     }
 *
 * A waiting request counts with its smallest fit, and is put on a free GPU only if the GPUs in use
 * cannot hold it. The result is advice: place.h still decides whether a position may be used. The
 * search has a bounded length, and treats a request for which it finds no room as one that has none.
 */
#ifndef DIVVY_CORE_PLAN_FIT_TOGETHER_H
#define DIVVY_CORE_PLAN_FIT_TOGETHER_H

#include "base/cleanup.h"
#include "core/plan/place.h"

#define FIT_TOGETHER_MAX 64u     /* slices and whole GPUs in one search */
#define FIT_TOGETHER_STARTING 0u /* the member that starts; those that are added count from 1 */

struct fit_together;

/*
 * Begins with `place`, which request `r` has got. Its slices keep their profiles and GPU model, and
 * may move to where `rules` allow them. Returns NULL if they cannot move: `place` has something
 * other than slices, there is no other position, or `rules` do not allow `place` itself. Only `inv`
 * is borrowed beyond the call.
 */
struct fit_together *fit_together_new(const struct inventory *inv, const struct request *r,
                                      const struct place_rules *rules,
                                      const struct placement *place);
void fit_together_free(struct fit_together *t);
DEFINE_AUTO_PTR(struct fit_together, fit_together_free);

/*
 * Adds the next member, which needs all `count` requests at once and has its own `rules`. Returns
 * false and adds nothing if it does not fit beside the earlier members, wherever these go.
 */
bool fit_together_add(struct fit_together *t, const struct request *requests, size_t count,
                      const struct place_rules *rules);
/* Also leaves room for `r`, if that needs no further GPU. Call it after the last member. */
void fit_together_leave(struct fit_together *t, const struct request *r,
                        const struct place_rules *rules);
/* An upper bound on the memory that further members can get, in ppm of a GPU. */
uint64_t fit_together_room_ppm(const struct fit_together *t);

/* True if the members fit only if the starting slices move. Call it after the last addition. */
bool fit_together_must_move(struct fit_together *t);
/* Adds everything but the positions of that member to `kept`, which has one entry per GPU. */
void fit_together_confine(const struct fit_together *t, uint32_t member,
                          struct reserved_capacity *kept);

#endif
