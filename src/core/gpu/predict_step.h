/*
 * predict_step.h - the effect of a MIG step on a struct gpu, without calling the driver.
 *
 * Used to plan on top of a reconfiguration that is still running, and to update a snapshot from the
 * result of a step. Applying a step is idempotent.
 */
#ifndef DIVVY_CORE_GPU_PREDICT_STEP_H
#define DIVVY_CORE_GPU_PREDICT_STEP_H

#include "core/gpu/mig_step.h"

/*
 * Applies the step to `c`. A new instance gets the step's gi and ci, which are NOT_AN_INSTANCE
 * while the step is only planned. Destroying a missing instance or creating an existing one does
 * nothing. A reset removes all instances and activates the pending mode (was_pending).
 */
void gpu_predict_step(struct gpu *c, const struct mig_step *s);

#endif
