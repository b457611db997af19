/*
 * simulate.h - what an inventory would be after a plan: a decision carried out on
 * cards in memory, as apply/ and a job do it on real ones.
 *
 * For whoever looks ahead: a replay, and the reservations of sched/. The
 * inventory must own its slices. Steps that place/ has just made for this
 * inventory always can be carried out (asserted).
 */
#ifndef DIVVY_CORE_PLAN_SIMULATE_H
#define DIVVY_CORE_PLAN_SIMULATE_H

#include "core/job/job.h"
#include "core/plan/plan.h"

/* The steps alone. Returns how many of them change a card: instances made and destroyed, modes. */
uint32_t simulate_steps(struct inventory *inv, const struct plan *plan);
/* The steps, then the job's holds on what was placed. Returns what simulate_steps does. */
uint32_t simulate_job_start(struct inventory *inv, const struct placement *place,
                            const struct plan *plan, const struct holder *hold);
/* The job holds nothing any more; what it leaves empty is idle since then. */
void simulate_job_end(struct inventory *inv, uint64_t job_id, int64_t now_us);
/* Deep copy of cards, slices and holds; processes are left out. inventory_done ends it. */
void simulate_copy_inventory(const struct inventory *inv, struct inventory *ret);

#endif
