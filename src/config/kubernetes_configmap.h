/*
 * kubernetes_configmap.h - files that stand in a Kubernetes ConfigMap, as the GPU operator has them:
 *
 *     kind: ConfigMap
 *     data:
 *       config.yaml: |
 *         version: v1
 *         mig-configs: …
 *
 * What reads such a file takes the ConfigMap as well, and faults name its lines.
 */
#ifndef DIVVY_CONFIG_KUBERNETES_CONFIGMAP_H
#define DIVVY_CONFIG_KUBERNETES_CONFIGMAP_H

#include "config/yaml.h"

/*
 * Where *t is a ConfigMap, the tree of the first file in it that has one of `keys` (ends with NULL)
 * on top takes its place. -EINVAL: there is none, or it cannot be read; *t is as it was.
 */
int configmap_unwrap(struct yaml_tree **t, const char *const *keys, struct err *e);

#endif
