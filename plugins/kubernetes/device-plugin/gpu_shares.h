/*
 * gpu_shares.h - GPUs in mode `shared`, offered as shares of a fixed size. No I/O.
 *
 * The administrator sets the size. Each GPU becomes as many devices as its memory can guarantee, so
 * a share never spans GPUs. A share's ID is the GPU's UUID and a number, "GPU-5d5b...::2". To a
 * container, all shares of a GPU are the same device.
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_GPU_SHARES_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_GPU_SHARES_H

#include "kubernetes/device-plugin/kubelet_device_list.h"

/*
 * Replaces each shared GPU in `d`, which was built from `inv`, by its shares. 0 bytes: no change.
 */
void gpu_shares_split(struct devices *d, const struct inventory *inv, uint64_t share_bytes);

/* Sets a share's resource name, such as "divvy/gpu-6gb". */
void gpu_shares_set_resource(struct device *x);

/* The UUID of a share's GPU. Any other ID is returned unchanged. */
void gpu_shares_parent_uuid(const char *id, char ret[DEVICE_ID_SIZE]);

#endif
