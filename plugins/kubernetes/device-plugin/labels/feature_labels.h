/*
 * feature_labels.h - labels that say what the cards of a node are. Pure.
 *
 * Pods select nodes by them. Names and values are those of NVIDIA's gpu-feature-discovery; what it
 * says of a model by chance, where a node has several, is said of the most frequent one here. Only
 * cards of pool kubernetes count.
 *
 * Others may write the same labels. What was written last stands in an annotation: a label with
 * another value, or one that Node Feature Discovery counts as its own, belongs to them and stays
 * as it is. Where gpu-feature-discovery writes, nothing is written from here.
 *
 *     auto_json json_t *labels = feature_labels_of(&inventory, strategy, only, "ProLiant DL380");
 *     auto_json json_t *patch = feature_labels_patch(node, labels);
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_LABELS_FEATURE_LABELS_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_LABELS_FEATURE_LABELS_H

#include <jansson.h>

#include "kubernetes/device-plugin/devices.h"

/*
 * Returns a new object such as {"nvidia.com/gpu.count": "8", ...}, which is empty without GPUs.
 * `only` is a device of the kind that strategy single offers (devices_most_common), or NULL for
 * other strategies. `machine` is "" if unknown.
 */
json_t *feature_labels_of(const struct inventory *inventory, enum mig_strategy strategy,
                          const struct device *only, const char *machine);

/* Marks the time-sliced resources among those labels. */
void feature_labels_replicate(json_t *labels, const struct time_slicing *t);

/* A merge patch for the node, which is refused if it has changed since; NULL: it is as it should be. */
json_t *feature_labels_patch(const json_t *node, json_t *labels);

#endif
