/*
 * mig_placement.h - the MIG rules for placing GPU instances and compute instances.
 *
 * These are pure functions of a GPU's state and model. Memory units must not overlap; the totals of
 * compute slices and media engines must not be exceeded; each profile has a maximum instance count;
 * a GPU instance's ID follows from its placement. The caller says whether processes use an
 * instance.
 *
 *     uint32_t gi, ci;
 *     rc = mig_gi_create(st, models, 0, 9, MIG_ANYWHERE, &gi);   // 3g.40gb
 *     rc = mig_ci_create(st, models, 0, gi, 2, MIG_ANYWHERE, &ci);
 *
 * Sources: MIG User Guide (totals, order of creation), NVIDIA's open kernel modules (IDs,
 * conditions for destruction).
 */
#ifndef DIVVY_SIM_MIG_PLACEMENT_H
#define DIVVY_SIM_MIG_PLACEMENT_H

#include "sim/machine_state.h"

#define MIG_ANYWHERE 0xFFFFFFFFU

bool mig_spans_overlap(struct sim_span a, struct sim_span b);

/* The GPU instance ID of a span: whole 0; halves 1, 2; quarters 3..6; eighths 7..14. */
uint32_t mig_gi_id(const struct sim_gpu_model *b, struct sim_span span);

/* How many more instances of `p` fit on the GPU. */
uint32_t mig_gi_remaining(const struct sim_gpu_model *b, const struct sim_gpu *c,
                          const struct sim_profile *p, uint32_t branch);

/*
 * Creates a GPU instance and adds an event. MIG_ANYWHERE takes the first free placement in the
 * profile's start order, which may not be the best. On failure nothing changes: -EOPNOTSUPP: MIG is
 * disabled; -EINVAL: the model has no such profile or placement; -ENOSPC: no free units, slices or
 * engines, or the profile's maximum is reached.
 */
int mig_gi_create(struct sim_state *st, const struct sim_gpu_model *gpu_models, uint32_t gpu,
                  uint32_t profile_id, uint32_t start, uint32_t *ret_gi);

/*
 * Destroys a GPU instance. -ENOENT: it does not exist; -EBUSY: it has compute instances, or `busy`
 * is set. With the destroy-lies fault, returns 0 without destroying it.
 */
int mig_gi_destroy(struct sim_state *st, uint32_t gpu, uint32_t gi, bool busy);

/* The placements of `cp` in an empty GPU instance of `p`. Returns their number. */
uint32_t mig_ci_placements(const struct sim_profile *p, const struct sim_ci_profile *cp,
                           struct sim_span ret_spans[SIM_CI_MAX]);

/* As for GPU instances. The lowest free ID is used and, by default, the lowest free start. */
int mig_ci_create(struct sim_state *st, const struct sim_gpu_model *gpu_models, uint32_t gpu,
                  uint32_t gi, uint32_t ci_profile_id, uint32_t start, uint32_t *ret_ci);
int mig_ci_destroy(struct sim_state *st, uint32_t gpu, uint32_t gi, uint32_t ci, bool busy);

/*
 * The GPU's MIG device (compute instance) number `index`, ordered by GPU instance ID and then
 * compute instance ID. False: there is none.
 */
bool mig_device_at(const struct sim_gpu *c, uint32_t index, uint32_t *ret_gi, uint32_t *ret_ci);

/* "1c.3g.40gb" or "3g.40gb": the name of a MIG device's profile. */
const char *mig_device_profile(const struct sim_gpu_model *b, const struct sim_gpu *c, uint32_t gi,
                               uint32_t ci);

#endif
