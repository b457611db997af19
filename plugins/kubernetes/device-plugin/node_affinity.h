/*
 * node_affinity.h - may a pod run on a node, by what both say of each other? Pure.
 *
 * As the scheduler has it: labels that the pod selects, and taints that it has to tolerate. What else
 * a node has to have room for is the scheduler's.
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_NODE_AFFINITY_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_NODE_AFFINITY_H

#include <jansson.h>
#include <stdbool.h>

/* `spec` is the pod's, or as much of it as node_affinity_extract has kept. */
bool node_affinity_matches(const json_t *spec, const json_t *node);

/* The parts of a pod's spec that count. New reference. */
json_t *node_affinity_extract(const json_t *spec);

#endif
