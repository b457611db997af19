/*
 * node_weight.h - steers jobs away from a node whose GRES counts promise more than fits.
 *
 * Slurm counts memory units, but a slice also needs a free placement and compute slices. Lowering
 * a count would make Slurm reject or hold the jobs that only this node can serve, and stop it from
 * reserving the node for a large slice. The node's Weight is only a preference: Slurm tries the
 * lightest nodes first.
 *
 * The penalty is 0 while every request that the counts admit fits. Otherwise it is the higher, the
 * smaller the smallest such request that does not fit. So a node that can place a slice is lighter
 * than each node that would only admit it. A node whose driver refuses a MIG change has the highest
 * penalty, so that Slurm tries it last for the job that was requeued there.
 *
 *     uint32_t penalty = slurm_weight_penalty(&inventory, script);
 *     uint32_t weight = slurm_weight_with_penalty(configured, present, penalty);
 *
 * Pure.
 */
#ifndef DIVVY_SLURM_CONF_NODE_WEIGHT_H
#define DIVVY_SLURM_CONF_NODE_WEIGHT_H

#include "core/gpu/inventory.h"

#define SLURM_PENALTY_MAX 160u
#define SLURM_PENALTY_WEIGHT 50000u /* what each point adds to the Weight */

/*
 * From 0 to SLURM_PENALTY_MAX. `script` (job_submit.h) has the units that Slurm charges for each
 * profile, which are too few if another GPU model needs fewer; NULL: unknown.
 */
uint32_t slurm_weight_penalty(const struct inventory *inv, const char *script);

/*
 * The Weight for a node that has `configured` in slurm.conf and `present` in slurmctld. It is
 * `present` if somebody else has set that.
 */
uint32_t slurm_weight_with_penalty(uint32_t configured, uint32_t present, uint32_t penalty);

#endif
