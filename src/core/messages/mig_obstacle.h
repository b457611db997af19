/*
 * mig_obstacle.h - why a GPU's MIG mode cannot change, and what removes the obstacle for good.
 */
#ifndef DIVVY_CORE_MESSAGES_MIG_OBSTACLE_H
#define DIVVY_CORE_MESSAGES_MIG_OBSTACLE_H

#include "core/gpu/inventory.h"

/* Modules' options are read in the order of their files' names, and the last one counts. */
#define DRM_OPTION_COMMAND                                                                         \
    "echo options nvidia_drm modeset=0 | sudo tee /etc/modprobe.d/zz-nvidia-drm.conf"

/* A clause without a capital or a full stop; NULL for OBSTACLE_NONE. */
const char *mig_obstacle_cause(enum mig_obstacle o);
/* The same for the remedy. That for OBSTACLE_DRM includes DRM_OPTION_COMMAND. */
const char *mig_obstacle_remedy(enum mig_obstacle o);

/* The cause for a GPU of which inventory_mig_mode_is_fixed holds. May point into `c`. */
const char *mig_fixed_cause(const struct inventory_gpu *c);

/* What a GPU in MIG mode does to programs outside the queue with this driver, as a clause. */
const char *mig_side_effect(const char *driver_version);

#endif
