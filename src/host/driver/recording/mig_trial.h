/*
 * mig_trial.h - observes what a change of MIG mode does on this host, which no simulator can show.
 *
 * It enables MIG while divvyd monitors the GPU, and if that is refused, once more without divvyd.
 * It creates and destroys the full-size slice, and disables MIG. At each stage, it notes what a CUDA
 * program sees and keeps open: without MIG, without slices, with the full-size slice, and with a
 * slice that the program may not read. The last case is null on a kernel without Landlock.
 */
#ifndef DIVVY_HOST_DRIVER_RECORDING_MIG_TRIAL_H
#define DIVVY_HOST_DRIVER_RECORDING_MIG_TRIAL_H

#include <jansson.h>

#include "host/driver/recording/exercise_gpu.h"

/*
 * Adds the observations to the object `facts`. `c` is idle with MIG off, and the caller holds its
 * lock. `full` is its largest profile; with NULL, the mode stays. A refusal is an observation.
 * -ENOTRECOVERABLE: the GPU is not as it was.
 */
int mig_trial_run(struct driver *d, const struct survey *s, const struct gpu *c,
                  const struct profile *full, json_t *facts, struct err *e);

#endif
