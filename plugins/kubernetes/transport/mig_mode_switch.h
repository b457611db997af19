/*
 * mig_mode_switch.h - whether a pod may be offered a GPU's other MIG mode.
 *
 * Kubernetes never reconsiders the node of a pod, so a switch that only might work is not offered.
 * An administrator can still try it with `divvy mode`.
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_MIG_MODE_SWITCH_H
#define DIVVY_KUBERNETES_TRANSPORT_MIG_MODE_SWITCH_H

#include "core/gpu/inventory.h"

static inline bool mig_mode_switch_is_blocked(const struct inventory_gpu *c)
{
    return c->gpu.mig_obstacle != OBSTACLE_NONE || c->mig_needs_reboot || c->mig_mode_blocked;
}

#endif
