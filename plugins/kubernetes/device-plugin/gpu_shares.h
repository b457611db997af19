/*
 * gpu_shares.h - cards in mode shared, offered as parts of one size. Pure.
 *
 * The administrator sets the size; each card becomes as many devices as can be promised of it,
 * so that the memory of one device lies on one card. Their ids are the card's UUID and a number,
 * "GPU-5d5b...::2", and all of them are the same card to a container.
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_GPU_SHARES_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_GPU_SHARES_H

#include "kubernetes/device-plugin/devices.h"

/* Replaces each shared GPU in `d`, which was built from `inv`, by its shares. 0 bytes: no change. */
void gpu_shares_split(struct devices *d, const struct inventory *inv, uint64_t share_bytes);

/* Between the card's UUID and the number of the share. */
#define SHARES_ID_SEPARATOR "::"

/* The resource of a share: "divvy/gpu-6gb". */
void gpu_shares_set_resource(struct device *x);

/* The UUID of its card; of another device the id itself. */
void gpu_shares_parent_uuid(const char *id, char ret[DEVICE_ID_SIZE]);

#endif
