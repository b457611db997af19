/*
 * kubernetes_configmap.h - extracts a YAML file from a ConfigMap, as the GPU Operator stores it.
 *
 *     kind: ConfigMap
 *     data:
 *       config.yaml: |
 *         version: v1
 *         mig-configs: …
 *
 * Parsers can then accept either the file or its ConfigMap. Errors cite the ConfigMap's line
 * numbers.
 */
#ifndef DIVVY_CONFIG_KUBERNETES_CONFIGMAP_H
#define DIVVY_CONFIG_KUBERNETES_CONFIGMAP_H

#include "config/yaml.h"

/*
 * If *t is a ConfigMap, replaces it with the first embedded file that has one of `keys`
 * (NULL-terminated) at its top level. Returns -EINVAL and keeps *t if there is none or it is
 * invalid.
 */
int configmap_unwrap(struct yaml_tree **t, const char *const *keys, struct err *e);

#endif
